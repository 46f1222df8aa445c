import type { Link, LinkedList } from '../common/scheduling/linked-list.ts';
import { extendOperations, type ReserveResult } from '../common/counters/reservations.ts';
import { messageOf } from '../common/model/error.ts';
import { TIMER_MS_MAX } from '../common/scheduling/timer-limit.ts';
import { DIALECT, NO_OPTIONS, UPKEEP } from './api/arguments.ts';
import type { CallOptions } from './api/call-types.ts';
import type { ElapsedClock } from './elapsed-clock.ts';
import { AtomicError } from './errors/atomic-error.ts';
import type { Amounts } from './settlements/amounts.ts';
import { Bill, type BillDependencies, type BillTerms } from './settlements/bill.ts';
import { untraced } from './tracing/spans.ts';

type Clock = Pick<ElapsedClock, 'now' | 'jumpMsSince'>;

type Dependencies = BillDependencies & {
  readonly extend: (id: string, ttlMs: number, options?: CallOptions) => Promise<boolean>;
  /** The client calls these functions when it is closed. */
  readonly onClose: LinkedList<() => void>;
  readonly clock: Clock;
};

/** Why a signal aborts. */
export type Loss = 'expiring' | 'ended' | 'closed';

export type ReservationTerms = ReserveResult &
  BillTerms & {
    readonly ttlMs: number;
    readonly renew: boolean;
    /** The clock's time before the first attempt. The TTL cannot have started earlier. */
    readonly sentAt: number;
    /** Returns the signal's reason, in place of `reservationLost`. `text` replaces that of the loss. */
    readonly errorOf?: (loss: Loss, text?: string) => AtomicError;
  };

const LOSSES: Readonly<Record<Loss, string>> = {
  expiring: 'is about to expire; stop the work, and use a longer ttlMs or renew',
  ended: 'has expired or was settled; stop the work',
  closed: 'cannot be settled or extended, because the client was closed',
};

const DENIED = 'was denied; check `applied` first';

/** The rest of a TTL is the margin for a late timer and for a leader whose clock runs fast. */
const TRUSTED_SHARE = 0.9;
/** The leader rounds group time down to this unit. */
const STAMP_MS = 1;
/** A jump of the wall clock is the cause of an expiry if it exceeds this share of the TTL. */
const JUMP_SHARE = 0.25;
const RENEWALS_PER_TTL = 3;
/** After a failed extension, renewal waits this share of the time until the signal aborts. */
const RETRY_SHARE = 0.25;
/** Timers stop while the machine is suspended, so an alarm reads the clock this often. */
const CHECK_MS_MIN = 1_000;
const CHECKS_PER_DELAY = 100;

/**
 * The result of `AtomicClient.reserve`. Declare it with `await using`, or call `release()` in a
 * `finally` block. Its timers do not keep the process alive.
 */
export class Reservation implements AsyncDisposable {
  /** False if a key would exceed its maximum. Nothing is held then, `spend` throws, and the other methods do nothing. */
  readonly applied: boolean;
  /** With this ID, any client of the group can `settle` or `extend` the reservation. */
  readonly id: string;
  /** The value of each key after `reserve`, including all held amounts. */
  readonly values: readonly bigint[];
  /** The position of the key that would exceed its maximum, from 0, or undefined if none would. */
  readonly failedIndex: number | undefined;

  readonly #deps: Dependencies;
  readonly #terms: ReservationTerms;
  readonly #lost = new AbortController();
  readonly #expiry: Alarm;
  readonly #renewal: Alarm;
  /** False once the signal has fired, or the holder has begun to end the reservation. */
  #isWatched = true;
  #isLost = false;
  readonly #bill: Bill;
  readonly #closeLink: Link<() => void> | undefined;
  /** The reservation cannot expire before this time. */
  #trustedUntil = -Infinity;
  #ttlMs: number;
  /** Extensions that are in progress or have an unknown outcome. Any of them may be applied last. */
  #extensionsInDoubt = 0;
  /** The shortest TTL since no extension was in doubt. */
  #shortestTtlMs: number;
  /** When the last call that has set the TTL was started. */
  #confirmedAt = 0;
  /** Why the last renewal since then has failed, if one has. */
  #renewalFailure: string | undefined;

  /** Use `AtomicClient.reserve`. */
  constructor(deps: Dependencies, terms: ReservationTerms) {
    this.applied = terms.applied;
    this.id = terms.id;
    this.values = terms.values;
    this.failedIndex = terms.failedIndex;
    this.#deps = deps;
    this.#terms = terms;
    this.#expiry = new Alarm(deps.clock);
    this.#renewal = new Alarm(deps.clock);
    this.#bill = new Bill(deps, terms, {
      mayHaveExpired: () => deps.clock.now() >= this.#trustedUntil,
      onGone: () => {
        this.#lose('ended');
      },
    });
    this.#ttlMs = this.#shortestTtlMs = terms.ttlMs;
    if (terms.applied) {
      this.#closeLink = deps.onClose.add(() => this.#lose('closed'));
      this.#confirm(terms.sentAt);
    } else {
      this.#lose('ended', DENIED);
    }
  }

  /**
   * Aborts before the reservation can have expired: after 90 % of the TTL, counted from the start of
   * the last successful `reserve` or `extend`. It also aborts if an extension or a report of
   * usage finds the reservation gone, if the client is closed, and if `applied` is false. It no longer aborts once `settle` or
   * `release` was called. Its reason is an `AtomicError` with the code `reservationLost`.
   *
   * It can abort late if the process is paused or blocked, or if another client ends or shortens the
   * reservation. It aborts early if the wall clock steps forward.
   */
  get signal(): AbortSignal {
    this.#checkExpiry();
    return this.#lost.signal;
  }

  /** Whether `signal` has aborted. It spares a holder who never reads the signal the cost of creating it. */
  static isLost(reservation: Reservation): boolean {
    reservation.#checkExpiry();
    return reservation.#isLost;
  }

  /**
   * Records usage as it happens, and does not wait. The amounts add up, and `release`, the client's
   * `close` or an empty event loop settles their sum, which no maximum limits. It is charged even if
   * the reservation has expired. No other client may settle a reservation on which its holder spends.
   *
   * The client reports usage to the servers once it is a second old. If the process dies, the
   * reservation's expiry charges what was reported. A report does not renew the reservation.
   *
   * @param amounts - one for each key. Each is at least 0.
   * @throws AtomicError `reservationLost` if `applied` is false, or after `settle` or `release`;
   * `closed` if the client was closed; or `invalidArgument`, also if the reservation was made with
   * the option `id`. Nothing is recorded then.
   */
  spend(amounts: Amounts): void {
    if (!this.applied) throw this.#errorOf(DENIED);
    if (this.#deps.settlements.isClosed) throw new AtomicError('closed', 'the client was closed');
    if (!this.#bill.isOpen) throw this.#errorOf('was settled or released; spend before that');
    this.#bill.spend(amounts);
  }

  /**
   * Replaces the held amounts with the actual ones, which no maximum limits, and ends the
   * reservation and its renewal. After `spend`, they replace its sum, also with less. If the
   * reservation has expired, what exceeds the reported usage is charged, and nothing is refunded.
   *
   * @param amounts - one for all keys, or one for each. Each is at least 0.
   * @returns false if the reservation had expired or ended, and this call charged nothing, or if its
   * expiry has charged more than these amounts. A repeated call with equal amounts returns true again.
   * @throws AtomicError. After a timeout or a cancellation, the settlement continues as that of
   * `release` does. After another error, `release` tries these amounts again. If they were invalid,
   * it charges the sum of `spend`, or else the reserved amounts.
   */
  settle(amounts: Amounts, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    if (!this.applied) return Promise.resolve(false);
    const settled = this.#bill.settle(amounts, options);
    this.#unwatch();
    return settled;
  }

  /**
   * Ends the reservation unless it has ended. It charges the sum of `spend`, or the amounts of a
   * failed `settle`, and otherwise nothing. It never rejects, so that it cannot hide another error,
   * and reports problems with `process.emitWarning`.
   *
   * After the client's timeout it returns, and continues in the background until the group answers
   * or the client is closed. With the option `id`, it does not continue. Unsettled usage
   * keeps the process alive for a minute at most. The client postpones up to `operationsWaitingMax`
   * settlements, and drops further ones.
   */
  async release(): Promise<void> {
    if (!this.applied) return;
    const released = this.#bill.release();
    this.#unwatch();
    await released;
  }

  /**
   * Sets a new TTL in milliseconds, which counts from now. Later renewals use it too. After an
   * extension with an unknown outcome, which may still be applied, `signal` assumes that
   * the shorter of the possible TTLs applies.
   *
   * @returns false if the reservation had expired or ended.
   * @throws AtomicError
   */
  async extend(ttlMs: number, options?: CallOptions): Promise<boolean> {
    if (!this.applied || this.#bill.hasEnded) return false;
    // An invalid TTL must not reach the timers.
    extendOperations(this.id, ttlMs, DIALECT);
    const sentAt = this.#deps.clock.now();
    if (this.#extensionsInDoubt++ === 0) this.#shortestTtlMs = ttlMs;
    this.#shortestTtlMs = Math.min(this.#shortestTtlMs, ttlMs);
    this.#ttlMs = ttlMs;
    // A shorter TTL takes effect before its response arrives.
    this.#trustUntil(Math.min(this.#trustedUntil, trustedEnd(sentAt, ttlMs)));
    try {
      const applied = await this.#deps.extend(this.id, ttlMs, options);
      this.#extensionsInDoubt--;
      if (!applied) this.#bill.recordAbsence();
      if (applied) this.#confirm(sentAt);
      else this.#lose('ended');
      return applied;
    } catch (error) {
      if (error instanceof AtomicError && error.outcome !== 'unknown') this.#extensionsInDoubt--;
      const now = this.#deps.clock.now();
      this.#renewAt(now + (this.#expiry.at - now) * RETRY_SHARE);
      throw error;
    }
  }

  /** Calls `release`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Records that a call which started at `sentAt` has set the TTL. */
  #confirm(sentAt: number): void {
    this.#confirmedAt = sentAt;
    this.#renewalFailure = undefined;
    this.#trustUntil(trustedEnd(sentAt, this.#shortestTtlMs));
    this.#renewAt(sentAt + this.#shortestTtlMs / RENEWALS_PER_TTL);
  }

  #trustUntil(at: number): void {
    this.#trustedUntil = at;
    if (this.#isWatched) this.#expiry.set(at, this.#onExpiry);
  }

  #renewAt(at: number): void {
    if (!this.#isWatched || !this.#terms.renew) return;
    // A failed extension schedules the next one, until the signal fires.
    this.#renewal.set(at, () => {
      untraced(() => this.extend(this.#ttlMs, UPKEEP)).catch((error: unknown) => {
        this.#renewalFailure = messageOf(error);
      });
    });
  }

  /** Synchronous work or a suspension may have kept the timer from firing. */
  #checkExpiry(): void {
    if (this.#deps.clock.now() >= this.#expiry.at) this.#onExpiry();
  }

  readonly #onExpiry = (): void => {
    const jumpMs = this.#deps.clock.jumpMsSince(this.#confirmedAt);
    const failure = this.#renewalFailure;
    const text = failure && `is about to expire, because its last renewal failed: ${failure}`;
    this.#lose('expiring', jumpMs > this.#ttlMs * JUMP_SHARE ? jumpText(jumpMs) : text);
  };

  #lose(loss: Loss, text?: string): void {
    if (!this.#isWatched) return;
    this.#unwatch();
    this.#isLost = true;
    this.#lost.abort(this.#terms.errorOf?.(loss, text) ?? this.#errorOf(text ?? LOSSES[loss]));
  }

  #errorOf(text: string): AtomicError {
    return new AtomicError('reservationLost', `the reservation ${JSON.stringify(this.id)} ${text}`);
  }

  #unwatch(): void {
    this.#isWatched = false;
    this.#expiry.clear();
    this.#renewal.clear();
    if (this.#closeLink !== undefined) this.#deps.onClose.remove(this.#closeLink);
  }
}

/** The client cannot tell a step of the clock from a suspension, during which the TTL has run on. */
function jumpText(jumpMs: number): string {
  return (
    `may have expired, because this machine's wall clock jumped forward by ${Math.round(jumpMs / 100) / 10} s; ` +
    'stop the work, and check whether the clock was set or the machine was suspended'
  );
}

/** Returns the time until which a TTL lasts for certain, given when its call was started. */
export function trustedEnd(sentAt: number, ttlMs: number): number {
  return sentAt + ttlMs * TRUSTED_SHARE - STAMP_MS;
}

/** A timer for a time on a clock, which may be years away. */
class Alarm {
  at = Infinity;
  readonly #clock: Clock;
  #timer: NodeJS.Timeout | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  set(at: number, fire: () => void): void {
    clearTimeout(this.#timer);
    this.at = at;
    const delayMs = Math.max(0, at - this.#clock.now());
    const checkMs = Math.min(Math.max(CHECK_MS_MIN, delayMs / CHECKS_PER_DELAY), TIMER_MS_MAX);
    const again = (): void => {
      this.set(at, fire);
    };
    this.#timer = setTimeout(delayMs > checkMs ? again : fire, Math.min(delayMs, checkMs)).unref();
  }

  clear(): void {
    clearTimeout(this.#timer);
    this.at = Infinity;
  }
}
