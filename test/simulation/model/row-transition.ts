// The specification of what the modifiers add to the operations on one key.
import {
  expiresAtOf,
  transition,
  valueOf,
  type KeyState,
  type Transition,
} from '../../../client/testing/counter-model.ts';
import { callOf } from '../../../client/testing/history.ts';
import {
  INT64_MAX,
  INT64_MIN,
  type Operation,
  type RowOperation,
} from '../../../proto/counters/operation.ts';
import {
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  REPLACE_TTL,
  SATURATE,
} from '../../../proto/counters/rows.ts';

type KeyOperation = RowOperation &
  Operation & { readonly ttlMs?: number | undefined; readonly marginMs?: number | undefined };

export function hasModifier({ modifiers = 0 }: RowOperation, modifier: number): boolean {
  return (modifiers & modifier) !== 0;
}

/** Returns the effect of a row on a live key. A TTL of 0 yields a key that expires at `timeMs`. */
export function rowTransition(before: KeyState, row: KeyOperation, timeMs: number): Transition {
  const expiresAt = timeMs + (row.ttlMs ?? Infinity);
  if (!conditionsHold(before, row, expiresAt)) return { type: 'notApplied' };
  const plain = withoutSaturation(before, row);
  if (plain === undefined) return { type: 'overflow' };
  const next = transition(before, callOf(plain), () => expiresAt);
  if (next.type !== 'applied' || next.after === undefined || !setsExpiry(row)) return next;
  return { type: 'applied', after: { value: next.after.value, expiresAt } };
}

function setsExpiry(row: KeyOperation): boolean {
  return (
    hasModifier(row, REPLACE_TTL) || (row.type === 'compareExchange' && row.ttlMs !== undefined)
  );
}

function conditionsHold(before: KeyState, row: KeyOperation, expiresAt: number): boolean {
  if (before === undefined) return !hasModifier(row, IF_EXISTS);
  const current = expiresAtOf(before);
  const { marginMs = 0 } = row;
  const conditions = [
    [IF_TTL, current < Infinity],
    [IF_NO_TTL, current === Infinity],
    [IF_LATER, expiresAt - current > marginMs],
    [IF_EARLIER, row.ttlMs === 0 || current - expiresAt > marginMs],
  ] as const;
  return conditions.every(([modifier, holds]) => holds || !hasModifier(row, modifier));
}

/** Replaces the delta of a saturating add with the amount that fits, if that is an int64. */
function withoutSaturation(before: KeyState, row: KeyOperation): Operation | undefined {
  if (row.type !== 'add' || !hasModifier(row, SATURATE)) return row;
  const { min = INT64_MIN, max = INT64_MAX } = row;
  const least = min - valueOf(before);
  const most = max - valueOf(before);
  const atLeast = row.delta < least ? least : row.delta;
  const delta = atLeast > most ? most : atLeast;
  return BigInt.asIntN(64, delta) === delta ? { ...row, delta } : undefined;
}
