import { CHUNK_SLOTS, CounterChunk } from './counter-chunk.ts';
import { fromHalves, highHalf, lowHalf } from './int64.ts';
import { StateHash, hashOfId } from './state-hash.ts';

/**
 * Prefix length at which chunks grow instead of splitting. Only deliberately colliding IDs reach
 * it.
 */
const DEPTH_MAX = 20;
/** Target load factor of preallocated chunks, low enough that they do not split early. */
const INITIAL_LOAD = 0.6;
const COUNTER_HASH_SEED = 1;

/** A point-in-time view of the counters, unaffected by later writes. Release it after use. */
export type FrozenCounters = {
  readonly size: number;
  /** Sorted by hash prefix. */
  readonly chunks: readonly CounterChunk[];
  /** Lets the map write to these chunks again. Idempotent. */
  release(): void;
};

/**
 * The replicated counters: a map from int64 to int64 that allocates no object per counter.
 *
 * Uses extendible hashing over small chunks: the directory maps every `#depth`-bit hash prefix to a
 * chunk. A full chunk is split in two, so growth never causes a long pause. Snapshots share the
 * chunks, which are then copied on write. An ID stays present once stored, even with the value 0.
 */
export class CounterMap {
  #directory: CounterChunk[];
  #depth: number;
  #size = 0;
  #version = 1;
  readonly #frozen = new Set<number>();
  /** Version of the newest open snapshot. Older chunks are copied before a write. */
  #protectedVersion = 0;
  /**
   * The most recently split chunk, unless a snapshot reads it. The next split reuses its memory.
   */
  #spare: CounterChunk | undefined;

  /** Hash of all (ID, value) pairs. */
  readonly hash = new StateHash(COUNTER_HASH_SEED);

  /** Low and high half of the value from the last `find`; 0 if the ID was absent. */
  valueLow = 0;
  valueHigh = 0;
  #foundId = { low: 0, high: 0, hash: 0 };
  #foundChunk: CounterChunk;
  #foundSlot = 0;

  /** @param capacity - number of counters to preallocate memory for. This is not a limit. */
  constructor(capacity = 0) {
    const chunks = Math.ceil(capacity / (CHUNK_SLOTS * INITIAL_LOAD));
    this.#depth = Math.min(DEPTH_MAX, Math.max(0, Math.ceil(Math.log2(Math.max(1, chunks)))));
    this.#directory = Array.from(
      { length: 2 ** this.#depth },
      () => new CounterChunk({ depth: this.#depth, version: this.#version }),
    );
    this.#foundChunk = this.#chunkOf(0);
  }

  get size(): number {
    return this.#size;
  }

  /** Memory used by the chunks in bytes, for metrics. */
  get bytes(): number {
    let bytes = 0;
    for (const { words } of this.#chunks()) bytes += words.byteLength;
    return bytes;
  }

  /** Looks up an ID, sets `valueLow` and `valueHigh`, and returns whether the ID is present. */
  find(idLow: number, idHigh: number): boolean {
    // Keep the hash signed, because V8 allocates numbers from 2^31 up on the heap.
    const hash = hashOfId(idLow, idHigh) | 0;
    const chunk = this.#chunkOf(hash);
    const slot = chunk.slotOf(hash, idLow, idHigh);
    const found = this.#foundId;
    found.low = idLow;
    found.high = idHigh;
    found.hash = hash;
    this.#foundChunk = chunk;
    this.#foundSlot = slot;
    const present = chunk.holds(slot);
    this.valueLow = present ? (chunk.words[slot * 4 + 2] ?? 0) : 0;
    this.valueHigh = present ? (chunk.words[slot * 4 + 3] ?? 0) : 0;
    return present;
  }

  /**
   * Prefetches the slots of the first `count` hashes. Invalidates the result of the last `find`.
   */
  touch(hashes: Int32Array, count: number): void {
    let seen = 0;
    for (let at = 0; at < count; at++) {
      const hash = hashes[at] ?? 0;
      seen ^= this.#chunkOf(hash).touch(hash);
    }
    // Use the result, so that the compiler cannot eliminate the reads.
    this.valueLow = seen;
  }

  /** Stores a value for the ID of the last `find`. No other method may be called in between. */
  store(valueLow: number, valueHigh: number): void {
    const { low, high } = this.#foundId;
    const present = this.#foundChunk.holds(this.#foundSlot);
    if (!present && this.#foundChunk.full) this.#grow();
    if (this.#foundChunk.version < this.#protectedVersion) this.#copyChunk();
    const chunk = this.#foundChunk;
    const slot = this.#foundSlot;
    if (present) {
      this.hash.subtract(low, high, this.valueLow, this.valueHigh);
    } else {
      chunk.occupy(slot, low, high);
      this.#size++;
    }
    chunk.words[slot * 4 + 2] = valueLow;
    chunk.words[slot * 4 + 3] = valueHigh;
    this.hash.add(low, high, valueLow, valueHigh);
    this.valueLow = valueLow;
    this.valueHigh = valueHigh;
  }

  /** Returns the value of an ID, or undefined if it was never stored. */
  get(id: bigint): bigint | undefined {
    const present = this.find(lowHalf(id), highHalf(id));
    return present ? fromHalves(this.valueLow, this.valueHigh) : undefined;
  }

  set(id: bigint, value: bigint): void {
    this.find(lowHalf(id), highHalf(id));
    this.store(lowHalf(value), highHalf(value));
  }

  /** Returns a point-in-time view that a snapshot can read while writes continue. */
  freeze(): FrozenCounters {
    const version = ++this.#version;
    this.#frozen.add(version);
    this.#protectedVersion = version;
    return {
      size: this.#size,
      chunks: [...this.#chunks()],
      release: () => {
        this.#frozen.delete(version);
        this.#protectedVersion = Math.max(0, ...this.#frozen);
      },
    };
  }

  *#chunks(): Generator<CounterChunk> {
    let last: CounterChunk | undefined;
    for (const chunk of this.#directory) {
      if (chunk !== last) yield chunk;
      last = chunk;
    }
  }

  /** Returns the first `#depth` bits of a hash. Uses two shifts, because `>>> 32` shifts by 0. */
  #prefixOf(hash: number): number {
    return (hash >>> 1) >>> (31 - this.#depth);
  }

  #chunkOf(hash: number): CounterChunk {
    const chunk = this.#directory[this.#prefixOf(hash)];
    if (chunk === undefined)
      throw new Error(`the counter directory has no chunk for prefix ${this.#prefixOf(hash)}`);
    return chunk;
  }

  /** Splits the chunk of the last `find` until the id fits. */
  #grow(): void {
    const { low, high, hash } = this.#foundId;
    while (this.#foundChunk.full) {
      const chunk = this.#foundChunk;
      if (chunk.depth === DEPTH_MAX) {
        this.#replace(hash, [chunk.enlarged(this.#version)]);
      } else {
        if (chunk.depth === this.#depth) this.#doubleDirectory();
        this.#replace(hash, chunk.split(this.#version, this.#spare));
        this.#spare = chunk.version < this.#protectedVersion ? undefined : chunk;
      }
      this.#foundChunk = this.#chunkOf(hash);
    }
    this.#foundSlot = this.#foundChunk.slotOf(hash, low, high);
  }

  #copyChunk(): void {
    const copy = this.#foundChunk.copy(this.#version);
    this.#replace(this.#foundId.hash, [copy]);
    this.#foundChunk = copy;
  }

  #doubleDirectory(): void {
    this.#directory = this.#directory.flatMap((chunk) => [chunk, chunk]);
    this.#depth++;
  }

  /**
   * Replaces the chunk that holds `hash`, dividing its directory entries equally among `chunks`.
   */
  #replace(hash: number, chunks: readonly CounterChunk[]): void {
    const width = 2 ** (this.#depth - this.#chunkOf(hash).depth);
    const start = this.#prefixOf(hash) - (this.#prefixOf(hash) % width);
    const share = width / chunks.length;
    for (const [at, chunk] of chunks.entries()) {
      this.#directory.fill(chunk, start + at * share, start + (at + 1) * share);
    }
  }
}
