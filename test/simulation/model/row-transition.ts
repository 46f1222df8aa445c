// The specification of what modifiers, texts and hashes add to the operations on one key.
import {
  expiresAtOf,
  transition,
  type KeyState,
} from '../../support/linearizability/counter-model.ts';
import { callOf, type PlainOperation } from '../../../server/cli/load/history.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import {
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  REPLACE_TTL,
} from '../../../common/counters/rows.ts';

/** A key that exists. With a text, its value is 0. The text of a hash is its packed fields. */
export type Stored = NonNullable<KeyState> & {
  readonly text?: string | undefined;
  readonly isHash?: boolean | undefined;
};

type Transition =
  | { readonly type: 'applied'; readonly after: Stored | undefined }
  | { readonly type: 'notApplied' | 'overflow' | 'notACounter' | 'notForHash' };

type Texts = {
  /** Whether `text` is stored as a hash. */
  readonly isHash?: boolean | undefined;
  readonly text?: string | undefined;
  readonly newText?: string | undefined;
  readonly expectedText?: string | undefined;
};

export type KeyOperation = RowOperation &
  PlainOperation &
  Texts & { readonly ttlMs?: number | undefined; readonly marginMs?: number | undefined };

export function hasModifier({ modifiers = 0 }: RowOperation, modifier: number): boolean {
  return (modifiers & modifier) !== 0;
}

/** Returns the effect of a write on a live key. A TTL of 0 yields a key that expires at `timeMs`. */
export function rowTransition(
  before: Stored | undefined,
  row: KeyOperation,
  timeMs: number,
): Transition {
  const rejection = wrongKind(before, row);
  if (rejection !== undefined) return rejection;
  if (row.expectedText !== undefined && row.expectedText !== before?.text)
    return { type: 'notApplied' };
  const next = counterTransition(before, row, timeMs);
  if (next.type !== 'applied' || next.after === undefined || next.after === before) return next;
  return { type: 'applied', after: withText(next.after, before, row) };
}

/** A hash accepts the same rows as a text, except comparisons. */
function wrongKind(before: Stored | undefined, row: KeyOperation): Transition | undefined {
  if (before?.text === undefined) return undefined;
  if (before.isHash !== true) return appliesToText(row) ? undefined : { type: 'notACounter' };
  if (appliesToText(row) && row.expectedText === undefined) return undefined;
  return { type: 'notForHash' };
}

function withText(after: Stored, before: Stored | undefined, row: KeyOperation): Stored {
  const text = row.type === 'expire' ? before?.text : (row.text ?? row.newText);
  const isHash = row.type === 'expire' ? before?.isHash : row.isHash;
  return text === undefined ? after : { value: 0n, expiresAt: after.expiresAt, text, isHash };
}

/** gRPC sends no texts and no modifiers, and may only expire a text or delete it unconditionally. */
function appliesToText(row: KeyOperation): boolean {
  if (row.type === 'exchange')
    return row.text !== undefined || hasModifier(row, IF_EXISTS | REPLACE_TTL);
  if (row.type === 'delete') return row.expectedValue === undefined;
  return row.type === 'expire' || row.expectedText !== undefined;
}

/** A row that expects a text expects the value 0, if any. */
function counterTransition(before: KeyState, row: KeyOperation, timeMs: number): Transition {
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
