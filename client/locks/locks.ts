import { LinkedList } from '../../common/scheduling/linked-list.ts';
import { checkWaitMs, lockRequestOf, type LockRequest } from '../../common/counters/locks.ts';
import { messageOf } from '../../common/model/error.ts';
import { checkCallOptions, checkType, DIALECT, OPTION_NAMES } from '../api/arguments.ts';
import type { LockOptions } from '../api/call-types.ts';
import { checkNames } from '../api/option-names.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { errorOf } from '../errors/failure.ts';
import { warn } from '../errors/warning.ts';
import type { Reservation, ReservationTerms } from '../reservation.ts';
import type { Outage } from '../routing/outage.ts';
import { briefly } from '../waiting/briefly.ts';
import { LockQueue } from './lock-queue.ts';
import { LockWait, type Grant, type WaitDependencies } from './lock-wait.ts';
import { Lock, lockLost } from './lock.ts';
import { newToken } from './token.ts';

type Dependencies = WaitDependencies & {
  readonly outage: Outage;
  readonly reservationOf: (terms: ReservationTerms) => Reservation;
  /** Ends a token's grant or rank. After one timeout it returns, and continues in the background. It never rejects. */
  readonly unlock: (request: LockRequest) => Promise<unknown>;
};

export const DEFAULT_LOCK_TTL_MS = 30_000;

const WAITS_PER_LOCK_MAX = 4_096;

const CLOSED = 'the client was closed';

/** A client's waits for locks. */
export class Locks {
  readonly #deps: Dependencies;
  /** Each promise resolves when the caller has the lock, or the wait has left nothing behind. */
  readonly #waits = new LinkedList<{ readonly wait: LockWait; readonly ended: Promise<unknown> }>();
  readonly #queues = new Map<string, LockQueue>();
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
    const queue = this.#queues.getOrInsertComputed(name, () => new LockQueue());
    const granted = queue.run(wait);
    const ended: Promise<unknown> = granted
      .catch(async () => {
        if (await wait.needsUnlock()) await this.#deps.unlock(wait.request);
      })
      .finally(() => this.#waits.remove(link));
    const link = this.#waits.add({ wait, ended });
    try {
      return this.#lockOf(wait.request, await granted, renew);
    } finally {
      if (this.#queues.get(name)?.size === 0) this.#queues.delete(name);
      signal?.removeEventListener('abort', cancel);
    }
  }

  /** Ends the waits and unlocks their tokens. Returns undefined if there are none. */
  close(): Promise<void> | undefined {
    this.#isClosed = true;
    const waits = this.#waits.items();
    if (waits.length === 0) return undefined;
    for (const { wait } of waits) wait.stop('closed', CLOSED);
    return briefly(Promise.all(waits.map(({ ended }) => ended)));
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
    const count = this.#queues.get(name)?.size ?? 0;
    // Shared callers, and as many as there are permits, may not have to wait.
    if (count >= WAITS_PER_LOCK_MAX + request.permits && waitMs > 0) {
      const cause = `${count} calls of this client wait for the lock ${JSON.stringify(name)}`;
      throw new AtomicError('busy', `${cause}; let fewer callers wait at a time`);
    }
    return new LockWait(this.#deps, request, waitMs);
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
