import { AtomicError } from '../errors/atomic-error.ts';
import { Reservation, type Loss } from '../reservation.ts';

/**
 * A lock ignores the settled amount, but a repeated settlement succeeds only with an equal one. An
 * unlock settles 0, so with this amount the holder learns that its lock was broken.
 */
const HOLDER_AMOUNT = 1n;

const LOSSES: Readonly<Record<Loss, string>> = {
  expiring: 'was not renewed in time, and is about to expire; use a longer TTL to outlast outages',
  ended: 'has expired or was unlocked, and may have another holder',
  closed: 'cannot be renewed or released, because the client was closed',
};

/** The outcome is `unknown`, because the holder's work has started and may not be safe to repeat. */
export function lockLost(name: string, loss: Loss, text = LOSSES[loss]): AtomicError {
  const message = `the lock ${JSON.stringify(name)} ${text}`;
  return new AtomicError('lockLost', message, { outcome: 'unknown' });
}

/**
 * A held lock, from `AtomicClient.lock`. Declare it with `await using`, or call `release()` in a
 * `finally` block. Its timers do not keep the process alive.
 */
export class Lock implements AsyncDisposable {
  readonly name: string;
  /** Identifies this holder, as `OWNER:UUID`. It is the ID in `AtomicClient.reservations`. */
  readonly token: string;
  /**
   * The fencing number, which is higher than that of every earlier holder. Send it with each write
   * to your storage, and let the storage reject a number below the highest that it has seen.
   */
  readonly fence: bigint;

  readonly #reservation: Reservation;
  readonly #reportLoss: (error: unknown) => void;
  #released: Promise<boolean> | undefined;

  /** Use `AtomicClient.lock`. */
  constructor(
    name: string,
    fence: bigint,
    reservation: Reservation,
    reportLoss: (error: unknown) => void,
  ) {
    this.name = name;
    this.token = reservation.id;
    this.fence = fence;
    this.#reservation = reservation;
    this.#reportLoss = reportLoss;
  }

  /**
   * Aborts before the lock can have expired: after 90 % of the TTL without a renewal. It also aborts
   * if a renewal finds the lock gone, and if the client is closed, but not after `release`. Its reason
   * is an `AtomicError` with the code `lockLost`.
   */
  get signal(): AbortSignal {
    return this.#reservation.signal;
  }

  /**
   * Releases the lock. It is idempotent and never rejects. After the client's timeout it returns, and
   * continues in the background until the group answers or the client is closed.
   *
   * @returns false if the signal had aborted, or the release found the lock gone.
   */
  release(): Promise<boolean> {
    return (this.#released ??= this.#release());
  }

  /** Calls `release`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  async #release(): Promise<boolean> {
    const isTrusted = !Reservation.isLost(this.#reservation);
    const applied = await this.#reservation.settle(HOLDER_AMOUNT).catch(() => true);
    if (isTrusted && applied) return true;
    this.#reportLoss(this.signal.reason ?? lockLost(this.name, 'ended'));
    return false;
  }
}

/** What `AtomicClient.withLock` runs. */
export type LockedWork<Value> = (lock: Lock) => Value | PromiseLike<Value>;

/** Runs `work` and releases the lock. See `AtomicClient.withLock`. */
export async function runLocked<Value>(lock: Lock, work: LockedWork<Value>): Promise<Value> {
  try {
    const value = await work(lock);
    if (await lock.release()) return value;
    lock.signal.throwIfAborted();
    throw lockLost(lock.name, 'ended');
  } catch (error) {
    if (isCancellation(error)) lock.signal.throwIfAborted();
    throw error;
  } finally {
    await lock.release();
  }
}

/** Node's APIs and our client reject with an error of their own, instead of the signal's reason. */
function isCancellation(error: unknown): boolean {
  if (error instanceof AtomicError) return error.code === 'cancelled';
  return (
    typeof error === 'object' && error !== null && 'name' in error && error.name === 'AbortError'
  );
}
