import type { AtomicClient } from '../../../client/atomic-client.ts';
import { AtomicError } from '../../../client/errors/atomic-error.ts';

/** Result of one attempt to increment a counter. */
export type CountStep =
  | { readonly type: 'counted'; readonly oldValue: bigint; readonly newValue: bigint }
  /** The counter had a different but permitted value, and counting continues from it. */
  | { readonly type: 'adopted'; readonly oldValue: bigint; readonly newValue: bigint }
  | { readonly type: 'failed'; readonly error: AtomicError };

/** The counter has a value that contradicts the earlier responses. */
export class CounterBroken extends Error {
  override readonly name = 'CounterBroken';
}

/**
 * Increments one counter by compare-exchange and detects lost writes, duplicate writes and writes
 * by other clients (the worker of braft atomic_client). The counter may be one ahead only after a
 * write with an unknown outcome.
 */
export class Counter {
  readonly id: string;
  readonly #client: AtomicClient;
  #value = 0n;
  #startValue: bigint | undefined;
  #successes = 0;
  #unknown = 0;
  #maybeAhead = false;

  constructor(client: AtomicClient, id: string) {
    this.#client = client;
    this.id = id;
  }

  get totals() {
    return {
      id: this.id,
      startValue: this.#startValue ?? 0n,
      value: this.#value,
      successes: this.#successes,
      unknown: this.#unknown,
    };
  }

  /** Attempts one increment. @throws CounterBroken if the counter has an unexpected value. */
  async step(): Promise<CountStep> {
    const expectedValue = this.#value;
    const newValue = expectedValue + 1n;
    try {
      const result = await this.#client.compareExchange(this.id, { expectedValue, newValue });
      const { exchanged, oldValue } = result;
      if (!exchanged) {
        this.#adopt(oldValue);
        return { type: 'adopted', oldValue, newValue: oldValue };
      }
      this.#startValue ??= expectedValue;
      this.#successes += 1;
      this.#value = newValue;
      this.#maybeAhead = false;
      return { type: 'counted', oldValue, newValue };
    } catch (error) {
      if (!(error instanceof AtomicError)) throw error;
      if (error.outcome === 'unknown') {
        this.#unknown += 1;
        this.#maybeAhead = true;
      }
      return { type: 'failed', error };
    }
  }

  #adopt(found: bigint): void {
    const ahead = this.#maybeAhead && found === this.#value + 1n;
    const first = this.#startValue === undefined && this.#value === 0n;
    if (!ahead && !first) {
      const why = this.#maybeAhead ? `${this.#value} or ${this.#value + 1n}` : `${this.#value}`;
      throw new CounterBroken(
        `counter ${this.id} holds ${found}, but must hold ${why}: an acknowledged write was ` +
          'lost or applied twice, or another client writes the same counter',
      );
    }
    this.#startValue ??= found;
    this.#value = found;
    this.#maybeAhead = false;
  }
}
