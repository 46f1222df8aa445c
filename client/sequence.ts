import { INT64_MAX, type Key } from '../proto/counters/operation.ts';
import { AtomicError } from './errors/atomic-error.ts';

export type SequenceOptions = {
  /**
   * How many numbers one write reserves. With 1, numbers also increase across clients.
   * Default: 100.
   */
  readonly blockSize?: number | undefined;
};

/** The part of `AtomicClient` that a sequence uses. */
type Adder = {
  add(
    key: Key,
    delta: bigint,
    options: { readonly min: bigint },
  ): Promise<{ readonly value: bigint; readonly applied: boolean }>;
};

type Caller = {
  readonly resolve: (value: bigint) => void;
  readonly reject: (error: unknown) => void;
};

const DEFAULT_BLOCK_SIZE = 100;

/**
 * Returns unique positive numbers from a counter, which holds the highest reserved number. The
 * numbers of one `Sequence` increase in the order of the calls. They can have gaps: the rest of a
 * block is lost when the process exits, and so is a block whose reservation has an unknown outcome.
 */
export class Sequence {
  readonly #client: Adder;
  readonly #key: Key;
  readonly #blockSize: number;
  /** The last number returned. The numbers after it, up to `#blockEnd`, are reserved. */
  #last = 0n;
  #blockEnd = 0n;
  /** Calls that arrived during the current reservation. Empty while numbers are available. */
  readonly #waiting: Caller[] = [];
  #isReserving = false;

  /** @throws AtomicError `invalidArgument` if `blockSize` is not a positive integer. */
  constructor(client: Adder, key: Key, { blockSize = DEFAULT_BLOCK_SIZE }: SequenceOptions = {}) {
    if (!Number.isSafeInteger(blockSize) || blockSize < 1) {
      const given = typeof blockSize === 'number' ? blockSize : typeof blockSize;
      const message = `blockSize: expected a positive integer, got ${given}`;
      throw new AtomicError('invalidArgument', message);
    }
    this.#client = client;
    this.#key = key;
    this.#blockSize = blockSize;
  }

  /**
   * Returns the next number. Rejects with an `AtomicError` if the reservation fails, and with the
   * code `rejected` if the counter is below a number that this sequence has returned. It is safe to
   * call again after any error.
   */
  next(): Promise<bigint> {
    if (this.#last < this.#blockEnd) return Promise.resolve(++this.#last);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      if (!this.#isReserving) void this.#serveWaiting();
    });
  }

  async #serveWaiting(): Promise<void> {
    this.#isReserving = true;
    while (this.#waiting.length > 0) {
      const callers = this.#waiting.splice(0);
      try {
        // One write serves all callers, so that none waits for more than two reservations.
        await this.#reserve(BigInt(Math.max(this.#blockSize, callers.length)));
      } catch (error) {
        for (const caller of callers) caller.reject(error);
        continue;
      }
      const spare = Number(this.#blockEnd - this.#last) - callers.length;
      const served = callers.concat(this.#waiting.splice(0, spare));
      for (const caller of served) caller.resolve(++this.#last);
    }
    this.#isReserving = false;
  }

  async #reserve(count: bigint): Promise<void> {
    const lowestEnd = this.#last + count;
    if (lowestEnd > INT64_MAX) {
      const message = `sequence ${this.#key} has reached the end of int64; use another key`;
      throw new AtomicError('rejected', message);
    }
    const { value, applied } = await this.#client.add(this.#key, count, { min: lowestEnd });
    if (!applied) {
      throw new AtomicError(
        'rejected',
        `sequence ${this.#key} holds ${value}, but must hold at least ${this.#last}: it was ` +
          'deleted, lowered or restored; raise it above every number that is in use',
      );
    }
    this.#last = value - count;
    this.#blockEnd = value;
  }
}
