import { databaseOf, INT64_WORDS, KEY_AT, nameLength, WORD_BYTES } from './record.ts';

export const SEED_BYTES = 8;

/** The 64-bit key of the keyed hash, as two signed 32-bit halves. */
export type Seed = { readonly low: number; readonly high: number };

/** Places keys in a table. The order of the keys in a snapshot depends on it. */
export type Hashing = {
  /** Returns the signed 32-bit hash of a record's key. As unsigned, it is the key's position. */
  ofKey(words: Int32Array, at: number): number;
};

/** 2^32 divided by the golden ratio, whose multiples spread evenly. */
const DATABASE_DISTANCE = 0x9e3779b9;

/** Callers who do not know the seed cannot make keys collide. */
export class KeyedHashing implements Hashing {
  readonly #seed: Seed;

  constructor(seed: Seed) {
    this.#seed = seed;
  }

  ofKey(words: Int32Array, at: number): number {
    const length = nameLength(words, at);
    const bytes = length === 0 ? INT64_WORDS * WORD_BYTES : length;
    // WATCH identifies a key by its position, so that must differ between the databases.
    const offset = Math.imul(databaseOf(words, at), DATABASE_DISTANCE);
    return halfSipHash(this.#seed, words, at + KEY_AT, bytes) ^ offset;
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
