import type { ChunkObserver, KeyChunk } from './key-chunk.ts';

const LOG_WORDS_MIN = 16;
const NO_WORDS = new Int32Array(0);

/** The memory that views take besides their tables. */
export class ViewMemory {
  /** The undo logs, and the chunks that only a view still needs. */
  bytes = 0;
  #scratch = NO_WORDS;

  /** Returns words that the next call reuses. New ones for each chunk would be a table of garbage. */
  scratch(length: number): Int32Array {
    if (this.#scratch.length < length) this.#scratch = new Int32Array(2 * length);
    return this.#scratch.subarray(0, length);
  }
}

/** The content of a chunk at one point in time, kept as an undo log of the words overwritten since. */
export class ChunkView implements ChunkObserver {
  readonly #memory: ViewMemory;
  /** The table's chunk, while its changes matter. */
  #observed: KeyChunk | undefined;
  /** Has the totals of that point in time. Its arrays have the changes that the log undoes. */
  #base: KeyChunk;
  /** Pairs of an address (see `ChunkObserver`) and the word that was there. */
  #log = NO_WORDS;
  #logLength = 0;
  #bytes = 0;

  constructor(chunk: KeyChunk, memory: ViewMemory) {
    this.#memory = memory;
    this.#base = chunk.withArrays(chunk.slots, chunk.words);
    this.#observed = chunk;
    chunk.addObserver(this);
  }

  beforeOverwrite(address: number, word: number): void {
    if (address >= this.#base.usedWords) return;
    if (this.#logLength === this.#log.length) {
      if (2 * this.#log.byteLength > this.#base.allocatedBytes) {
        this.#replaceLogByCopy();
        return;
      }
      this.#growLog();
    }
    this.#log[this.#logLength++] = address;
    this.#log[this.#logLength++] = word;
  }

  onRetired(): void {
    this.#stopObserving();
    this.#setBytes(this.#log.byteLength + this.#base.allocatedBytes);
  }

  /** Returns the content. It is valid until the table changes or another view is read. */
  read(): KeyChunk {
    if (this.#logLength === 0) return this.#observed ?? this.#base;
    // The reader cannot verify them against the old content, so corruption would stay unnoticed.
    this.#observed?.forgetBlockExpiries();
    return this.#restoreInto(this.#memory.scratch(this.#chunkWords));
  }

  close(): void {
    this.#stopObserving();
    this.#setBytes(0);
  }

  get #chunkWords(): number {
    return this.#base.slots.length + this.#base.words.length;
  }

  #growLog(): void {
    const larger = new Int32Array(Math.max(LOG_WORDS_MIN, 2 * this.#log.length));
    larger.set(this.#log);
    this.#log = larger;
    this.#setBytes(larger.byteLength);
  }

  /** One frequently written key would otherwise grow the log without end. */
  #replaceLogByCopy(): void {
    this.#observed?.forgetBlockExpiries();
    this.#base = this.#restoreInto(new Int32Array(this.#chunkWords));
    this.#log = NO_WORDS;
    this.#logLength = 0;
    this.onRetired();
  }

  #restoreInto(target: Int32Array): KeyChunk {
    const slots = target.subarray(0, this.#base.slots.length);
    const words = target.subarray(slots.length);
    slots.set(this.#base.slots);
    words.set(this.#base.words);
    for (let at = this.#logLength - 2; at >= 0; at -= 2) {
      const address = this.#log[at] ?? 0;
      const word = this.#log[at + 1] ?? 0;
      if (address < 0) slots[~address] = word;
      else words[address] = word;
    }
    return this.#base.withArrays(slots, words);
  }

  #stopObserving(): void {
    this.#observed?.removeObserver(this);
    this.#observed = undefined;
  }

  #setBytes(bytes: number): void {
    this.#memory.bytes += bytes - this.#bytes;
    this.#bytes = bytes;
  }
}
