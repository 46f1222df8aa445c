// A record is a key with its expiry time and its value, as consecutive 32-bit words:
//
//   header (1 word), expiry time (2), key, value
//
// The header holds the name's length in bytes (10 bits; 0 for an ID) and the value's length in
// words (22 bits). An ID takes two words. A name is padded with zeros to whole words. Snapshots
// contain these words, so the layout must never change.
import { Buffer } from 'node:buffer';
import type { RowReader } from '../../../proto/counters/row-reader.ts';
import { readWord, writeWord } from '../../../proto/counters/words.ts';
import { fail } from '../../raft/index.ts';

export const WORD_BYTES = 4;
/** Offset of the key within a record. */
export const KEY_AT = 3;
/** The expiry time of a record that does not expire. */
export const NEVER = 0;
/** Words of an int64, which is the length of an ID and of a counter's value. */
export const INT64_WORDS = 2;
/** Words of the record of a counter whose key is an ID. */
export const ID_RECORD_WORDS = KEY_AT + 2 * INT64_WORDS;

const NAME_LENGTH_BITS = 10;
const NAME_LENGTH_MASK = (1 << NAME_LENGTH_BITS) - 1;
const VALUE_WORDS_MAX = 2 ** (32 - NAME_LENGTH_BITS) - 1;
const TWO_32 = 2 ** 32;

/** Returns the length of the record's name in bytes, or 0 if its key is an ID. */
export function nameLength(words: Int32Array, at: number): number {
  return (words[at] ?? 0) & NAME_LENGTH_MASK;
}

/** Returns the offset of the record's value in `words`. */
export function valueAt(words: Int32Array, at: number): number {
  return at + KEY_AT + keyWords(nameLength(words, at));
}

/** Returns the words of a key whose name has this length, which is 0 for an ID. */
export function keyWords(nameBytes: number): number {
  return nameBytes === 0 ? INT64_WORDS : (nameBytes + 3) >> 2;
}

/** Reads a number from 0 to 2^53 - 1 from two words. */
export function numberAt(words: Int32Array, at: number): number {
  return (words[at + 1] ?? 0) * TWO_32 + ((words[at] ?? 0) >>> 0);
}

export function setNumber(words: Int32Array, at: number, value: number): void {
  words[at] = value | 0;
  words[at + 1] = Math.floor(value / TWO_32);
}

/** Returns the offset of the first word after the record. */
export function recordEnd(words: Int32Array, at: number): number {
  return valueAt(words, at) + ((words[at] ?? 0) >>> NAME_LENGTH_BITS);
}

/** Returns the group time at which the record expires, or `NEVER`. */
export function expiryOf(words: Int32Array, at: number): number {
  return numberAt(words, at + 1);
}

export function setExpiry(words: Int32Array, at: number, expiresAt: number): void {
  setNumber(words, at + 1, expiresAt);
}

export function isExpired(expiresAt: number, timeMs: number): boolean {
  return expiresAt !== NEVER && expiresAt <= timeMs;
}

/** Sets the header of the record at the start of `words`. */
export function setHeader(words: Int32Array, nameBytes: number, valueWords: number): void {
  if (nameBytes > NAME_LENGTH_MASK || valueWords > VALUE_WORDS_MAX) {
    fail(`a header cannot hold a name of ${nameBytes} bytes and a value of ${valueWords} words`);
  }
  words[0] = nameBytes | (valueWords << NAME_LENGTH_BITS);
}

/** Sets the key of the record at the start of `words` to `length` bytes of `bytes`. */
export function setKey(words: Int32Array, bytes: Uint8Array, from: number, length: number): void {
  const end = from + length;
  if (end > bytes.length || length > (words.length - KEY_AT) * WORD_BYTES) {
    fail(`cannot copy bytes ${from}..${end} of ${bytes.length} to a key in ${words.length} words`);
  }
  let to = KEY_AT;
  let at = from;
  for (; at + WORD_BYTES <= end; at += WORD_BYTES) words[to++] = readWord(bytes, at);
  if (at < end) words[to] = readWord(bytes, at) & ((1 << (8 * (end - at))) - 1);
}

/** Gives the record at the start of `words` the key of a row. */
export function setRowKey(words: Int32Array, row: RowReader, valueWords: number): void {
  setHeader(words, row.hasName ? row.keyLength : 0, valueWords);
  setKey(words, row.bytes, row.keyAt, row.keyLength);
}

/** Returns the record's name, or the decimal form of its ID. */
export function keyText(words: Int32Array, at: number): string {
  const length = nameLength(words, at);
  if (length === 0) return int64At(words, at + KEY_AT).toString();
  const bytes = Buffer.allocUnsafe(length + WORD_BYTES);
  for (let to = 0, from = at + KEY_AT; to < length; to += WORD_BYTES, from++) {
    writeWord(bytes, to, words[from] ?? 0);
  }
  return bytes.toString('utf8', 0, length);
}

export function int64At(words: Int32Array, at: number): bigint {
  return (BigInt(words[at + 1] ?? 0) << 32n) | BigInt((words[at] ?? 0) >>> 0);
}

/**
 * Orders the keys of two records: IDs first, as unsigned numbers, and then names. Returns 0 if the
 * keys are equal.
 */
export function compareKeys(
  words: Int32Array,
  at: number,
  otherWords: Int32Array,
  otherAt: number,
): number {
  const lengths = nameLength(words, at) - nameLength(otherWords, otherAt);
  if (lengths !== 0) return lengths;
  for (let offset = valueAt(words, at) - at - 1; offset >= KEY_AT; offset--) {
    const word = words[at + offset] ?? 0;
    const other = otherWords[otherAt + offset] ?? 0;
    if (word !== other) return word >>> 0 < other >>> 0 ? -1 : 1;
  }
  return 0;
}
