// The only place that tells what the record of a key holds. A text or a hash has a mark; see
// record.ts. Every other value starts with an int64 (2 words), which may be followed by:
//
//   holds  its generation (2), and twice the number of holds, plus 1 if `reserve` has created it, plus
//          `LOCK_BIT` (1)
//   rate   the `Ticks` with which `throttle` has last changed it (4)
import type { KeyKind } from '../../../../common/counters/descriptions.ts';
import { supports } from '../../../../common/counters/format.ts';
import { NANOS_PER_MS, Rate, type Ticks } from '../../../../common/counters/rate.ts';
import {
  expiryOf,
  HASH_MARK,
  INT64_WORDS,
  int64At,
  markOf,
  NEVER,
  numberAt,
  valueAt,
  valueWordsOf,
} from '../table/record.ts';

/**
 * Code that depends on the kind uses an exhaustive `switch` or a `Record<Kind, ...>`, so that a new
 * kind does not compile until every such place handles it.
 */
export type Kind =
  | 'counter'
  /** A counter in which reservations hold amounts. */
  | 'held'
  /** The key of a rate. */
  | 'bucket'
  /** A bucket in which reservations hold amounts. Since the feature `strictKinds`, it counts as `held`. */
  | 'heldBucket'
  | 'text'
  /** Fields with their values, packed into the space of a text. */
  | 'hash';

export const HELD_VALUE_WORDS = 2 * INT64_WORDS + 1;
/** Marks a counter that a lock has created, until its last hold ends. */
export const LOCK_BIT = 1 << 31;
export const RATED_VALUE_WORDS = 3 * INT64_WORDS;

/** Whether a kind has an int64 that commands can read, compare and add to. */
export const HAS_NUMBER: Readonly<Record<Kind, boolean>> = {
  counter: true,
  held: true,
  bucket: true,
  heldBucket: true,
  text: false,
  hash: false,
};

const NANOS_PER_MS_NUMBER = Number(NANOS_PER_MS);

/**
 * Returns the kind of the record at `at`, which must be in a table of counters. In format 7, every
 * number that equals its key's expiry time is a bucket. Since `strictKinds`, only one with a rate is.
 */
export function kindOf(words: Int32Array, at: number, format: number): Kind {
  if (markOf(words, at) !== 0) return isHash(words, at) ? 'hash' : 'text';
  const valueWords = valueWordsOf(words, at);
  const isHeld = valueWords === HELD_VALUE_WORDS;
  const mayBeBucket = valueWords === RATED_VALUE_WORDS || !supports(format, 'strictKinds');
  if (mayBeBucket && expiresAtItsValue(words, at)) return isHeld ? 'heldBucket' : 'bucket';
  return isHeld ? 'held' : 'counter';
}

export function isHash(words: Int32Array, at: number): boolean {
  return markOf(words, at) >= HASH_MARK;
}

/** Returns the kind that users see. */
export function publicKindOf(kind: Kind, isLocked: boolean, hasRule: boolean): KeyKind {
  switch (kind) {
    case 'counter':
      return hasRule ? 'sequence' : 'counter';
    case 'held':
      return isLocked ? 'lock' : 'counter';
    case 'bucket':
    case 'heldBucket':
      return 'rate';
    case 'text':
    case 'hash':
      return kind;
  }
}

/** Returns the generation in the record of a counter that has holds. */
export function generationAt(words: Int32Array, at: number): number {
  return numberAt(words, valueAt(words, at) + INT64_WORDS);
}

/** Whether the record is the key of a lock that is held. */
export function isLock(words: Int32Array, at: number): boolean {
  if (markOf(words, at) !== 0 || valueWordsOf(words, at) !== HELD_VALUE_WORDS) return false;
  return ((words[valueAt(words, at) + 2 * INT64_WORDS] ?? 0) & LOCK_BIT) !== 0;
}

/**
 * Returns the rate in a record. Format 7 can leave a bucket without one, and one in a counter that was
 * a bucket until its TTL was changed.
 */
export function storedRateOf(words: Int32Array, at: number): Ticks | undefined {
  if (markOf(words, at) !== 0 || valueWordsOf(words, at) !== RATED_VALUE_WORDS) return undefined;
  const value = valueAt(words, at);
  return [int64At(words, value + INT64_WORDS), int64At(words, value + 2 * INT64_WORDS)];
}

/** `throttle` stores the time at which the key expires, in nanoseconds. */
function expiresAtItsValue(words: Int32Array, at: number): boolean {
  const expiresAt = expiryOf(words, at);
  if (expiresAt === NEVER) return false;
  const value = valueAt(words, at);
  // The exact comparison allocates, so an estimate first rules out the ordinary counters.
  if (Math.abs(numberAt(words, value) / NANOS_PER_MS_NUMBER - expiresAt) > 2) return false;
  return expiresAt === Rate.millisecondsOf(int64At(words, value));
}
