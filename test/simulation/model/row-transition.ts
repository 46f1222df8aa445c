// The specification of what the modifiers add to the operations on one key.
import {
  expiresAtOf,
  transition,
  type KeyState,
  type Transition,
} from '../../../client/testing/counter-model.ts';
import { callOf, type PlainOperation } from '../../../client/testing/history.ts';
import type { RowOperation } from '../../../proto/counters/operation.ts';
import {
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  REPLACE_TTL,
} from '../../../proto/counters/rows.ts';

type KeyOperation = RowOperation &
  PlainOperation & { readonly ttlMs?: number | undefined; readonly marginMs?: number | undefined };

export function hasModifier({ modifiers = 0 }: RowOperation, modifier: number): boolean {
  return (modifiers & modifier) !== 0;
}

/** Returns the effect of a row on a live key. A TTL of 0 yields a key that expires at `timeMs`. */
export function rowTransition(before: KeyState, row: KeyOperation, timeMs: number): Transition {
  const expiresAt = timeMs + (row.ttlMs ?? Infinity);
  if (!conditionsHold(before, row, expiresAt)) return { type: 'notApplied' };
  // Clearing a TTL that does not exist stores nothing.
  if (row.type === 'expire' && expiresAt === Infinity && expiresAtOf(before) === Infinity) {
    return { type: 'applied', after: before };
  }
  const next = transition(before, callOf(row), () => expiresAt);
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
