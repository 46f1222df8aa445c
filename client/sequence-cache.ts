import type { Key } from './api/call-types.ts';
import { Sequence, type Adder, type SequenceOptions } from './sequence.ts';

/** A sequence is evicted once one to two times this many others were looked up after it. */
const GENERATION_SIZE_MAX = 10_000;

/**
 * The sequences of one client, by their arguments. An evicted sequence keeps working for its holders,
 * and its successor starts above all of its blocks.
 */
export class SequenceCache {
  readonly #client: Adder;
  #recent = new Map<string, Sequence>();
  #older = new Map<string, Sequence>();

  constructor(client: Adder) {
    this.#client = client;
  }

  /** @throws AtomicError `invalidArgument` if an option is invalid. */
  get(key: Key, options: SequenceOptions): Sequence {
    // With the type, an invalid '100' does not find the sequence of 100.
    const name = `${typeof options.blockSize} ${String(options.blockSize)} ${key}`;
    const found = this.#recent.get(name);
    if (found !== undefined) return found;
    const sequence = this.#older.get(name) ?? new Sequence(this.#client, key, options);
    if (this.#recent.size >= GENERATION_SIZE_MAX) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(name, sequence);
    return sequence;
  }
}
