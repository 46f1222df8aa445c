import { NO_OPTIONS } from '../api/arguments.ts';
import type { CallOptions, Int64 } from '../api/call-types.ts';
import { invalidArgument } from '../api/option-names.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { rejectionOf } from '../waiting/waiters.ts';
import type { Allowances } from './allowances.ts';
import type { Stock, Terms } from './stock.ts';

export type AllowanceOptions = {
  /** Inclusive upper bound of the counter, which also counts the slices that processes hold. */
  readonly max: Int64;
  /** Set as the key's TTL if it has none, which makes the quota a fixed window. In milliseconds. */
  readonly ttlMs?: number | undefined;
};

/**
 * The result of `AtomicClient.allowance`. Its timer does not keep the process alive. A process that
 * ends normally first returns its unused slices, which takes up to a minute in an outage.
 *
 * Slices grow with the load, until a slice lasts 0.2 to 1 second. A slice takes at most an eighth of
 * the remaining quota, unless the waiting calls need more. The counter includes the slices, so `max`
 * also holds against bounded adds and reservations on the same key. A client holds slices for 10,000
 * keys, and returns those of its oldest key to make room.
 *
 * In a fixed window, a slice is used for 90 % of the key's remaining TTL, by both the monotonic clock
 * and the wall clock. A paused virtual machine can stop both clocks, and then use a slice after its
 * window. A window must be much longer than a round trip, or `take` fails with `timeout`.
 *
 * In these cases, an unused slice stays charged until the window ends, or until you subtract it:
 *
 * - The process crashes, is ended by a signal or calls `process.exit`, without `close`.
 * - The process cannot reach the group for a minute, or while it closes.
 * - The request for the slice times out.
 * - With `exactlyOnce: false`, a failover happens while the slice is requested or returned.
 *
 * Further limits:
 *
 * - A rejected call sets no TTL. If you add `ttlMs` later, keys that are already full stay full until
 *   you `expire` or `delete` them.
 * - Deleting a key, shortening its TTL or lowering `max` does not recall slices. Processes use them for
 *   up to about 4 more seconds, or until an outage ends. Those calls do not count in the key's new value.
 * - Each slice is a reservation, so its key cannot be overwritten, and cannot be a sequence. Hundreds
 *   of busy keys also make the keyspace forget other settlements early.
 */
export class Allowance implements AsyncDisposable {
  readonly #allowances: Allowances;
  readonly #terms: Terms;
  #stock: Stock | undefined;
  #isClosed = false;

  /** Use `AtomicClient.allowance`. */
  constructor(allowances: Allowances, terms: Terms) {
    this.#allowances = allowances;
    this.#terms = terms;
  }

  /**
   * Takes an amount from the quota. Resolves to false, and takes nothing, if the group has too little
   * left. Other processes may then still hold slices, whose rest becomes available again.
   *
   * @param amount - a positive integer.
   * @param options - end this call's wait for a slice, without affecting other calls.
   * @throws AtomicError if this client has used up its slices and its request for another fails.
   * Nothing is taken then.
   */
  take(amount: Int64 = 1, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    const rejection = rejectionOf(options);
    if (rejection !== undefined) return Promise.reject(rejection);
    const count = typeof amount === 'bigint' ? Number(amount) : amount;
    if (!Number.isSafeInteger(count) || count < 1) return Promise.reject(amountError(amount));
    if (this.#stock?.isOpen !== true)
      this.#stock = this.#isClosed ? undefined : this.#allowances.stockOf(this.#terms);
    return (
      this.#stock?.take(count, options) ??
      Promise.reject(new AtomicError('closed', 'the allowance or its client was closed'))
    );
  }

  /**
   * Returns the unused rest to the counter, after the calls of `take` that wait. It waits at most a
   * second for that, and never rejects: if the group stays unreachable, the rest stays counted.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stock = undefined;
    await this.#allowances.giveBack(this.#terms);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function amountError(amount: Int64): AtomicError {
  const given = typeof amount === 'object' ? 'an object; use take(1, options)' : String(amount);
  return invalidArgument('amount', `expected a positive safe integer, got ${given}`);
}
