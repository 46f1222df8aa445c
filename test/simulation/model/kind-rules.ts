// The kinds of keys, and the rules for rates and for counters with open reservations.
import type { KeyKind } from '../../../common/counters/descriptions.ts';
import {
  DONE,
  HAS_RESERVATIONS,
  HOLDS_HASH,
  HOLDS_LOCK,
  HOLDS_RATE,
  HOLDS_TEXT,
  NOT_FOR_RATE,
} from '../../../common/counters/results.ts';
import { expiresAtItsValue } from './bucket.ts';
import type { HeldCounter } from './held-counter.ts';
import { rowTransition, type KeyOperation } from './row-transition.ts';

/** The first format version in which a rate stays a rate, and a counter keeps its holds. */
export const STRICT_FORMAT = 8;

/** The simulator has no sequences. */
export type ModelKind = Exclude<KeyKind, 'sequence'>;

/** An absent key is a counter. Before `STRICT_FORMAT`, a key needs no stored rate to be a rate. */
export function kindOf(key: HeldCounter | undefined, format: number): ModelKind {
  if (key === undefined) return 'counter';
  if (key.text !== undefined) return key.isHash === true ? 'hash' : 'text';
  if (key.isLock === true) return 'lock';
  const mayBeRate = key.rate !== undefined || format < STRICT_FORMAT;
  return mayBeRate && expiresAtItsValue(key) ? 'rate' : 'counter';
}

export function statusOfGet(kind: ModelKind, format: number): number {
  switch (kind) {
    case 'counter':
      return DONE;
    case 'text':
      return HOLDS_TEXT;
    case 'hash':
      return HOLDS_HASH;
    case 'rate':
      return format < STRICT_FORMAT ? DONE : HOLDS_RATE;
    case 'lock':
      return format < STRICT_FORMAT ? DONE : HOLDS_LOCK;
  }
}

/** Returns the status with which `STRICT_FORMAT` rejects a write, if it does. */
export function strictRejection(
  key: HeldCounter,
  row: KeyOperation,
  timeMs: number,
): number | undefined {
  // A failed condition is reported as such. The bounds of an add are not a condition on the key.
  if (row.type !== 'add' && rowTransition(key, row, timeMs).type === 'notApplied') return undefined;
  if (kindOf(key, STRICT_FORMAT) === 'rate') return endsKey(row) ? undefined : NOT_FOR_RATE;
  return key.holds.length > 0 && replacesOrTakes(row) ? HAS_RESERVATIONS : undefined;
}

function endsKey({ type, ttlMs }: KeyOperation): boolean {
  return type === 'delete' || (type === 'expire' && ttlMs === 0);
}

function replacesOrTakes(row: KeyOperation): boolean {
  if (row.type === 'delete') return row.expectedValue !== undefined;
  return row.type === 'exchange' || row.type === 'compareExchange';
}
