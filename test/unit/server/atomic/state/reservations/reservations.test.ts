import { describe, expect, it, jest } from '@jest/globals';
import * as fc from 'fast-check';
import { INT64_MAX, type RowOperation } from '../../../../../../common/counters/operation.ts';
import {
  extendOperations,
  reportOperations,
  reserveOperations,
  reserveResult,
  settleOperations,
  type Hold,
  type ReserveArguments,
} from '../../../../../../common/counters/reservations.ts';
import {
  DONE,
  MEMORY_FULL,
  MISMATCH,
  NOT_APPLIED,
  NOT_RECORDED,
  RELEASE_PENDING,
} from '../../../../../../common/counters/results.ts';
import { RowError, parseRows } from '../../../../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../../../../common/counters/row-writer.ts';
import { LINKED } from '../../../../../../common/counters/rows.ts';
import type { Dialect } from '../../../../../../common/counters/validation.ts';
import { Draft } from '../../../../../../server/atomic/service/draft.ts';
import { ENTRY_HOLDS_MAX } from '../../../../../../server/atomic/state/reservations/reservations.ts';
import { StateLog, increment } from '../../../../../support/counters/state-log.ts';
import { defaultOf } from '../../../../../support/counters/default-keyspace.ts';
import { DEFAULT_KEYSPACE } from '../../../../../../common/model/keyspace.ts';

const DIALECT: Dialect = { nameOf: (field) => field, error: (message) => new Error(message) };

const on = (key: Hold['key'], amount = 300n, max = 1_000n): Hold => ({ key, amount, max });

function rowsOf(id: string, holds: Hold[], rest: Partial<ReserveArguments> = {}): RowOperation[] {
  return reserveOperations({ id, ttlMs: 100, holds, ...rest }, DIALECT);
}

class Group extends StateLog {
  constructor() {
    super();
    this.configure();
  }

  reserve(...given: Parameters<typeof rowsOf>) {
    const results = this.write(rowsOf(...given));
    return { status: results[0]?.status, ...reserveResult(results) };
  }

  settle(id: string, ...amounts: bigint[]): number | undefined {
    return this.write(settleOperations(id, amounts, DIALECT))[0]?.status;
  }

  extend(id: string, ttlMs: number): number | undefined {
    return this.write(extendOperations(id, ttlMs, DIALECT))[0]?.status;
  }

  report(id: string, ...totals: bigint[]): number | undefined {
    return this.write(reportOperations(id, totals, DIALECT))[0]?.status;
  }

  spent(): Record<string, bigint | undefined> {
    const { counters } = defaultOf(this.state).list({ prefix: '', position: 0, pageSize: 99 });
    return Object.fromEntries(counters.map(({ name, spent }) => [name, spent]));
  }

  /** Returns a value after a tick at `nowMs`. */
  valueAt(nowMs: number, key: Hold['key'] = 'k'): bigint | undefined {
    this.nowMs = nowMs;
    this.tick({ from: 0, to: 0 });
    return defaultOf(this.state).counters.get(key);
  }
}

describe('a reservation', () => {
  it('that is never settled gives an exact rolling window, unlike a bucket', () => {
    const group = new Group();
    const bucket: RowOperation = {
      type: 'throttle',
      key: 'b',
      count: 10n,
      periodMs: 100,
      cost: 1n,
    };
    const times = { window: [] as number[], bucket: [] as number[] };
    for (let call = 0; call < 1_000; group.nowMs = Math.floor(++call / 3)) {
      if (group.reserve(`${call}`, [on('k', 1n, 10n)]).applied) times.window.push(group.nowMs);
      if (group.write([bucket])[0]?.status === DONE) times.bucket.push(group.nowMs);
    }
    const most = (all: number[]): number =>
      Math.max(...all.map((from) => all.filter((at) => at >= from && at < from + 100).length));
    expect([most(times.window), times.window.length, most(times.bucket)]).toEqual([10, 40, 19]);
  });

  it('is returned at its deadline and not before, unless it was settled or is kept', () => {
    const group = new Group();
    for (const id of ['a', 'b', 'c']) group.reserve(id, [on('k')]);
    group.reserve('kept', [on('k', 7n)], { keepOnExpiry: true });
    expect([group.settle('a', 100n), group.settle('b', 100n)]).toEqual([DONE, DONE]);
    expect([group.valueAt(99), group.valueAt(100)]).toEqual([507n, 207n]);
    for (const id of ['a', 'c', 'kept']) {
      expect([group.settle(id, 1n), group.extend(id, 9)]).toEqual([NOT_APPLIED, NOT_APPLIED]);
    }
    expect(group.valueAt(999)).toBe(207n);
    expect(group.state.usage()).toMatchObject({ reservations: 0, reservationBytes: 0 });
  });

  it('adds to all keys or to none, and counts a repeated key each time', () => {
    const group = new Group();
    const { keyBytes } = group.state.usage();
    expect(group.reserve('a', [on('k', 600n), on(7n), on('k', 600n)])).toMatchObject({
      applied: false,
      failedIndex: 2,
      values: [0n, 0n, 0n],
    });
    expect(group.state.usage().keyBytes).toBe(keyBytes);
    expect(group.reserve('a', [on('k'), on(7n), on('k')]).values).toEqual([600n, 300n, 600n]);
    expect(group.settle('a', 1n, 2n)).toBe(MISMATCH);
    expect(group.settle('a', 1n, 2n, 4n)).toBe(DONE);
    expect([group.valueAt(0), group.valueAt(0, 7n)]).toEqual([5n, 2n]);
  });

  it('adds nothing when it is repeated, and rejects other arguments', () => {
    const group = new Group();
    group.reserve('a', [on('k', 1_000n)]);
    const linked = rowsOf('a', [on('k', 1_000n)]).map((row) => ({ ...row, modifiers: LINKED }));
    expect(group.write([...linked, increment('other')])[0]?.status).toBe(DONE);
    expect(group.reserve('a', [on('k', 1_000n, 2_000n)]).status).toBe(MISMATCH);
    expect(group.reserve('a', [on('k', 1_000n)], { ttlMs: 101 }).status).toBe(MISMATCH);
    expect(group.valueAt(0)).toBe(1_000n);
  });

  it('can be extended and shortened', () => {
    const group = new Group();
    group.reserve('a', [on('k')]);
    group.extend('a', 500);
    expect(group.valueAt(400)).toBe(300n);
    group.extend('a', 1);
    expect(group.valueAt(401)).toBeUndefined();
  });

  it('saturates a settlement, which no maximum limits', () => {
    const group = new Group();
    group.reserve('a', [on('k')]);
    group.reserve('b', [on('k')]);
    group.settle('a', INT64_MAX);
    expect(group.valueAt(0)).toBe(INT64_MAX);
  });

  it('removes only a key that it has created', () => {
    const group = new Group();
    group.write([{ type: 'exchange', key: 'old', value: 0n }]);
    group.reserve('a', [on('old'), on('new')]);
    expect([group.valueAt(100, 'old'), group.valueAt(100, 'new')]).toEqual([0n, undefined]);
  });

  it.each<[string, RowOperation]>([
    ['deleted', { type: 'delete', key: 'k' }],
    ['overwritten', { type: 'exchange', key: 'k', value: 0n }],
    ['swapped', { type: 'compareExchange', key: 'k', expectedValue: 300n, newValue: 0n }],
    ['expired', { type: 'expire', key: 'k', ttlMs: 1 }],
  ])('leaves the successor of a counter that was %s', (_, operation) => {
    const group = new Group();
    group.reserve('old', [on('k')]);
    group.write([operation]);
    group.nowMs = 1;
    group.reserve('new', [on('k', 5n)]);
    expect(group.settle('old', 100n)).toBe(DONE);
    expect(group.valueAt(1)).toBe(5n);
    group.settle('new', 2n);
    expect(group.valueAt(1)).toBe(2n);
  });

  it('keeps its claim through an add, a new TTL and a transaction that is undone', () => {
    const group = new Group();
    group.reserve('a', [on('k')]);
    group.write([increment('k'), { type: 'expire', key: 'k', ttlMs: 900 }]);
    const failing: RowOperation = { type: 'add', key: 'k', delta: 1n, max: 0n };
    const undone = [...settleOperations('a', [9n], DIALECT), { type: 'delete', key: 'k' } as const];
    group.write([...undone, failing], { transaction: true });
    expect(group.valueAt(100)).toBe(1n);
  });

  it('is rejected at the memory budget, which never rejects a settlement', () => {
    const group = new Group();
    group.reserve('a', [on('k')]);
    group.configure({ memoryBudgetBytes: group.state.usage().keyBytes });
    const hash = group.state.hash();
    expect(group.reserve('b', [on('k')]).status).toBe(MEMORY_FULL);
    expect(group.write([increment('new')])[0]?.status).toBe(MEMORY_FULL);
    expect(group.state.hash()).toBe(hash);
    group.configure({ memoryBudgetBytes: 1 });
    expect([group.extend('a', 9), group.settle('a', 5n)]).toEqual([DONE, DONE]);
    expect(group.valueAt(0)).toBe(5n);
  });

  it('flags its counters in a list until it ends', () => {
    const group = new Group();
    const flagOf = (prefix: string) =>
      defaultOf(group.state).list({ prefix, position: 0, pageSize: 9 }).counters[0]?.hasHolds;
    group.write([increment('k'), increment('free')]);
    group.reserve('a', [on('k'), on('new')]);
    expect(['k', 'new', 'free'].map(flagOf)).toEqual([true, true, false]);
    group.settle('a', 5n);
    expect(['k', 'new'].map(flagOf)).toEqual([false, false]);
  });

  it('is part of snapshots and of the list', async () => {
    const group = new Group();
    group.reserve('a', [on('k'), on(7n, 2n)], { keepOnExpiry: true });
    group.reserve('b', [on('k')]);
    const hash = group.state.hash();
    await group.restart();
    expect(group.state.hash()).toBe(hash);
    const holds = [
      { name: 'k', amount: 300n },
      { name: '7', amount: 2n },
    ];
    const list = (prefix: string) =>
      defaultOf(group.state).list({ reservations: {}, prefix, position: 0, pageSize: 9 });
    expect(list('a').reservations).toEqual([{ id: 'a', ttlMs: 100, keepOnExpiry: true, holds }]);
    expect(list('').reservations).toHaveLength(2);
    expect(group.valueAt(100)).toBe(300n);
  });
});

it.each<[string, RowOperation[], boolean]>([
  ['its key', [{ type: 'get', key: 'k' }], true],
  ['its ID', extendOperations('due', 9, DIALECT), true],
  ['a key with a live reservation', [{ type: 'get', key: 'j' }], false],
])('a draft that has ended a reservation and reads %s needs a stamp: %#', (_, rows, needsStamp) => {
  const group = new Group();
  group.reserve('due', [on('k')]);
  group.reserve('live', [on('j')], { ttlMs: 900 });
  const draft = new Draft(group.state, DEFAULT_KEYSPACE, { timeMs: 100, wallTimeMs: 0 });
  draft.execute(encodeRows(rows));
  expect([draft.mark, draft.needsStamp]).toEqual([0, needsStamp]);
});

describe('more expired reservations than one entry ends', () => {
  const COUNT = 2 * ENTRY_HOLDS_MAX + 5;

  function crowded(): Group {
    const group = new Group();
    const ids = Array.from({ length: COUNT }, (_, n) => `r${n}`);
    group.write(ids.flatMap((id) => rowsOf(id, [on('k', 1n, BigInt(COUNT))])));
    group.nowMs = 100;
    return group;
  }

  it('delay only the calls on keys with holds, which are never rejected for a due amount', () => {
    const group = crowded();
    const writeId = { sessionId: group.register(), sequence: 1, lowestPending: 1 };
    const all = rowsOf('all', [on('k', BigInt(COUNT), BigInt(COUNT))]);
    expect(group.write(all, { writeId, requestId: 'x' })[0]?.status).toBe(RELEASE_PENDING);
    expect(defaultOf(group.state).read(encodeRows([{ type: 'get', key: 'k' }]), 0).isDue).toBe(
      true,
    );
    expect(group.write([increment('other')])[0]?.status).toBe(DONE);
    expect(group.write(all, { writeId, requestId: 'x' })[0]?.status).toBe(DONE);
  });

  it('delay new reservations, so that the wait ends, but not the end of a live one', () => {
    const group = crowded();
    expect(group.reserve('new', [on('other')]).status).toBe(RELEASE_PENDING);
    expect(group.settle('unknown', 1n)).toBe(NOT_APPLIED);
    expect(group.reserve('new', [on('other')]).status).toBe(DONE);
  });

  it('end in the same order at a member that has loaded a snapshot', async () => {
    const [first, second] = [crowded(), crowded()];
    await second.restart();
    expect(first.valueAt(100)).toBe(BigInt(COUNT - ENTRY_HOLDS_MAX));
    second.valueAt(100);
    expect(second.state.hash()).toBe(first.state.hash());
  });
});

it.each<[string, RowOperation[]]>([
  ['too few parts', rowsOf('a', [on('k'), on('j')]).slice(0, 2)],
  ['a part alone', rowsOf('a', [on('k')]).slice(1)],
  ['another row among the parts', rowsOf('a', [on('k')]).toSpliced(1, 0, increment('k'))],
  [
    'the wrong parts',
    [{ type: 'settle', key: 'a', parts: 1n }, ...rowsOf('a', [on('k')]).slice(1)],
  ],
  ['no parts', [{ type: 'settle', key: 'a', parts: 0n }]],
  [
    'a negative amount',
    [
      { type: 'settle', key: 'a', parts: 1n },
      { type: 'settlement', key: 0n, amount: -1n },
    ],
  ],
  ['a period of 0', [{ type: 'throttle', key: 'k', count: 1n, periodMs: 0, cost: 1n }]],
  ['a count of 0', [{ type: 'throttle', key: 'k', count: 0n, periodMs: 1, cost: 1n }]],
])('rejects rows with %s, even from a member', (_, operations) => {
  expect(() => parseRows(encodeRows(operations).bytes, 'member')).toThrow(RowError);
});

describe('many extends in one batch', () => {
  it('store each reservation once', () => {
    const group = new Group();
    for (const id of ['a', 'b']) group.reserve(id, [on('k')]);
    const put = jest.spyOn(defaultOf(group.state).counters.reservationTable, 'put');
    const ids = Array.from({ length: 1_000 }, (_, at) => (at % 2 === 0 ? 'a' : 'b'));
    group.write(ids.flatMap((id, at) => extendOperations(id, 1_000 - at, DIALECT)));
    expect(put).toHaveBeenCalledTimes(2);
    expect([0, 1, 2].map((nowMs) => group.valueAt(nowMs))).toEqual([600n, 300n, undefined]);
  });

  it('have the results and the effect that they have in separate batches', async () => {
    const id = fc.constantFrom('a', 'b', '7');
    const extend = fc
      .tuple(id, fc.integer({ min: 1, max: 200 }))
      .map(([name, ttlMs]) => extendOperations(name, ttlMs, DIALECT));
    const tooLarge = rowsOf('large', [on('k'.repeat(512)), on('l'.repeat(512))]);
    const unit = fc.oneof(
      { arbitrary: extend, weight: 5 },
      id.map((name) => rowsOf(name, [on('k', 1n)])),
      id.map((name) => settleOperations(name, [1n], DIALECT)),
      // This run is undone, because its reservation exceeds the budget.
      extend.map((rows) => [...rows.map((row) => ({ ...row, modifiers: LINKED })), ...tooLarge]),
    );
    await fc.assert(
      fc.property(fc.array(unit, { minLength: 1, maxLength: 20, size: 'max' }), (units) => {
        const [together, apart] = [new Group(), new Group()];
        for (const group of [together, apart]) group.configure({ memoryBudgetBytes: 2_000 });
        expect(together.write(units.flat())).toEqual(units.flatMap((rows) => apart.write(rows)));
        expect(together.state.hash()).toBe(apart.state.hash());
      }),
      { numRuns: 300 },
    );
  });
});

describe('a report', () => {
  it.each([
    ['below the estimate', false, [120n, 300n, 120n]],
    ['above the estimate and the maximum', false, [5_000n, 5_000n, 5_000n]],
    ['below a kept estimate', true, [120n, 300n, 300n]],
    ['above a kept estimate', true, [400n, 400n, 400n]],
  ])(
    '%s is charged at the expiry, which it does not delay',
    async (_, keepOnExpiry, [used = 0n, held, left]) => {
      const group = new Group().useNewestFormat();
      group.reserve('a', [on('k'), on('unused')], { keepOnExpiry });
      group.nowMs = 99;
      expect([group.report('a', used, 0n), group.report('a', 1n, 0n)]).toEqual([DONE, DONE]);
      await group.restart();
      expect([group.valueAt(99), group.spent()]).toEqual([held, { k: 0n, unused: 0n }]);
      expect([group.valueAt(100), group.spent()['k']]).toEqual([left, left]);
      expect(group.valueAt(100, 'unused')).toBe(keepOnExpiry ? 300n : undefined);
      expect([group.report('a', 9_000n), group.valueAt(100)]).toEqual([NOT_APPLIED, left]);
    },
  );

  it('is replaced by a lower settlement', () => {
    const group = new Group().useNewestFormat();
    group.reserve('a', [on('k')]);
    group.report('a', 900n);
    expect([group.settle('a', 7n), group.valueAt(100)]).toEqual([DONE, 7n]);
  });

  it('skips a key that was deleted or created again', () => {
    const group = new Group().useNewestFormat();
    group.reserve('a', [on('gone'), on('new'), on('k')]);
    group.write(['gone', 'new'].map((key) => ({ type: 'delete', key })));
    group.reserve('b', [on('new', 1n)], { ttlMs: 999 });
    expect(group.report('a', 500n)).toBe(DONE);
    expect(['gone', 'new', 'k'].map((key) => group.valueAt(100, key))).toEqual([
      undefined,
      1n,
      500n,
    ]);
  });

  it('needs no memory, and one total or one for each key', () => {
    const group = new Group().useNewestFormat();
    group.reserve('a', [on('k'), on('j'), on('i')]);
    group.configure({ memoryBudgetBytes: 1 });
    expect([group.report('a', 1n, 2n), group.report('a', 700n)]).toEqual([MISMATCH, DONE]);
    expect(group.valueAt(100)).toBe(700n);
  });

  it('is not recorded by a reservation of format 8, which ends as it did then', () => {
    const group = new Group();
    group.state.opening.format = 8;
    group.write([increment('k')]);
    group.reserve('a', [on('k')]);
    expect(group.spent()).toEqual({ k: 1n });
    group.useNewestFormat();
    expect([group.report('a', 500n), group.valueAt(100)]).toEqual([NOT_RECORDED, 1n]);
  });
});

it('a list gives each value without its holds, through undone writes and restarts', async () => {
  const id = fc.constantFrom('a', 'b', 'c', 'd');
  const key = fc.constantFrom('k', 'j');
  const amount = fc.constantFrom(1n, 7n, 2n ** 32n - 1n, 2n ** 40n);
  const holds = fc.array(fc.record({ key, amount, max: fc.constant(2n ** 41n) }), {
    minLength: 1,
    maxLength: 3,
  });
  const step = fc.oneof(
    fc.tuple(id, holds).map((given) => rowsOf(...given)),
    fc.tuple(id, amount).map(([one, total]) => reportOperations(one, [total], DIALECT)),
    id.map((one) => settleOperations(one, [0n], DIALECT)),
    id.map((one) => extendOperations(one, 100, DIALECT)),
  );
  // Nothing is charged, so the keys have spent nothing, whatever is held.
  const property = fc.property(fc.array(step, { size: 'medium' }), async (steps) => {
    const group = new Group().useNewestFormat();
    for (const [at, rows] of steps.entries()) {
      group.write(rows);
      if (at % 16 === 15) await group.restart();
      expect(Object.values(group.spent()).filter((spent) => spent !== 0n)).toEqual([]);
    }
    for (const one of ['a', 'b', 'c', 'd']) group.settle(one, 0n);
    expect(defaultOf(group.state).heldSums.table.size).toBe(0);
  });
  await fc.assert(property, { seed: 1, numRuns: 30 });
});
