// The hash table that stores keys, reservations, settlements and request IDs. It consists of small
// tables, the chunks (key-chunk.ts). A key's position is its 32-bit hash as an unsigned number.
// Snapshots, lists and the removal of expired keys all go through the keys by position.
import { fail } from '../../../raft/index.ts';
import { TableDigest } from '../digest.ts';
import { ChunkView, ViewMemory } from './chunk-view.ts';
import type { Hashing } from './hashing.ts';
import { KeyChunk, NO_RECORD, logicalBytes } from './key-chunk.ts';
import {
  ID_RECORD_WORDS,
  NEVER,
  WORD_BYTES,
  compareKeys,
  expiryOf,
  isExpired,
  recordEnd,
} from './record.ts';

export const POSITIONS = 2 ** 32;

/**
 * A chunk with this many records or words is split instead of enlarged. Copying a chunk then takes
 * microseconds, and ten million keys need few enough objects to keep garbage collection short.
 */
const SPLIT_RECORDS = 1_400;
const SPLIT_WORDS = 65_536;
/** A few large records do not justify a split. */
const SPLIT_RECORDS_MIN = 16;
/** Prefix length at which chunks only grow. Only keys whose hashes collide reach it. */
const DEPTH_MAX = 20;

/** The hash positions from `from` up to but excluding `to`, both from 0 to 2^32. */
export type PositionRange = { readonly from: number; readonly to: number };

/** The part of `KeyTable` that operations use. */
export type RecordTable = Pick<
  KeyTable,
  'size' | 'sizeOf' | 'logicalBytes' | 'found' | 'position' | 'find' | 'put' | 'remove'
>;

/** A point-in-time view of a table, unaffected by later writes. Release it after use. */
export type FrozenTable = {
  /** Yields each chunk once, by position. A chunk is valid only in its turn; see `ChunkView.read`. */
  readonly chunks: Iterable<KeyChunk>;
  /** Drops the unread chunks. Idempotent. */
  release(): void;
};

/**
 * A set of records (see record.ts) with unique keys, stored outside the JavaScript heap.
 *
 * Uses extendible hashing: the directory maps every `#depth`-bit hash prefix to a small chunk, so
 * no operation touches more than a chunk or two. Snapshots read the same chunks, through undo logs.
 * The table does not know the time: an expired record stays until `sweep` removes it.
 */
export class KeyTable {
  readonly digest: TableDigest;
  /** The size of the largest record since the table was last empty, or loaded on this member. */
  recordWordsMax = 0;
  /** Learns of each record that is added (`sign` 1) or removed (-1). A replacement is both. */
  onChange: ((words: Int32Array, at: number, sign: 1 | -1) => void) | undefined;
  readonly #hashing: Hashing;
  #directory: KeyChunk[];
  #depth: number;
  #allocatedBytes = 0;
  /** No record expires before this time. */
  #earliestExpiry = Infinity;
  // The result of the last `find`.
  #hash = 0;
  #chunk: KeyChunk;
  #slot = 0;

  /** Preallocates memory for `capacity` records of `recordWords` words each. This is not a limit. */
  constructor(hashing: Hashing, capacity = 0, recordWords = ID_RECORD_WORDS) {
    this.#hashing = hashing;
    this.digest = new TableDigest(hashing);
    const chunks = Math.max(1, capacity / SPLIT_RECORDS);
    this.#depth = Math.min(DEPTH_MAX, Math.ceil(Math.log2(chunks)));
    const records = Math.ceil(capacity / 2 ** this.#depth);
    this.#directory = Array.from({ length: 2 ** this.#depth }, () =>
      KeyChunk.withRoom(this.#depth, records, records * recordWords),
    );
    for (const chunk of this.#directory) this.#allocatedBytes += chunk.allocatedBytes;
    this.#chunk = this.#chunkOf(0);
  }

  get size(): number {
    return this.digest.size;
  }

  sizeOf(database: number): number {
    return this.digest.sizes[database] ?? 0;
  }

  /** Number of records that have an expiry time. */
  get expiring(): number {
    return this.digest.expiring;
  }

  /** Size of the records themselves, as in a snapshot. */
  get recordBytes(): number {
    return this.digest.words * WORD_BYTES;
  }

  /** An upper estimate of `allocatedBytes` that is equal on all members. */
  get logicalBytes(): number {
    return logicalBytes(this.digest.size, this.digest.words);
  }

  /** Memory of the current chunks on this member. */
  get allocatedBytes(): number {
    return this.#allocatedBytes;
  }

  /** The array that holds the record of the last `find`. Any change invalidates it. */
  get found(): Int32Array {
    return this.#chunk.words;
  }

  /** The hash position of the key of the last `find`. */
  get position(): number {
    return this.#hash >>> 0;
  }

  /** Looks up the key of a record. Returns its offset in `found`, or `NO_RECORD`. */
  find(words: Int32Array, at = 0): number {
    // Consecutive operations often have the same key, which is faster to compare than to hash.
    const last = this.#slot < this.#chunk.slotCount ? this.#chunk.recordAt(this.#slot) : NO_RECORD;
    if (last !== NO_RECORD && compareKeys(this.found, last, words, at) === 0) {
      this.#hash = this.#chunk.hashAt(this.#slot);
      return last;
    }
    // The hash stays signed, because V8 allocates numbers from 2^31 up on the heap.
    const hash = this.#hashing.ofKey(words, at);
    const chunk = this.#chunkOf(hash);
    this.#hash = hash;
    this.#chunk = chunk;
    this.#slot = chunk.slotOf(hash, words, at);
    return chunk.recordAt(this.#slot);
  }

  /** Stores a record with the key of the last `find`, which must follow the last change. */
  put(words: Int32Array, at = 0): void {
    const length = recordEnd(words, at) - at;
    const old = this.#chunk.recordAt(this.#slot);
    if (old !== NO_RECORD && compareKeys(this.found, old, words, at) !== 0) {
      fail(
        `cannot put a record into slot ${this.#slot} at position ${this.position}: it holds another key`,
      );
    }
    this.onChange?.(words, at, 1);
    if (old !== NO_RECORD && recordEnd(this.found, old) - old === length) {
      this.onChange?.(this.found, old, -1);
      this.digest.replace(this.found, old, words, at);
      this.#chunk.write(this.#slot, words, at);
    } else {
      this.remove();
      this.recordWordsMax = Math.max(this.recordWordsMax, length);
      while (!this.#chunk.fits(length)) this.#grow(length);
      this.#chunk.insert(this.#hash, words, at);
      this.digest.countIndexed(this.#hash, 1);
      this.digest.count(words, at, 1);
    }
    this.#earliestExpiry = Math.min(this.#earliestExpiry, this.#chunk.earliestExpiry);
  }

  /** Stores a record, replacing any record with the same key. */
  set(words: Int32Array, at = 0): void {
    this.find(words, at);
    this.put(words, at);
  }

  /** Removes the record of the last `find`, if there is one. */
  remove(): void {
    if (this.#chunk.recordAt(this.#slot) === NO_RECORD) return;
    this.#removeSlot(this.#slot);
    this.#shrink();
  }

  /** Removes the records in `range` that are expired at `timeMs`, and returns their number. */
  sweep(range: PositionRange, timeMs: number): number {
    const before = this.digest.size;
    for (let position = range.from; position < range.to && this.digest.expiring > 0;) {
      this.#hash = position | 0;
      this.#chunk = this.#chunkOf(this.#hash);
      if (this.#chunk.earliestExpiry <= timeMs) this.#sweepChunk(range, timeMs);
      position = endOf(this.#chunk, position);
    }
    return before - this.digest.size;
  }

  /**
   * Generates copies of the records that are expired at `timeMs`, by position and then by key. The
   * table must not change meanwhile.
   */
  *expired(timeMs: number): Generator<Int32Array> {
    for (const chunk of this.#chunksExpiringBy(timeMs)) {
      const { words } = chunk;
      const order = (first: number, second: number): number =>
        (chunk.hashAt(first) >>> 0) - (chunk.hashAt(second) >>> 0) ||
        compareKeys(words, chunk.recordAt(first), words, chunk.recordAt(second));
      for (const slot of [...chunk.expiredSlots(timeMs)].sort(order)) {
        const at = chunk.recordAt(slot);
        yield words.slice(at, recordEnd(words, at));
      }
    }
  }

  /** Whether a record is expired at `timeMs`. */
  hasExpired(timeMs: number): boolean {
    if (timeMs < this.#earliestExpiry) return false;
    for (const chunk of this.#chunksExpiringBy(timeMs)) {
      if (chunk.expiredSlots(timeMs).next().done !== true) return true;
    }
    return false;
  }

  /** Generates the chunks in order, starting with the one that holds the position `from`. */
  *chunks(from = 0): Generator<KeyChunk> {
    for (let position = from; position < POSITIONS;) {
      const chunk = this.#chunkOf(position | 0);
      yield chunk;
      position = endOf(chunk, position);
    }
  }

  /** Returns a point-in-time view that a snapshot can read while writes continue. */
  freeze(memory = new ViewMemory()): FrozenTable {
    const views = Array.from(this.chunks(), (chunk) => new ChunkView(chunk, memory)).reverse();
    return {
      chunks: takeAll(views),
      release: () => {
        for (const view of views.splice(0)) view.close();
      },
    };
  }

  /** Frees the records of a table that is about to be replaced. Its digest still describes them. */
  discardRecords(): void {
    this.#chunk = KeyChunk.withRoom(0, 0, 0);
    this.#directory = [this.#chunk];
    this.#depth = 0;
  }

  /** Generates the chunks that may have an expired record, and then updates `#earliestExpiry`. */
  *#chunksExpiringBy(timeMs: number): Generator<KeyChunk> {
    if (timeMs < this.#earliestExpiry) return;
    let earliest = Infinity;
    let previous: KeyChunk | undefined;
    for (const chunk of this.#directory) {
      if (chunk === previous) continue;
      previous = chunk;
      if (chunk.earliestExpiry <= timeMs) yield chunk;
      earliest = Math.min(earliest, chunk.earliestExpiry);
    }
    this.#earliestExpiry = earliest;
  }

  #removeSlot(slot: number): void {
    this.onChange?.(this.found, this.#chunk.recordAt(slot), -1);
    this.digest.count(this.found, this.#chunk.recordAt(slot), -1);
    this.digest.countIndexed(this.#chunk.hashAt(slot), -1);
    this.#chunk.remove(slot);
    if (this.digest.size === 0) this.recordWordsMax = 0;
  }

  #sweepChunk({ from, to }: PositionRange, timeMs: number): void {
    let earliest = Infinity;
    for (let slot = 0; slot < this.#chunk.slotCount;) {
      const at = this.#chunk.recordAt(slot);
      const expiresAt = at === NO_RECORD ? NEVER : expiryOf(this.found, at);
      const position = this.#chunk.hashAt(slot) >>> 0;
      if (isExpired(expiresAt, timeMs) && position >= from && position < to) {
        // Another record may move into the slot, so examine it again.
        this.#removeSlot(slot);
        continue;
      }
      if (expiresAt !== NEVER) earliest = Math.min(earliest, expiresAt);
      slot++;
    }
    this.#chunk.earliestExpiry = earliest;
    this.#shrink();
  }

  /** Returns the first `#depth` bits of a hash. Uses two shifts, because `>>> 32` shifts by 0. */
  #prefixOf(hash: number): number {
    return (hash >>> 1) >>> (31 - this.#depth);
  }

  #chunkOf(hash: number): KeyChunk {
    const chunk = this.#directory[this.#prefixOf(hash)];
    if (chunk === undefined) fail(`the directory of depth ${this.#depth} lacks the hash ${hash}`);
    return chunk;
  }

  #grow(words: number): void {
    const chunk = this.#chunk;
    const isLarge =
      chunk.count >= SPLIT_RECORDS ||
      (chunk.liveWords >= SPLIT_WORDS && chunk.count >= SPLIT_RECORDS_MIN);
    if (!isLarge || chunk.depth === DEPTH_MAX) {
      this.#replace([chunk.rebuilt(words)]);
      return;
    }
    if (chunk.depth === this.#depth) {
      this.#directory = this.#directory.flatMap((each) => [each, each]);
      this.#depth++;
    }
    this.#replace(chunk.split());
  }

  #shrink(): void {
    if (this.#chunk.isSparse) this.#replace([this.#chunk.rebuilt(0)]);
  }

  /** Replaces the current chunk, dividing its directory entries equally among `chunks`. */
  #replace(chunks: readonly KeyChunk[]): void {
    const width = 2 ** (this.#depth - this.#chunk.depth);
    const prefix = this.#prefixOf(this.#hash);
    const start = prefix - (prefix % width);
    const share = width / chunks.length;
    if (share < 1) fail(`cannot divide ${width} directory entries among ${chunks.length} chunks`);
    this.#chunk.retire();
    this.#allocatedBytes -= this.#chunk.allocatedBytes;
    for (const [at, chunk] of chunks.entries()) {
      this.#directory.fill(chunk, start + at * share, start + (at + 1) * share);
      this.#allocatedBytes += chunk.allocatedBytes;
    }
    this.#chunk = this.#chunkOf(this.#hash);
  }
}

/** Reads and closes the views, starting with the last. */
function* takeAll(views: ChunkView[]): Generator<KeyChunk> {
  for (let view = views.pop(); view !== undefined; view = views.pop()) {
    const chunk = view.read();
    view.close();
    yield chunk;
  }
}

/** Returns the first position after the chunk that holds `position`. */
export function endOf(chunk: KeyChunk, position: number): number {
  const width = POSITIONS / 2 ** chunk.depth;
  return position - (position % width) + width;
}
