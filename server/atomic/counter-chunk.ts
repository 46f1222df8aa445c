import { hashOfId } from './state-hash.ts';

/**
 * Slots of a chunk: few enough that copying or splitting one takes microseconds, and enough that ten
 * million counters are not too many objects for the garbage collector, which stops everything else.
 */
export const CHUNK_SLOTS = 2_048;
/** A chunk with more counters than this is split. */
const LOAD_MAX = 0.8;
const WORDS_PER_SLOT = 4;
const WORD_BITS = 32;
const CACHE_LINE_WORDS = 16;

/**
 * The counters whose hashes share their first `depth` bits, by open addressing. A slot is four
 * 32-bit words: the halves of the id and of the value, lower one first. Behind the slots follows a bit
 * for each, set where it holds a counter.
 */
export class CounterChunk {
  readonly depth: number;
  /** The map's version when the chunk was made; a snapshot of a later version must not see writes. */
  readonly version: number;
  readonly words: Int32Array;
  readonly slots: number;
  count: number;

  /** Empty and in new memory, unless given `words` that hold `count` counters. */
  constructor(shape: {
    readonly depth: number;
    readonly version: number;
    readonly slots?: number;
    readonly words?: Int32Array | undefined;
    readonly count?: number;
  }) {
    const { depth, version, words, count = 0, slots = CHUNK_SLOTS } = shape;
    this.depth = depth;
    this.version = version;
    this.slots = slots;
    this.words = words ?? new Int32Array(slots * WORDS_PER_SLOT + slots / WORD_BITS);
    this.count = count;
  }

  /** Whether one more counter would make searches long. */
  get full(): boolean {
    return this.count >= this.slots * LOAD_MAX;
  }

  /** Whether there is a counter in the slot. */
  holds(slot: number): boolean {
    const bits = this.words[this.slots * WORDS_PER_SLOT + (slot >>> 5)] ?? 0;
    // A shift takes the lower five bits of what it shifts by.
    return ((bits >>> slot) & 1) !== 0;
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
    const slot = hash & (slots - 1);
    const at = slot * WORDS_PER_SLOT;
    const bits = words[slots * WORDS_PER_SLOT + (slot >>> 5)] ?? 0;
    return bits ^ (words[at] ?? 0) ^ (words[at + CACHE_LINE_WORDS] ?? 0);
  }

  /** Puts an id that is not here into the free slot that `slotOf` found; its value is 0. */
  occupy(slot: number, idLow: number, idHigh: number): void {
    const at = slot * WORDS_PER_SLOT;
    const { words } = this;
    const bitsAt = this.slots * WORDS_PER_SLOT + (slot >>> 5);
    words[bitsAt] = (words[bitsAt] ?? 0) | (1 << slot);
    words[at] = idLow;
    words[at + 1] = idHigh;
    this.count++;
  }

  /** The same counters in memory of their own. */
  copy(version: number): CounterChunk {
    const { depth, slots, count } = this;
    return new CounterChunk({ depth, version, slots, count, words: this.words.slice() });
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
  sortedSlots(): Float64Array {
    const { slots } = this;
    const order = new Float64Array(this.count);
    let filled = 0;
    for (let slot = 0; slot < slots; slot++) {
      if (this.holds(slot)) order[filled++] = this.#hashAt(slot) * slots + slot;
    }
    order.sort();
    this.#orderEqualHashes(order);
    for (let at = 0; at < order.length; at++) order[at] = (order[at] ?? 0) % slots;
    return order;
  }

  #orderEqualHashes(order: Float64Array): void {
    const { slots } = this;
    for (let end = 1; end < order.length; end++) {
      const moving = order[end] ?? 0;
      let at = end;
      for (; at > 0; at--) {
        const before = order[at - 1] ?? 0;
        if (Math.floor(before / slots) !== Math.floor(moving / slots)) break;
        if (!this.#idIsBelow(moving % slots, before % slots)) break;
        order[at] = before;
      }
      order[at] = moving;
    }
  }

  #idIsBelow(slot: number, other: number): boolean {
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
