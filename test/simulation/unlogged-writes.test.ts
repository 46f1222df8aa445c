import { expect, it } from '@jest/globals';
import type { RowOperation } from '../../common/counters/operation.ts';
import { isUnloggedWrite } from './checkers/unlogged-writes.ts';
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
function isExplained(operations: readonly RowOperation[], aheadMs: number): boolean {
  const keys = new KeysModel();
  keys.execute({ operations: [THROTTLE, THROTTLE], transaction: false });
  const committed = keys.copy();
  keys.stamp(aheadMs);
  const write = { operations, transaction: true };
  return isUnloggedWrite(write, keys.execute(write).results, [committed]);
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
