const GOLDEN = 0x9e3779b9;

/**
 * An incremental, order-independent 64-bit hash of a set of items: the sum of the items' hashes.
 */
export class StateHash {
  readonly #seed: number;
  /** Lower and upper half. */
  low = 0;
  high = 0;

  /** @param seed - distinguishes the hashes of different sets. */
  constructor(seed: number) {
    this.#seed = seed;
  }

  add(first: number, second: number, third: number, fourth: number): void {
    const seed = this.#seed;
    this.low = (this.low + rest(absorb(seed, first), second, third, fourth)) | 0;
    this.high = (this.high + rest(absorb(seed ^ GOLDEN, fourth), third, second, first)) | 0;
  }

  /** Removes an item that was added with the same words. */
  subtract(first: number, second: number, third: number, fourth: number): void {
    const seed = this.#seed;
    this.low = (this.low - rest(absorb(seed, first), second, third, fourth)) | 0;
    this.high = (this.high - rest(absorb(seed ^ GOLDEN, fourth), third, second, first)) | 0;
  }

  /** Adds (`sign` 1) or removes (-1) the item that consists of the words in [`from`, `to`). */
  countWords(words: Int32Array, from: number, to: number, sign: 1 | -1): void {
    let low = this.#seed;
    let high = this.#seed ^ GOLDEN;
    for (let at = from; at < to; at++) {
      const word = words[at] ?? 0;
      low = absorb(low, word);
      high = absorb(high, rotated(word, 16));
    }
    this.low = (this.low + Math.imul(sign, finish(low))) | 0;
    this.high = (this.high + Math.imul(sign, finish(high))) | 0;
  }

  /** As `countWords` for removing one item and adding another of `length` words. Their common start is hashed once. */
  // oxlint-disable-next-line max-params -- As for `copyBytes`.
  replaceWords(
    old: Int32Array,
    oldAt: number,
    words: Int32Array,
    at: number,
    length: number,
  ): void {
    let low = this.#seed;
    let high = this.#seed ^ GOLDEN;
    let oldLow = low;
    let oldHigh = high;
    let isCommon = true;
    for (let offset = 0; offset < length; offset++) {
      const word = words[at + offset] ?? 0;
      const oldWord = old[oldAt + offset] ?? 0;
      isCommon &&= word === oldWord;
      low = absorb(low, word);
      high = absorb(high, rotated(word, 16));
      oldLow = isCommon ? low : absorb(oldLow, oldWord);
      oldHigh = isCommon ? high : absorb(oldHigh, rotated(oldWord, 16));
    }
    this.low = (this.low + finish(low) - finish(oldLow)) | 0;
    this.high = (this.high + finish(high) - finish(oldHigh)) | 0;
  }

  /** Returns the hash as an unsigned 64-bit number. */
  value(): bigint {
    return (BigInt(this.high >>> 0) << 32n) | BigInt(this.low >>> 0);
  }
}

/** Completes the MurmurHash3 of four words, the first of which is already absorbed into `start`. */
function rest(start: number, second: number, third: number, fourth: number): number {
  return finish(absorb(absorb(absorb(start, second), third), fourth));
}

/** One mixing round of 32-bit MurmurHash3; `finish` is its finalizer. */
function absorb(hash: number, word: number): number {
  const scrambled = Math.imul(rotated(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);
  return (Math.imul(rotated(hash ^ scrambled, 13), 5) + 0xe6546b64) | 0;
}

function finish(hash: number): number {
  let mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

function rotated(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
