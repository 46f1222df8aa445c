import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  INT64_MAX,
  INT64_MIN,
  TTL_MS_MAX,
  type Operation,
} from '../../../../../common/counters/operation.ts';
import {
  CANCELLED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
  resultAt,
} from '../../../../../common/counters/results.ts';
import { encodeRows } from '../../../../../common/counters/row-writer.ts';
import { AtomicStateMachine } from '../../../../../server/atomic/state-machine.ts';
import { KeysModel } from '../../../../simulation/model/keys-model.ts';
import { keyAt } from '../../../../simulation/model/place.ts';
import { budget } from '../../../../support/budget.ts';
import { StateLog, increment } from '../../../../support/counters/state-log.ts';
import { defaultOf } from '../../../../support/counters/default-keyspace.ts';

const optional = <T>(arbitrary: fc.Arbitrary<T>) =>
  fc.option(arbitrary, { nil: undefined, freq: 2 });
// The ID 97 and the name 'a' padded with zeros have the same bytes.
const key = fc.constantFrom(
  0n,
  97n,
  INT64_MIN,
  'a',
  'a\0',
  'a\0\0\0\0\0\0\0',
  'é€',
  'x'.repeat(512),
);
const int64 = fc.oneof(
  fc.bigInt({ min: -2n, max: 2n }),
  fc.constantFrom(0n, INT64_MIN, INT64_MAX, 2n ** 31n, 2n ** 32n - 1n, -(2n ** 32n)),
);
const ttlMs = optional(fc.constantFrom(1, 2, 5, TTL_MS_MAX));
const type = <T extends Operation['type']>(name: T) => fc.constant(name);
const operation: fc.Arbitrary<Operation> = fc.oneof(
  fc.record({ type: type('get'), key }),
  fc.record({ type: type('add'), key, delta: int64, ttlMs }),
  fc
    .record({
      type: type('add'),
      key,
      delta: int64,
      min: optional(int64),
      max: optional(int64),
      ttlMs,
    })
    .filter(({ min = INT64_MIN, max = INT64_MAX }) => min <= max),
  fc.record({ type: type('exchange'), key, value: int64, ttlMs, ifAbsent: fc.boolean() }),
  fc.record({ type: type('compareExchange'), key, expectedValue: int64, newValue: int64 }),
  fc.record({ type: type('delete'), key, expectedValue: optional(int64) }),
  fc.record({ type: type('expire'), key, ttlMs }),
);
const step = fc.record({
  operations: fc.array(operation, { minLength: 1, maxLength: 5 }),
  transaction: fc.boolean(),
  /** A negative value gives an entry a stamp below the applied time. */
  elapsedMs: fc.constantFrom(0, 0, 1, 2, -1, 2 ** 33),
  budgetBytes: fc.option(fc.constantFrom(0, 150, 300, 5_000), { freq: 2 }),
  sweep: fc.boolean(),
});

describe('operations', () => {
  it('match the model, across snapshots and whatever the layout of the table', async () => {
    const steps = fc.array(step, { minLength: 10, maxLength: 30 });
    const property = fc.property(steps, fc.nat(30), async (plan, snapshotAt) => {
      const model = new KeysModel();
      const restarted = new StateLog().configure();
      const steady = new StateLog(new AtomicStateMachine({ mapCapacity: 6_000 })).configure();
      for (const log of [restarted, steady]) log.useNewestFormat();
      let snapshots: Promise<Buffer>[] = [];
      for (const [at, each] of plan.entries()) {
        if (at === snapshotAt) {
          await restarted.restart();
          // The second snapshot is written only after the remaining steps.
          snapshots = [Promise.resolve(await restarted.snapshot()), steady.snapshot()];
        }
        const stampMs = Math.max(0, model.timeMs + each.elapsedMs);
        model.stamp(stampMs);
        model.budgetBytes = each.budgetBytes ?? model.budgetBytes;
        const { results } = model.execute(each);
        const stored = model.sizeOf(0);
        if (each.sweep) model.sweep();
        for (const log of [restarted, steady]) {
          log.nowMs = stampMs;
          if (each.budgetBytes !== null) log.configure({ memoryBudgetBytes: each.budgetBytes });
          expect(log.write(each.operations, { transaction: each.transaction })).toEqual(results);
          expect(each.sweep ? log.tick() : 0).toBe(stored - model.sizeOf(0));
          expect(log.state.usage().keyBytes).toBe(model.usedBytes());
        }
      }
      const live = model.takeChanges().map(([place]) => String(keyAt(place)));
      expect(steady.names('', 2).sort()).toEqual(live.sort());
      const [before, during] = await Promise.all(snapshots);
      expect(during?.toString('hex')).toBe(before?.toString('hex'));
      expect((await restarted.snapshot()).equals(await steady.snapshot())).toBe(true);
    });
    await fc.assert(property, { numRuns: budget({ short: 150, long: 1_500 }) });
  });

  it('leave the hash and the size unchanged when a transaction fails', () => {
    const log = new StateLog().configure();
    log.write([increment('kept', 50), increment('deleted'), increment('expired', 1)]);
    log.nowMs = 1;
    log.tick({ from: 0, to: 0 });
    const before = { hash: log.state.hash(), keyBytes: log.state.usage().keyBytes };
    const results = log.write(
      [
        increment('new', 5),
        increment('expired'),
        { type: 'delete', key: 'deleted' },
        { type: 'exchange', key: 'kept', value: 9n, ttlMs: 7 },
        { type: 'add', key: 'kept', delta: 1n, max: 9n },
        increment('kept'),
      ],
      { transaction: true },
    );
    expect(results.slice(3)).toEqual([
      { status: CANCELLED, value: 1n, exists: true, ttlMs: 49 },
      { status: NOT_APPLIED, value: 9n, exists: true, ttlMs: 7 },
      { status: CANCELLED, value: 1n, exists: true, ttlMs: 49 },
    ]);
    expect({ hash: log.state.hash(), keyBytes: log.state.usage().keyBytes }).toEqual(before);
  });

  it('reject only new keys when the budget is lowered, and delete nothing', () => {
    const log = new StateLog().configure();
    log.write([increment('a'), increment('b')]);
    log.configure({ memoryBudgetBytes: 1 });
    const results = log.write([
      increment('c'),
      increment('a'),
      { type: 'expire', key: 'a', ttlMs: 5 },
      { type: 'delete', key: 'b' },
    ]);
    expect(results.map(({ status }) => status)).toEqual([MEMORY_FULL, DONE, DONE, DONE]);
    expect(log.names()).toEqual(['a']);
  });
});

describe('read', () => {
  it('reports a key as due, but as absent only after a stamp', () => {
    const log = new StateLog().configure();
    log.write([increment('timed', 10), increment('lasting')]);
    const read = (name: string, nowMs: number) => {
      const { results, ...flags } = defaultOf(log.state).read(
        encodeRows([{ type: 'get', key: name }]),
        nowMs,
      );
      return { ...resultAt(results, 0), ...flags };
    };
    expect(read('lasting', 99)).toMatchObject({ value: 1n, hasTtl: false, isDue: false });
    expect(read('timed', 4)).toMatchObject({ value: 1n, ttlMs: 6, hasTtl: true, isDue: false });
    expect(read('timed', 10)).toMatchObject({ value: 1n, ttlMs: 1, isDue: true });
    log.nowMs = 10;
    log.tick({ from: 0, to: 0 });
    expect(read('timed', 0)).toMatchObject({ exists: false, hasTtl: false, isDue: false });
    expect(log.state.usage()).toMatchObject({ keys: 2, expiringKeys: 1 });
  });
});
