import { checkWaitMs, lockRequestOf, type LockRequest } from '../../common/counters/locks.ts';
import { messageOf } from '../../common/model/error.ts';
import type { Sender } from '../../common/session/sender.ts';
import { checkCallOptions, checkType, DIALECT, OPTION_NAMES } from '../api/arguments.ts';
import type { LockOptions } from '../api/call-types.ts';
import { checkNames } from '../api/option-names.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { errorOf } from '../errors/failure.ts';
import { warn } from '../errors/warning.ts';
import type { Reservation, ReservationTerms } from '../reservation.ts';
import type { Outage } from '../routing/outage.ts';
import { briefly } from '../waiting/briefly.ts';
import { LockWait, type Grant, type WaitDependencies } from './lock-wait.ts';
import { Lock, lockLost } from './lock.ts';
import { newToken } from './token.ts';

type Dependencies = WaitDependencies & {
  /** Sends the waits at the back of long queues, which would otherwise delay the client's other calls. */
  readonly crowd: Sender;
  readonly outage: Outage;
  readonly reservationOf: (terms: ReservationTerms) => Reservation;
  /** Ends a token's grant or rank. It never rejects. */
  readonly unlock: (token: string, sender: Sender) => Promise<unknown>;
};

export const DEFAULT_LOCK_TTL_MS = 30_000;

/** So many waits for one lock share the stream of the other calls. */
const SHORT_QUEUE = 64;
/** The group has room for no more. */
const WAITS_PER_LOCK_MAX = 4_096;

const CLOSED = 'the client was closed';

/** A client's waits for locks. */
export class Locks {
  readonly #deps: Dependencies;
  /** Each promise resolves when the caller has the lock, or the wait has left nothing behind. */
  readonly #waits = new Map<LockWait, Promise<unknown>>();
  /** The number of waits for each name. */
  readonly #counts = new Map<string, number>();
  #isClosed = false;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** See `AtomicClient.lock`. */
  async acquire(name: string, options: LockOptions): Promise<Lock> {
    const wait = this.#waitOf(name, options);
    const { renew = true, signal } = options;
    checkType('renew', renew, 'boolean');
    const { outage, timeoutMs } = this.#deps;
    const rejection = options.waitMs === 0 ? outage.rejectionOf(timeoutMs) : undefined;
    if (rejection !== undefined) return rejection;
    const cancel = (): void => {
      wait.stop('cancelled', 'the caller cancelled the wait for the lock');
    };
    signal?.addEventListener('abort', cancel);
    const granted = wait.run();
    const ended = granted
      .catch(() =>
        wait.needsUnlock ? this.#deps.unlock(wait.request.token, wait.sender) : undefined,
      )
      .finally(() => this.#waits.delete(wait));
    this.#waits.set(wait, ended);
    this.#count(name, 1);
    try {
      return this.#lockOf(wait.request, await granted, renew);
    } finally {
      this.#count(name, -1);
      signal?.removeEventListener('abort', cancel);
    }
  }

  /** Ends the waits and unlocks their tokens. Returns undefined if there are none. */
  close(): Promise<void> | undefined {
    this.#isClosed = true;
    if (this.#waits.size === 0) return undefined;
    for (const wait of this.#waits.keys()) wait.stop('closed', CLOSED);
    return briefly(Promise.all(this.#waits.values()));
  }

  /** @throws AtomicError if the call must fail at once. */
  #waitOf(name: string, options: LockOptions): LockWait {
    checkNames('options', options, OPTION_NAMES.lock);
    checkCallOptions(options);
    const { ttlMs = DEFAULT_LOCK_TTL_MS, waitMs = Infinity, permits, shared, signal } = options;
    if (waitMs !== Infinity) checkWaitMs(waitMs, DIALECT);
    const token = newToken(options.owner);
    const request = lockRequestOf({ name, token, ttlMs, permits, shared }, DIALECT);
    if (this.#isClosed) throw new AtomicError('closed', CLOSED);
    const rejection = this.#deps.route.check(signal);
    if (rejection !== undefined) throw errorOf(rejection);
    const count = this.#counts.get(name) ?? 0;
    // Shared callers, and as many as there are permits, may not have to wait.
    if (count >= WAITS_PER_LOCK_MAX + request.permits && waitMs > 0) {
      const cause = `${count} calls of this client wait for the lock ${JSON.stringify(name)}`;
      throw new AtomicError('busy', `${cause}; let fewer callers wait at a time`);
    }
    const sender = count < SHORT_QUEUE ? this.#deps.route.sender : this.#deps.crowd;
    return new LockWait(this.#deps, sender, request, waitMs);
  }

  #count(name: string, change: 1 | -1): void {
    const count = (this.#counts.get(name) ?? 0) + change;
    if (count === 0) this.#counts.delete(name);
    else this.#counts.set(name, count);
  }

  #lockOf({ name, token, ttlMs }: LockRequest, { fence, sentAt }: Grant, renew: boolean): Lock {
    let isReported = false;
    const reportLoss = (error: unknown): void => {
      if (!isReported) warn(`a lock was lost: ${messageOf(error)}`);
      isReported = true;
    };
    const reservation = this.#deps.reservationOf({
      applied: true,
      failedIndex: undefined,
      values: [],
      holds: [{ key: name, amount: 1n }],
      isLock: true,
      id: token,
      ttlMs,
      renew,
      sentAt,
      errorOf: (loss, text) => {
        const error = lockLost(name, loss, text);
        // A holder may mean to let its lock expire, and then never releases it.
        if (loss === 'ended' || (loss === 'expiring' && renew)) reportLoss(error);
        return error;
      },
    });
    return new Lock(name, fence, reservation, reportLoss);
  }
}
