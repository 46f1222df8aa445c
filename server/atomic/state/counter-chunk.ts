import { hashOfId } from './state-hash.ts';

/**
 * Slots of a chunk: few enough that copying or splitting one takes microseconds, and enough that ten
 * million counters are not too many objects for the garbage collector, which stops everything else.
 */
export const CHUNK_SLOTS = 2_048;
/** A chunk with more counters than this is split. */
const LOAD_MAX = 0.8;
const WORDS_PER_SLOT = 4;
const CACHE_LINE_WORDS = 16;
/** Bits of a hash by which counters are sorted first: about one counter for each of their values. */
const BUCKET_BITS = 11;

/**
 * The counters whose hashes share their first `depth` bits, by open addressing. A slot is four
 * 32-bit words: the halves of the id and of the value, lower one first. A free slot is all zero, so that
 * a search reads one place in memory.
 */
export class CounterChunk {
  readonly depth: number;
  /** The map's version when the chunk was made; a snapshot of a later version must not see writes. */
  readonly version: number;
  readonly words: Int32Array;
  readonly slots: number;
  count = 0;
  /** Where the id 0 is, whose slot may look free; -1: not in this chunk. */
  #slotOfZero = -1;

  /** Empty; in new memory unless given `words`. */
  constructor(shape: {
    readonly depth: number;
    readonly version: number;
    readonly slots?: number;
    readonly words?: Int32Array | undefined;
  }) {
    const { depth, version, words, slots = CHUNK_SLOTS } = shape;
    this.depth = depth;
    this.version = version;
    this.slots = slots;
    this.words = words ?? new Int32Array(slots * WORDS_PER_SLOT);
  }

  /** Whether one more counter would make searches long. */
  get full(): boolean {
    return this.count >= this.slots * LOAD_MAX;
  }

  /** Whether there is a counter in the slot. */
  holds(slot: number): boolean {
    const at = slot * WORDS_PER_SLOT;
    return ((this.words[at] ?? 0) | (this.words[at + 1] ?? 0)) !== 0 || slot === this.#slotOfZero;
  }

  /** The slot that holds the id, or the free one where it belongs. */
  slotOf(hash: number, idLow: number, idHigh: number): number {
    const { words } = this;
    const mask = this.slots - 1;
    let slot = hash & mask;
    while (this.holds(slot)) {
      const at = slot * WORDS_PER_SLOT;
      if (words[at] === idLow && words[at + 1] === idHigh) return slot;
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  /** Reads where a search for the hash begins, and a cache line further; the result means nothing. */
  touch(hash: number): number {
    const { words, slots } = this;
    const last = slots * WORDS_PER_SLOT - 1;
    const at = (hash & (slots - 1)) * WORDS_PER_SLOT;
    return (words[at] ?? 0) ^ (words[(at + CACHE_LINE_WORDS) & last] ?? 0);
  }

  /** Puts an id that is not here into the free slot that `slotOf` found; its value is 0. */
  occupy(slot: number, idLow: number, idHigh: number): void {
    const at = slot * WORDS_PER_SLOT;
    const { words } = this;
    if ((idLow | idHigh) === 0) this.#slotOfZero = slot;
    words[at] = idLow;
    words[at + 1] = idHigh;
    this.count++;
  }

  /** The same counters in memory of their own. */
  copy(version: number): CounterChunk {
    const { depth, slots } = this;
    const copy = new CounterChunk({ depth, version, slots, words: this.words.slice() });
    copy.count = this.count;
    copy.#slotOfZero = this.#slotOfZero;
    return copy;
  }

  /** The same counters in twice the slots. */
  enlarged(version: number): CounterChunk {
    const large = new CounterChunk({ depth: this.depth, version, slots: this.slots * 2 });
    this.#shareOut(large, large);
    return large;
  }

  /**
   * The counters whose hash goes on with a 0, and those whose hash goes on with a 1.
   *
   * @param spare - a chunk that nobody reads any more; its memory is used again.
   */
  split(version: number, spare: CounterChunk | undefined): readonly [CounterChunk, CounterChunk] {
    const depth = this.depth + 1;
    const zero = new CounterChunk({ depth, version, words: spare?.words.fill(0) });
    const one = new CounterChunk({ depth, version });
    this.#shareOut(zero, one);
    return [zero, one];
  }

  /**
   * The occupied slots in the order of (hash, id): the same for the same counters, whatever
   * happened before. Ids order as unsigned halves, upper one first.
   */
  sortedSlots(): Int32Array {
    const order = this.#slotsByBucket();
    // By insertion, for only those of one bucket are out of order.
    for (let end = 1; end < order.length; end++) {
      const moving = order[end] ?? 0;
      let at = end;
      for (; at > 0 && this.#isBefore(moving, order[at - 1] ?? 0); at--) {
        order[at] = order[at - 1] ?? 0;
      }
      order[at] = moving;
    }
    return order;
  }

  /** A counting sort by the bits that follow the prefix. */
  #slotsByBucket(): Int32Array {
    const ends = new Int32Array(2 ** BUCKET_BITS);
    for (let slot = 0; slot < this.slots; slot++) {
      if (!this.holds(slot)) continue;
      const bucket = this.#bucketAt(slot);
      ends[bucket] = (ends[bucket] ?? 0) + 1;
    }
    for (let at = 1; at < ends.length; at++) ends[at] = (ends[at] ?? 0) + (ends[at - 1] ?? 0);
    const order = new Int32Array(this.count);
    for (let slot = this.slots - 1; slot >= 0; slot--) {
      if (!this.holds(slot)) continue;
      const bucket = this.#bucketAt(slot);
      const at = (ends[bucket] ?? 0) - 1;
      ends[bucket] = at;
      order[at] = slot;
    }
    return order;
  }

  #bucketAt(slot: number): number {
    return (this.#hashAt(slot) << this.depth) >>> (32 - BUCKET_BITS);
  }

  #isBefore(slot: number, other: number): boolean {
    const hash = this.#hashAt(slot);
    const otherHash = this.#hashAt(other);
    if (hash !== otherHash) return hash < otherHash;
    const { words } = this;
    const high = (words[slot * WORDS_PER_SLOT + 1] ?? 0) >>> 0;
    const otherHigh = (words[other * WORDS_PER_SLOT + 1] ?? 0) >>> 0;
    if (high !== otherHigh) return high < otherHigh;
    return (words[slot * WORDS_PER_SLOT] ?? 0) >>> 0 < (words[other * WORDS_PER_SLOT] ?? 0) >>> 0;
  }

  #hashAt(slot: number): number {
    const at = slot * WORDS_PER_SLOT;
    return hashOfId(this.words[at] ?? 0, this.words[at + 1] ?? 0);
  }

  /** Copies each counter to one of two chunks, by the bit of its hash that follows the prefix. */
  #shareOut(zero: CounterChunk, one: CounterChunk): void {
    const { words, slots } = this;
    const bit = 31 - this.depth;
    for (let slot = 0; slot < slots; slot++) {
      if (!this.holds(slot)) continue;
      const at = slot * WORDS_PER_SLOT;
      const low = words[at] ?? 0;
      const high = words[at + 1] ?? 0;
      const hash = hashOfId(low, high) | 0;
      const target = ((hash >>> bit) & 1) === 0 ? zero : one;
      const place = target.slotOf(hash, low, high);
      target.occupy(place, low, high);
      target.words[place * WORDS_PER_SLOT + 2] = words[at + 2] ?? 0;
      target.words[place * WORDS_PER_SLOT + 3] = words[at + 3] ?? 0;
    }
  }
}
