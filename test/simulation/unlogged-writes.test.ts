import { expect, it } from '@jest/globals';
import type { RowOperation } from '../../common/counters/operation.ts';
import { IF_LATER } from '../../common/counters/rows.ts';
import { isUnloggedWrite, SEARCHED_MS } from './checkers/unlogged-writes.ts';
import { KeysModel } from './model/keys-model.ts';

const THROTTLE: RowOperation = {
  type: 'throttle',
  key: 't',
  cost: 1n,
  count: 2n,
  periodMs: 1_000,
  burst: 2n,
};
const REJECTED: RowOperation = { type: 'add', key: 'k', delta: 2n, max: 1n };

/** Whether the checker accepts the results of a leader that is `aheadMs` past an empty bucket. */
function isExplained(
  operations: readonly RowOperation[],
  aheadMs: number,
  valueError = 0n,
): boolean {
  const keys = new KeysModel();
  keys.execute({ operations: [THROTTLE, THROTTLE], transaction: false });
  const committed = keys.copy();
  keys.stamp(aheadMs);
  const write = { operations, transaction: true };
  const results = keys
    .execute(write)
    .results.map((one) => ({ ...one, value: one.value + valueError }));
  return isUnloggedWrite(write, results, [committed], SEARCHED_MS);
}

it('accepts a failed transaction whose bucket has refilled since the last stamp', () => {
  expect(isExplained([THROTTLE, REJECTED], 600)).toBe(true);
});

it('rejects a transaction that has taken from the refilled bucket', () => {
  expect(isExplained([THROTTLE], 600)).toBe(false);
});

it('accepts a failed transaction that reports a bucket which it has created', () => {
  expect(isExplained([{ ...THROTTLE, key: REJECTED.key }, REJECTED], 600)).toBe(true);
});

it('accepts that a rate rejects a TTL which has become the later one since the last stamp', () => {
  const expire = { type: 'expire', key: THROTTLE.key, ttlMs: 700, modifiers: IF_LATER } as const;
  expect(isExplained([expire], 600)).toBe(true);
});

const SLOWER = { ...THROTTLE, periodMs: 3_000, burst: 3n };

it.each([
  ['slower', [SLOWER, { ...SLOWER, cost: 11n }]],
  ['faster', [{ ...THROTTLE, periodMs: 300, cost: 11n }]],
])('accepts only the exact results of a failed transaction at a %s rate', (_, operations) => {
  expect(isExplained(operations, 200)).toBe(true);
  expect(isExplained(operations, 200, 1n)).toBe(false);
});
