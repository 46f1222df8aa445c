import { hashOfId } from './state-hash.ts';

/**
 * Slots per chunk. Small enough that copying or splitting a chunk takes microseconds, and large
 * enough that ten million counters need few objects, which keeps garbage collection pauses short.
 */
export const CHUNK_SLOTS = 2_048;
/** Load factor at which a chunk is split. */
const LOAD_MAX = 0.8;
const WORDS_PER_SLOT = 4;
const CACHE_LINE_WORDS = 16;
/** Hash bits used for the first sorting pass, chosen to give about one counter per bucket. */
const BUCKET_BITS = 11;

/**
 * An open-addressing hash table of the counters whose hashes share their first `depth` bits. A slot
 * is four 32-bit words: the low and high halves of the ID, then of the value. A free slot is all
 * zero, so a lookup needs no separate occupancy array.
 */
export class CounterChunk {
  readonly depth: number;
  /**
   * The map's version when the chunk was created. The map copies a chunk before writing to it if a
   * snapshot with a later version is open.
   */
  readonly version: number;
  readonly words: Int32Array;
  readonly slots: number;
  count = 0;
  /** Slot of ID 0, which would otherwise look free; -1 if the ID is not in this chunk. */
  #slotOfZero = -1;

  /** Creates an empty chunk, in `words` if given. */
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

  /** True if the chunk has reached its maximum load factor. */
  get full(): boolean {
    return this.count >= this.slots * LOAD_MAX;
  }

  /** Returns true if the slot is occupied. */
  holds(slot: number): boolean {
    const at = slot * WORDS_PER_SLOT;
    return ((this.words[at] ?? 0) | (this.words[at + 1] ?? 0)) !== 0 || slot === this.#slotOfZero;
  }

  /** Returns the slot that holds the ID, or the free slot where it would be inserted. */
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

  /**
   * Prefetches the first slot for `hash` and the next cache line. The return value is meaningless.
   */
  touch(hash: number): number {
    const { words, slots } = this;
    const last = slots * WORDS_PER_SLOT - 1;
    const at = (hash & (slots - 1)) * WORDS_PER_SLOT;
    return (words[at] ?? 0) ^ (words[(at + CACHE_LINE_WORDS) & last] ?? 0);
  }

  /** Inserts a new ID with value 0 into the free slot returned by `slotOf`. */
  occupy(slot: number, idLow: number, idHigh: number): void {
    const at = slot * WORDS_PER_SLOT;
    const { words } = this;
    if ((idLow | idHigh) === 0) this.#slotOfZero = slot;
    words[at] = idLow;
    words[at + 1] = idHigh;
    this.count++;
  }

  /** Returns a copy that shares no memory with this chunk. */
  copy(version: number): CounterChunk {
    const { depth, slots } = this;
    const copy = new CounterChunk({ depth, version, slots, words: this.words.slice() });
    copy.count = this.count;
    copy.#slotOfZero = this.#slotOfZero;
    return copy;
  }

  /** Returns a copy with twice as many slots. */
  enlarged(version: number): CounterChunk {
    const large = new CounterChunk({ depth: this.depth, version, slots: this.slots * 2 });
    this.#distribute(large, large);
    return large;
  }

  /**
   * Splits the counters into two chunks by the next bit of their hash (0, then 1).
   *
   * @param spare - a chunk that is no longer read, whose memory is reused.
   */
  split(version: number, spare: CounterChunk | undefined): readonly [CounterChunk, CounterChunk] {
    const depth = this.depth + 1;
    const zero = new CounterChunk({ depth, version, words: spare?.words.fill(0) });
    const one = new CounterChunk({ depth, version });
    this.#distribute(zero, one);
    return [zero, one];
  }

  /**
   * Returns the occupied slots sorted by (hash, ID), an order that does not depend on the insertion
   * order. IDs compare as unsigned 64-bit numbers.
   */
  sortedSlots(): Int32Array {
    const order = this.#slotsByBucket();
    // Insertion sort is fast here, because only slots within one bucket are out of order.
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

  /** Sorts the occupied slots by the hash bits that follow the prefix (counting sort). */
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
  #distribute(zero: CounterChunk, one: CounterChunk): void {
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
