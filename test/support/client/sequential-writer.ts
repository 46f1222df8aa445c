import { setTimeout as pause } from 'node:timers/promises';
import { AtomicError, type AtomicClient } from '../../../client/index.ts';

const PACE_MS = 20;

/**
 * Stores 1, 2, 3 and so on in a counter that only it writes. The previous value that each write
 * returns reveals a write that was lost or applied twice.
 */
export class SequentialWriter {
  readonly id: bigint;
  /** The last value that the group acknowledged. */
  acknowledged = 0n;
  /** The violation or error that stopped the writer. */
  failure: unknown;
  readonly #client: AtomicClient;
  readonly #running: Promise<void>;
  #isStopped = false;

  /** With `exactlyOnce`, the client must hide every fault, so any error is a failure. */
  constructor(client: AtomicClient, { id, exactlyOnce }: { id: bigint; exactlyOnce: boolean }) {
    this.id = id;
    this.#client = client;
    this.#running = this.#run(exactlyOnce).catch((error: unknown) => {
      this.failure = error;
    });
  }

  /** Resolves when the write in progress has finished. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #run(exactlyOnce: boolean): Promise<void> {
    while (!this.#isStopped) {
      const next = this.acknowledged + 1n;
      const previous = exactlyOnce
        ? await this.#client.exchange(this.id, next)
        : await this.#compareExchange(next);
      if (previous !== this.acknowledged) {
        throw new Error(`counter ${this.id} was ${previous} before the write of ${next}`);
      }
      this.acknowledged = next;
      await pause(PACE_MS);
    }
  }

  /** Retries after an unknown outcome, and returns the value before the first attempt. */
  async #compareExchange(newValue: bigint): Promise<bigint> {
    const values = { expectedValue: newValue - 1n, newValue };
    for (let isRetry = false; ; isRetry = true) {
      try {
        const { oldValue } = await this.#client.compareExchange(this.id, values);
        return isRetry && oldValue === newValue ? values.expectedValue : oldValue;
      } catch (error) {
        if (!(error instanceof AtomicError) || error.outcome !== 'unknown') throw error;
      }
    }
  }
}
