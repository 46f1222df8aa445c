import {
  ID_RECORD_HEADER,
  KEY_AT,
  WORD_BYTES,
  INT64_WORDS,
  nameLength,
  recordEnd,
} from './record.ts';
import { hashOfId, type StateHash } from './state-hash.ts';

export const SEED_BYTES = 8;

/** The 64-bit key of the keyed hash, as two signed 32-bit halves. */
export type Seed = { readonly low: number; readonly high: number };

/** The hash functions of a format version. They determine snapshots and must never change. */
export type Hashing = {
  /** Returns the signed 32-bit hash of a record's key. As unsigned, it is the key's position. */
  ofKey(words: Int32Array, at: number): number;
  /** Adds a record to the hash of a table (`sign` 1) or subtracts it (-1). */
  count(sum: StateHash, words: Int32Array, at: number, sign: 1 | -1): void;
};

/** The hashing of format version 1, whose records are counters with an ID and no TTL. */
export const UNKEYED_HASHING: Hashing = {
  ofKey: (words, at) => hashOfId(words[at + KEY_AT] ?? 0, words[at + KEY_AT + 1] ?? 0) | 0,
  count(sum, words, at, sign) {
    // The header and the expiry time change the hash only if they are corrupt.
    const idLow = (words[at + KEY_AT] ?? 0) ^ (words[at] ?? 0) ^ ID_RECORD_HEADER;
    const idHigh = (words[at + KEY_AT + 1] ?? 0) ^ (words[at + 1] ?? 0) ^ (words[at + 2] ?? 0);
    const low = words[at + KEY_AT + 2] ?? 0;
    const high = words[at + KEY_AT + 3] ?? 0;
    if (sign === 1) sum.add(idLow, idHigh, low, high);
    else sum.subtract(idLow, idHigh, low, high);
  },
};

/** The hashing of format version 2. Callers who do not know the seed cannot make keys collide. */
export class KeyedHashing implements Hashing {
  readonly #seed: Seed;

  constructor(seed: Seed) {
    this.#seed = seed;
  }

  ofKey(words: Int32Array, at: number): number {
    const length = nameLength(words, at);
    const bytes = length === 0 ? INT64_WORDS * WORD_BYTES : length;
    return halfSipHash(this.#seed, words, at + KEY_AT, bytes);
  }

  count(sum: StateHash, words: Int32Array, at: number, sign: 1 | -1): void {
    sum.countWords(words, at, recordEnd(words, at), sign);
  }
}

const FINAL_ROUNDS = 3;

/**
 * Returns the 32-bit HalfSipHash-1-3 (Aumasson and Bernstein) of `bytes` bytes, which are packed
 * little-endian into the words from `at` and padded with zeros.
 */
export function halfSipHash(seed: Seed, words: Int32Array, at: number, bytes: number): number {
  let v0 = seed.low;
  let v1 = seed.high;
  let v2 = seed.low ^ 0x6c796765;
  let v3 = seed.high ^ 0x74656462;
  const whole = bytes >>> 2;
  const last = (bytes << 24) | ((bytes & 3) === 0 ? 0 : (words[at + whole] ?? 0));
  // One loop runs the rounds of the whole words, of the last word and of the finalization.
  for (let round = 0; round <= whole + FINAL_ROUNDS; round++) {
    let word = 0;
    if (round < whole) word = words[at + round] ?? 0;
    else if (round === whole) word = last;
    else if (round === whole + 1) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}
