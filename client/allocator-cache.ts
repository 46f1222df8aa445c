import type { Key } from './api/call-types.ts';
import { BlockAllocator, type Adder, type BlockAllocatorOptions } from './block-allocator.ts';

/** An allocator is evicted once one to two times this many others were looked up after it. */
const GENERATION_SIZE_MAX = 10_000;

/**
 * The allocators of one client, by their arguments. An evicted allocator keeps working for its holders,
 * and its successor starts above all of its blocks.
 */
export class AllocatorCache {
  readonly #client: Adder;
  #recent = new Map<string, BlockAllocator>();
  #older = new Map<string, BlockAllocator>();

  constructor(client: Adder) {
    this.#client = client;
  }

  /** @throws AtomicError `invalidArgument` if an option is invalid. */
  get(key: Key, options: BlockAllocatorOptions): BlockAllocator {
    // With the type, an invalid '100' does not find the allocator of 100.
    const name = `${typeof options.blockSize} ${String(options.blockSize)} ${key}`;
    const found = this.#recent.get(name);
    if (found !== undefined) return found;
    const allocator = this.#older.get(name) ?? new BlockAllocator(this.#client, key, options);
    if (this.#recent.size >= GENERATION_SIZE_MAX) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(name, allocator);
    return allocator;
  }
}
