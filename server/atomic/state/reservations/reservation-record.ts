// The record of a reservation has its ID as the key and its deadline as the expiry time. Its value is
// the fingerprint of its arguments or a lock's fencing number (2 words), its mode (1), and its holds. A hold is
// the generation of its counter (2), the amount (2), the key's bits of its header (1), and the key. If the
// mode has the bit `RECORDS_USAGE`, the usage that the holder has reported (2) follows each key.
import type { ReservationInfo } from '../../../../common/counters/reservations.ts';
import {
  expiryOf,
  INT64_WORDS,
  int64At,
  KEY_AT,
  keyBitsOf,
  keyText,
  keyWords,
  nameLength,
  recordEnd,
  setHeader,
  valueAt,
} from '../table/record.ts';

/** Offsets within the value. */
export const FINGERPRINT_AT = 0;
export const FENCE_AT = 0;
export const MODE_AT = 2;
export const HOLDS_AT = 3;

/** Whether a reservation returns or keeps its amounts when it expires. A lock always returns them. */
export const MODES = { release: 0, keep: 1, lock: 2 } as const;
/** Added to the mode of every reservation but a lock, since the feature `recordedUsage`. */
export const RECORDS_USAGE = 4;

/** Offsets within a hold. */
export const GENERATION_AT = 0;
export const AMOUNT_AT = 2;
export const KEY_BITS_AT = 4;
export const HOLD_KEY_AT = 5;

/** Returns the offsets of the holds of the record at `at`. */
export function holdsOf(words: Int32Array, at = 0): number[] {
  const offsets: number[] = [];
  const end = recordEnd(words, at);
  const usageWords = recordsUsage(words, at) ? INT64_WORDS : 0;
  for (let hold = valueAt(words, at) + HOLDS_AT; hold < end;) {
    offsets.push(hold);
    hold = usageAt(words, hold) + usageWords;
  }
  return offsets;
}

export function recordsUsage(words: Int32Array, at = 0): boolean {
  return (modeOf(words, at) & RECORDS_USAGE) !== 0;
}

/** Returns the offset of a hold's usage, if its reservation records any. */
export function usageAt(words: Int32Array, hold: number): number {
  return hold + HOLD_KEY_AT + keyWordsOf(words, hold);
}

/** Returns the usage that the holder has reported for a hold of the record at `at`. */
export function recordedUsage(words: Int32Array, at: number, hold: number): bigint {
  return recordsUsage(words, at) ? int64At(words, usageAt(words, hold)) : 0n;
}

/** Whether the reservation is a grant of a lock. */
export function isGrant(words: Int32Array, at = 0): boolean {
  return modeOf(words, at) === MODES.lock;
}

export function keepsAmounts(words: Int32Array, at = 0): boolean {
  return (modeOf(words, at) & ~RECORDS_USAGE) === MODES.keep;
}

/** Returns undefined unless the reservation is a grant of a lock. */
export function fenceOf(words: Int32Array, at = 0): bigint | undefined {
  return isGrant(words, at) ? int64At(words, valueAt(words, at) + FENCE_AT) : undefined;
}

/** Writes the header and the key of a hold's counter to the start of `record`. */
export function copyHeldKey(words: Int32Array, hold: number, record: Int32Array): void {
  setHeader(record, keyBitsOf(words, hold + KEY_BITS_AT), INT64_WORDS);
  for (let n = keyWordsOf(words, hold) - 1; n >= 0; n--) {
    record[KEY_AT + n] = words[hold + HOLD_KEY_AT + n] ?? 0;
  }
}

export function describeReservation(
  words: Int32Array,
  at: number,
  timeMs: number,
): ReservationInfo {
  const fence = fenceOf(words, at);
  return {
    id: keyText(words, at),
    ttlMs: expiryOf(words, at) - timeMs,
    keepOnExpiry: keepsAmounts(words, at),
    ...(fence !== undefined && { fence }),
    holds: holdsOf(words, at).map((hold) => {
      const record = new Int32Array(KEY_AT + keyWordsOf(words, hold));
      copyHeldKey(words, hold, record);
      const recorded = recordedUsage(words, at, hold);
      const amount = int64At(words, hold + AMOUNT_AT);
      return { name: keyText(record, 0), amount, ...(recorded > 0n && { recorded }) };
    }),
  };
}

function modeOf(words: Int32Array, at: number): number {
  return words[valueAt(words, at) + MODE_AT] ?? 0;
}

function keyWordsOf(words: Int32Array, hold: number): number {
  return keyWords(nameLength(words, hold + KEY_BITS_AT));
}
