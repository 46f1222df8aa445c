import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { NEWEST_FORMAT, OLDEST_FORMAT } from '../../../../../common/counters/format.ts';
import {
  INT64_MAX,
  INT64_MIN,
  TTL_MS_MAX,
  canonicalKey,
  type RowOperation,
} from '../../../../../common/counters/operation.ts';
import {
  CANCELLED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
  OVERFLOW,
  resultAt,
} from '../../../../../common/counters/results.ts';
import { encodeRows } from '../../../../../common/counters/row-writer.ts';
import {
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  LINKED,
  REPLACE_TTL,
} from '../../../../../common/counters/rows.ts';
import { AtomicStateMachine } from '../../../../../server/atomic/state-machine.ts';
import { beforeEvents } from '../../../../simulation/model/event-rules.ts';
import { KeysModel } from '../../../../simulation/model/keys-model.ts';
import { budget } from '../../../../support/budget.ts';
import { SETTINGS, StateLog, increment } from '../../../../support/counters/state-log.ts';
import { defaultOf } from '../../../../support/counters/default-keyspace.ts';

const COUNT = { type: 'count', key: 0n } as const;

const optional = <T>(arbitrary: fc.Arbitrary<T>) =>
  fc.option(arbitrary, { nil: undefined, freq: 2 });
const someOf = (...flags: number[]) =>
  fc.subarray(flags).map((chosen) => chosen.reduce((all, flag) => all | flag, 0));
const key = fc.constantFrom(0n, 'a', 'x'.repeat(100));
const int64 = fc.oneof(
  fc.bigInt({ min: -2n, max: 2n }),
  fc.constantFrom(0n, INT64_MIN, INT64_MAX, 2n ** 31n, 2n ** 32n - 1n, -(2n ** 32n)),
);
const bound = optional(int64);
const ttlMs = optional(fc.constantFrom(0, 1, 2, 3, 5, TTL_MS_MAX));
const row: fc.Arbitrary<RowOperation> = fc.oneof(
  fc.constant(COUNT),
  fc.record({ type: fc.constantFrom('get', 'delete'), key }),
  fc
    .record({
      type: fc.constant('add'),
      key,
      delta: int64,
      min: bound,
      max: bound,
      ttlMs,
      saturate: fc.boolean(),
      keepsDirection: fc.boolean(),
      modifiers: someOf(REPLACE_TTL),
    })
    .filter(({ min = INT64_MIN, max = INT64_MAX }) => min <= max),
  fc.record({
    type: fc.constant('exchange'),
    key,
    value: int64,
    ttlMs,
    ifAbsent: fc.constantFrom(false, false, true),
    modifiers: someOf(IF_EXISTS, REPLACE_TTL),
  }),
  fc.record({
    type: fc.constant('compareExchange'),
    key,
    expectedValue: int64,
    newValue: int64,
    ttlMs,
    modifiers: someOf(IF_EXISTS, REPLACE_TTL),
  }),
  fc.record({
    type: fc.constant('expire'),
    key,
    ttlMs,
    marginMs: optional(fc.constantFrom(0, 1, 100)),
    modifiers: fc.constantFrom(0, IF_TTL, IF_NO_TTL, IF_LATER, IF_EARLIER, IF_TTL | IF_EARLIER),
  }),
);
const id = fc.constantFrom('a', '0');
const lifeMs = fc.constantFrom(1, 3, 8, TTL_MS_MAX);
const amount = fc.constantFrom(1n, 1n, 2n, INT64_MAX);
const withParts = (head: fc.Arbitrary<RowOperation>, part: fc.Arbitrary<RowOperation>) =>
  fc
    .tuple(head, fc.array(part, { minLength: 1, maxLength: 2 }))
    .map(([first, parts]) => [{ ...first, parts: BigInt(parts.length) }, ...parts]);
const budgetRows: fc.Arbitrary<RowOperation[]> = fc.oneof(
  withParts(
    fc.record({
      type: fc.constant('reserve'),
      key: id,
      parts: fc.constant(1n),
      ttlMs: lifeMs,
      keepOnExpiry: fc.boolean(),
    }),
    fc.record({
      type: fc.constant('hold'),
      key,
      amount,
      max: fc.constantFrom(2n, INT64_MAX),
      ttlMs: optional(lifeMs),
    }),
  ),
  withParts(
    fc.record({ type: fc.constant('settle'), key: id, parts: fc.constant(1n) }),
    fc.record({
      type: fc.constant('settlement'),
      key: fc.constant(0n),
      amount: fc.oneof(fc.constant(0n), amount),
    }),
  ),
  withParts(
    fc.record({ type: fc.constant('draw'), key: fc.constant(0n), parts: fc.constant(1n), amount }),
    fc
      .tuple(key, fc.constantFrom('min', 'max'), bound, optional(lifeMs))
      .map(([key, side, limit, ttlMs]) => ({ type: 'source', key, [side]: limit, ttlMs })),
  ),
  fc.tuple(
    fc.record({
      type: fc.constant('once'),
      key: fc.constant('once:e'),
      hashStart: fc.constantFrom(1n, 2n),
      hashEnd: fc.constant(0n),
      ttlMs: lifeMs,
    }),
  ),
  fc.tuple(fc.record({ type: fc.constant('extend'), key: id, ttlMs: lifeMs })),
  fc.tuple(
    fc.record({
      type: fc.constant('throttle'),
      key,
      count: fc.constantFrom(3n, 6n, 10_000_000_019n),
      periodMs: fc.constantFrom(4, 3_000),
      cost: fc.constantFrom(0n, 1n, 2n, INT64_MAX),
      burst: optional(fc.constant(2n)),
    }),
  ),
);
const maybeLinked = fc
  .tuple(fc.oneof(fc.tuple(row), budgetRows), someOf(LINKED))
  .map(([rows, link]) =>
    rows.map((one) => ({
      ...one,
      key: canonicalKey(one.key),
      modifiers: (one.modifiers ?? 0) | link,
    })),
  );
const step = fc.record({
  operations: fc.array(maybeLinked, { minLength: 1, maxLength: 6 }).map((rows) => rows.flat()),
  transaction: fc.constantFrom(false, false, false, true),
  elapsedMs: fc.constantFrom(0, 0, 1, 2),
  sweep: fc.boolean(),
});

/** The log of an earlier format has no draws, and has other rows for events. */
function inEarlierFormat(row: RowOperation): RowOperation {
  if (row.type !== 'draw' && row.type !== 'source') return beforeEvents(row);
  return { type: 'get', key: row.key, modifiers: row.modifiers };
}

function countOf({ state, nowMs }: StateLog): bigint {
  return resultAt(defaultOf(state).read(encodeRows([COUNT]), nowMs).results, 0).value;
}

describe('the rows that only members may send', () => {
  it('match the model in each format, and give equal states whatever the snapshots and the table layout', async () => {
    const steps = fc.array(step, { minLength: 10, maxLength: 30 });
    const budgets = fc.constantFrom(150, 300, 600, 5_000);
    const property = fc.property(
      steps,
      budgets,
      fc.nat(30),
      fc.oneof(fc.constant(0), fc.nat(30)),
      async (plan, memoryBudgetBytes, snapshotAt, upgradeAt) => {
        const model = new KeysModel();
        model.format = OLDEST_FORMAT;
        model.requestWindowMs = SETTINGS.requestWindowMs;
        model.budgetBytes = model.memoryBytes = memoryBudgetBytes;
        const restarted = new StateLog().configure({ memoryBudgetBytes });
        const steady = new StateLog(new AtomicStateMachine({ mapCapacity: 6_000 }));
        steady.configure({ memoryBudgetBytes });
        for (const [at, each] of plan.entries()) {
          if (at === snapshotAt) await restarted.restart();
          if (at === upgradeAt) {
            model.format = NEWEST_FORMAT;
            for (const log of [restarted, steady]) log.useNewestFormat();
          }
          model.stamp(model.timeMs + each.elapsedMs);
          const operations =
            at < upgradeAt ? each.operations.map(inEarlierFormat) : each.operations;
          const { results } = model.execute({ ...each, operations });
          if (each.sweep) model.sweep();
          for (const log of [restarted, steady]) {
            log.nowMs = model.timeMs;
            expect(log.write(operations, { transaction: each.transaction })).toEqual(results);
            if (each.sweep) log.tick();
            expect(countOf(log)).toBe(BigInt(model.sizeOf(0)));
          }
          expect(restarted.state.hash()).toBe(steady.state.hash());
        }
        expect(await steady.machine.verify()).toBe(true);
        expect((await restarted.snapshot()).equals(await steady.snapshot())).toBe(true);
      },
    );
    await fc.assert(property, { numRuns: budget({ short: 100, long: 5_000 }) });
  });

  it.each<RowOperation>([
    { type: 'expire', key: 'a', ttlMs: 0 },
    { type: 'exchange', key: 'a', value: 5n, ttlMs: 0 },
    { type: 'compareExchange', key: 'a', expectedValue: 1n, newValue: 5n, ttlMs: 0 },
    { type: 'add', key: 'a', delta: 1n, ttlMs: 0, modifiers: REPLACE_TTL },
  ])(
    'leave the state of a delete after $type with a TTL of 0, also at group time 0',
    (operation) => {
      const [expired, deleted] = [new StateLog().configure(), new StateLog().configure()];
      expect(expired.write([increment('a', 9), operation])[1]?.status).toBe(DONE);
      deleted.write([increment('a', 9), { type: 'delete', key: 'a' }]);
      expect(expired.state.hash()).toBe(deleted.state.hash());
      expect(expired.state.usage()).toMatchObject({ keys: 0, expiringKeys: 0, keyBytes: 0 });
    },
  );

  it('roll back linked rows that have grown the table, and no other rows', async () => {
    const [log, expected] = [new StateLog(), new StateLog()];
    for (const each of [log, expected]) each.configure({ memoryBudgetBytes: 200_000 });
    const linked = ['before', ...Array.from({ length: 5_000 }, (_, at) => `key-${at}`)].map(
      (name, at): RowOperation => {
        return {
          type: 'exchange',
          key: name,
          value: 7n,
          modifiers: REPLACE_TTL | (at < 5_000 ? LINKED : 0),
        };
      },
    );
    const statuses = log
      .write([increment('before', 50), ...linked, increment('after')])
      .map(({ status }) => status);
    expect([statuses.shift(), statuses.pop()]).toEqual([DONE, DONE]);
    expect(statuses.filter((status) => status !== CANCELLED)).toEqual([MEMORY_FULL]);
    expected.write([increment('before', 50), increment('after')]);
    expect(log.state.hash()).toBe(expected.state.hash());
    expect(await log.machine.verify()).toBe(true);
    expect((await log.snapshot()).equals(await expected.snapshot())).toBe(true);
  });

  it('count an expired key until it is swept, also after a snapshot is loaded', async () => {
    const log = new StateLog().configure();
    log.write([increment(0n, 1), increment('lasting')]);
    log.nowMs = 5;
    expect(log.write([COUNT])).toEqual([{ status: DONE, value: 2n, exists: true }]);
    await log.restart();
    expect(countOf(log)).toBe(2n);
    log.tick();
    expect(countOf(log)).toBe(1n);
  });

  it.each([
    [5n, { delta: 9n, max: 7n }, DONE, 7n],
    [5n, { delta: 1n, max: 2n }, DONE, 2n],
    [5n, { delta: INT64_MAX }, DONE, INT64_MAX],
    [-5n, { delta: INT64_MIN }, DONE, INT64_MIN],
    [INT64_MIN, { delta: 1n, min: 0n }, OVERFLOW, INT64_MIN],
  ])('saturate an add: case %#', (start, add, status, value) => {
    const results = new StateLog().configure().write([
      { type: 'exchange', key: 'a', value: start },
      { type: 'add', key: 'a', ...add, saturate: true },
      { type: 'get', key: 'a' },
    ]);
    expect(results.slice(1)).toMatchObject([{ status, value: start }, { value }]);
  });

  it.each([
    [IF_LATER, 110, NOT_APPLIED],
    [IF_LATER, 111, DONE],
    [IF_LATER, undefined, DONE],
    [IF_EARLIER, 90, NOT_APPLIED],
    [IF_EARLIER, 89, DONE],
    [IF_EARLIER, undefined, NOT_APPLIED],
  ])('compare a TTL of 100 ms with a margin of 10 ms: case %#', (modifiers, newTtlMs, status) => {
    const expire = { type: 'expire', key: 'a', ttlMs: newTtlMs, modifiers, marginMs: 10 } as const;
    expect(new StateLog().configure().write([increment('a', 100), expire])[1]?.status).toBe(status);
  });
});
