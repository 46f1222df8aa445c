import { INT64_MAX, type Key } from '../common/counters/operation.ts';
import { NO_OPTIONS } from './api/arguments.ts';
import type { CallOptions } from './api/call-types.ts';
import { BlockSize } from './block-size.ts';
import { AtomicError } from './errors/atomic-error.ts';
import { traced } from './tracing/spans.ts';
import { busyError, rejectionOf, Waiters } from './waiting/waiters.ts';

export type BlockAllocatorOptions = {
  /**
   * How many numbers one write reserves. With 1, numbers also increase across clients.
   * By default, blocks start at 100 and grow under load up to 65,536, and the next one is reserved in
   * advance. For a sequence, the size can be at most half of its rule's step.
   */
  readonly blockSize?: number | undefined;
};

/** The part of `AtomicClient` that an allocator uses. */
export type Adder = {
  /** How many callers may wait for a block. */
  readonly waitingMax: number;
  add(
    key: Key,
    delta: bigint,
    options: { readonly min: bigint },
  ): Promise<{ readonly value: bigint; readonly applied: boolean }>;
};

/** The reserved numbers above `last`, up to and including `end`. */
type Block = { last: bigint; readonly end: bigint };

const BLOCK_SIZE_MIN = 100;
const BLOCK_SIZE_MAX = 65_536;

/**
 * Reserves blocks of positive numbers from a counter, and returns the numbers from memory. The counter
 * holds the highest reserved number. The numbers of one allocator increase in the order of the calls.
 * They can have gaps: the rest of its blocks is lost when the process exits, and so is a block whose
 * reservation has an unknown outcome. To start at 1000, first call `create(key, 999n)`.
 *
 * **Numbers can repeat if the counter goes back**, for example after a restore. See `AtomicClient.blockAllocator`.
 */
export class BlockAllocator {
  readonly #client: Adder;
  readonly #key: Key;
  readonly #fixedSize: number | undefined;
  readonly #size = new BlockSize(BLOCK_SIZE_MIN);
  /** Falls if the rule of a sequence rejects a block, and then accepts a smaller one. */
  #sizeMax = BLOCK_SIZE_MAX;
  #block: Block = { last: 0n, end: 0n };
  #nextBlock: Block | undefined;
  /** The next block is reserved once this number is returned. */
  #refillAt: bigint | undefined;
  /** Empty while numbers are available. */
  readonly #waiting: Waiters<bigint>;
  #isReserving = false;

  /** @throws AtomicError `invalidArgument` if `blockSize` is not a positive integer. */
  constructor(client: Adder, key: Key, { blockSize }: BlockAllocatorOptions = {}) {
    if (blockSize !== undefined && (!Number.isSafeInteger(blockSize) || blockSize < 1)) {
      const given = typeof blockSize === 'number' ? blockSize : typeof blockSize;
      const message = `blockSize: expected a positive integer, got ${given}; give a number such as 100, or omit it`;
      throw new AtomicError('invalidArgument', message);
    }
    this.#client = client;
    this.#key = key;
    this.#fixedSize = blockSize;
    this.#waiting = new Waiters(`a block of ${key}`);
  }

  /**
   * Returns the next number. Rejects with an `AtomicError` if the reservation fails, and with the
   * code `rejected` if the counter is below a number that this allocator has reserved. It is safe to
   * call again after any error.
   *
   * @param options - end this call's wait for a block, without affecting other calls.
   */
  next(options: CallOptions = NO_OPTIONS): Promise<bigint> {
    const rejection = rejectionOf(options);
    if (rejection !== undefined) return Promise.reject(rejection);
    const number = this.#take();
    if (number !== undefined) {
      if (number === this.#refillAt) void this.#refill();
      return Promise.resolve(number);
    }
    return this.#wait(options);
  }

  #wait(options: CallOptions): Promise<bigint> {
    if (this.#waiting.size >= this.#client.waitingMax) {
      return Promise.reject(busyError(this.#waiting.size, `a block of ${this.#key}`));
    }
    const number = traced('next', () => this.#waiting.add(undefined, options));
    void this.#refill();
    return number;
  }

  #take(): bigint | undefined {
    if (this.#block.last === this.#block.end) {
      if (this.#nextBlock === undefined) return undefined;
      this.#block = this.#nextBlock;
      this.#nextBlock = undefined;
    }
    this.#size.used++;
    return ++this.#block.last;
  }

  async #refill(): Promise<void> {
    if (this.#isReserving) return;
    this.#isReserving = true;
    do {
      // One write serves all callers that wait, unless their number exceeds the largest block.
      const { size: callers, arrivals } = this.#waiting;
      try {
        this.#nextBlock = await this.#reserve(callers);
        this.#serveWaiting(this.#nextBlock, arrivals);
      } catch (error) {
        // The failure of a reservation in advance shows in the next one.
        this.#waiting.fail(error, arrivals);
      }
    } while (this.#waiting.size > 0);
    this.#isReserving = false;
  }

  #serveWaiting({ last, end }: Block, arrivals: number): void {
    // Numbers increase across clients only if each was reserved after its call began. The number of a
    // caller that has given up is therefore skipped.
    const isOrdered = this.#fixedSize === 1;
    let taken = last;
    for (const { rank, resolve } of this.#waiting) {
      if (isOrdered && rank >= arrivals) break;
      const number = this.#take();
      if (number === undefined) break;
      resolve(number);
      taken = number;
    }
    if (isOrdered) {
      this.#block = { last: end, end };
      this.#nextBlock = undefined;
    }
    if (this.#fixedSize === undefined) this.#refillAt = (taken + end) / 2n + 1n;
  }

  /** Reserves a block. A default one shrinks until the rule of a sequence, and its range, allow it. */
  async #reserve(callers: number): Promise<Block> {
    if (this.#fixedSize !== undefined) return this.#add(Math.max(this.#fixedSize, callers));
    let sizeMax = this.#sizeMax;
    const desired = Math.max(this.#size.next(sizeMax), Math.min(callers, sizeMax));
    for (let count = desired; ; count = Math.ceil(count / 2)) {
      try {
        const block = await this.#add(count);
        this.#sizeMax = sizeMax;
        return block;
      } catch (error) {
        const { reason } = error instanceof AtomicError && count > 1 ? error : {};
        if (reason === 'NOT_FOR_SEQUENCE') sizeMax = Math.ceil(count / 2);
        else if (reason !== 'RANGE_EXHAUSTED') throw error;
      }
    }
  }

  async #add(size: number): Promise<Block> {
    const count = BigInt(size);
    const { end } = this.#block;
    if (end + count > INT64_MAX) {
      const message = `the counter ${this.#key} has reached the end of int64; use another key`;
      throw new AtomicError('rejected', message);
    }
    const { value, applied } = await this.#client.add(this.#key, count, { min: end + count });
    if (applied) return { last: value - count, end: value };
    throw new AtomicError(
      'rejected',
      `the counter ${this.#key} holds ${value}, but must hold at least ${end}: it was ` +
        'deleted, lowered or restored; raise it above every number that is in use',
    );
  }
}
