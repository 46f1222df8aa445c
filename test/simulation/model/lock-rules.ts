// The rules for the keys of locks, as docs/design/service.md#locks states them.
import type { RowOperation } from '../../../common/counters/operation.ts';
import { DONE, NOT_A_COUNTER, NOT_APPLIED } from '../../../common/counters/results.ts';
import type { HeldCounter } from './held-counter.ts';
import { placeIn } from './place.ts';
import { rowTransition } from './row-transition.ts';

export const FENCE_PLACE = placeIn(0, 'fence:atomic.lock');

/** Returns DONE if a lock may add a hold to the key. */
export function statusForLock(key: HeldCounter | undefined): number {
  if (key === undefined || key.isLock === true) return DONE;
  const isPermanent = key.expiresAt === Infinity && key.holds.length === 0;
  return isPermanent ? NOT_A_COUNTER : NOT_APPLIED;
}

/** A held lock accepts only a write whose comparison fails. */
export function lockAccepts(lock: HeldCounter, row: RowOperation, timeMs: number): boolean {
  if (row.type !== 'exchange' && row.type !== 'compareExchange' && row.type !== 'delete')
    return false;
  return rowTransition(lock, row, timeMs).type === 'notApplied';
}

/** The counter of fencing numbers accepts only a plain increment. */
export function fenceAccepts(value: bigint, row: RowOperation): boolean {
  if (row.type !== 'add' || row.ttlMs !== undefined || row.saturate === true) return false;
  return row.delta > 0n && value + row.delta <= 2n ** 52n;
}

/** Returns the rows as the leader changes them if waiters need all permits of their locks. */
export function behindWaiters(rows: readonly RowOperation[]): RowOperation[] {
  return rows.map((row, at) =>
    row.type === 'hold' && rows[at - 1]?.type === 'lock' ? { ...row, max: 0n } : row,
  );
}
