import { extendOperations, type ReserveResult } from '../common/counters/reservations.ts';
import { TIMER_MS_MAX } from '../common/scheduling/timer-limit.ts';
import { DIALECT, UPKEEP } from './api/arguments.ts';
import type { CallOptions, Int64 } from './api/call-types.ts';
import type { ElapsedClock } from './elapsed-clock.ts';
import { AtomicError } from './errors/atomic-error.ts';
import { untraced } from './tracing/spans.ts';

/** One amount for all keys of a reservation, or one for each. */
export type Amounts = Int64 | readonly Int64[];

type Clock = Pick<ElapsedClock, 'now' | 'jumpMsSince'>;

type Dependencies = {
  readonly client: {
    settle(id: string, amounts: Amounts, options?: CallOptions): Promise<boolean>;
    extend(id: string, ttlMs: number, options?: CallOptions): Promise<boolean>;
  };
  /** The client calls these functions when it is closed. */
  readonly onClose: Set<() => void>;
  readonly clock: Clock;
};

/** Why a signal aborts. */
export type Loss = 'expiring' | 'ended' | 'closed';

export type ReservationTerms = ReserveResult & {
  readonly id: string;
  readonly amounts: readonly Int64[];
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
  /** False if a key would exceed its maximum. Nothing is held then, and the methods do nothing. */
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
  #hasEnded: boolean;
  /** What `release` settles: nothing, until `settle` shows that the work was done. */
  #owed: Amounts = 0n;
  /** The amounts that were settled. A repeat is not sent, because the ID may be in use again. */
  #settled: string | undefined;
  #settling: Promise<unknown> | undefined;
  #ttlMs: number;
  /** Extensions that are in progress or have an unknown outcome. Any of them may be applied last. */
  #extensionsInDoubt = 0;
  /** The shortest TTL since no extension was in doubt. */
  #shortestTtlMs: number;
  /** When the last call that has set the TTL was started. */
  #confirmedAt = 0;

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
    this.#hasEnded = !terms.applied;
    this.#ttlMs = this.#shortestTtlMs = terms.ttlMs;
    if (terms.applied) {
      deps.onClose.add(this.#onClose);
      this.#confirm(terms.sentAt);
    } else {
      this.#lose('ended', 'was not made; check `applied` first');
    }
  }

  /**
   * Aborts before the reservation can have expired: after 90 % of the TTL, counted from the start of
   * the last successful `reserve` or `extend`. It also aborts if an extension finds the reservation
   * gone, if the client is closed, and if `applied` is false. It no longer aborts once `settle` or
   * `release` was called. Its reason is an `AtomicError` with the code `reservationLost`.
   */
  get signal(): AbortSignal {
    // Synchronous work or a suspension may have kept the timer from firing.
    if (this.#deps.clock.now() >= this.#expiry.at) this.#onExpiry();
    return this.#lost.signal;
  }

  /**
   * Replaces the held amounts with the actual ones, which no maximum limits, and ends the
   * reservation and its renewal.
   *
   * @param amounts - one for all keys, or one for each. Each is at least 0.
   * @returns false if the reservation had expired or ended, so that this call charged nothing.
   * A repeated call with equal amounts returns true again.
   * @throws AtomicError. A later `release` then tries to settle these amounts again. If they were
   * invalid, it charges the reserved amounts.
   */
  settle(amounts: Amounts, options?: CallOptions): Promise<boolean> {
    const settled = this.#settle(amounts, options);
    this.#settling = Promise.allSettled([this.#settling, settled]).then(() => undefined);
    return settled;
  }

  /**
   * Ends the reservation unless it has ended, and returns the held amounts. After a failed `settle`
   * it settles instead, because the work was done. It never rejects, so that it cannot hide another
   * error: if the group is unreachable, the reservation expires. To see errors, use `settle(0)`.
   */
  async release(): Promise<void> {
    // The previous call may still fail, and must not be overtaken.
    const previous = this.#settling ?? Promise.resolve();
    this.#settling = previous.then(() => this.#settleOwed()).catch(() => undefined);
    await this.#settling;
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
    if (this.#hasEnded) return false;
    // An invalid TTL must not reach the timers.
    extendOperations(this.id, ttlMs, DIALECT);
    const sentAt = this.#deps.clock.now();
    if (this.#extensionsInDoubt++ === 0) this.#shortestTtlMs = ttlMs;
    this.#shortestTtlMs = Math.min(this.#shortestTtlMs, ttlMs);
    this.#ttlMs = ttlMs;
    // A shorter TTL takes effect before its response arrives.
    this.#trustUntil(Math.min(this.#expiry.at, trustedEnd(sentAt, ttlMs)));
    try {
      const applied = await this.#deps.client.extend(this.id, ttlMs, options);
      this.#extensionsInDoubt--;
      this.#hasEnded ||= !applied;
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

  async #settle(amounts: Amounts, options?: CallOptions): Promise<boolean> {
    if (this.#hasEnded) return this.#settled === textOf(amounts);
    this.#unwatch();
    this.#owed = amounts;
    const applied = await this.#deps.client.settle(this.id, amounts, options);
    this.#hasEnded = true;
    if (applied) this.#settled = textOf(amounts);
    return applied;
  }

  async #settleOwed(): Promise<void> {
    try {
      await this.#settle(this.#owed, UPKEEP);
    } catch (error) {
      if (!(error instanceof AtomicError) || error.code !== 'invalidArgument') throw error;
      // The cost is not known, so the estimate is the best substitute.
      await this.#settle(this.#terms.amounts, UPKEEP);
    }
  }

  /** Records that a call which started at `sentAt` has set the TTL. */
  #confirm(sentAt: number): void {
    this.#confirmedAt = sentAt;
    this.#trustUntil(trustedEnd(sentAt, this.#shortestTtlMs));
    this.#renewAt(sentAt + this.#shortestTtlMs / RENEWALS_PER_TTL);
  }

  #trustUntil(at: number): void {
    if (this.#isWatched) this.#expiry.set(at, this.#onExpiry);
  }

  #renewAt(at: number): void {
    if (!this.#isWatched || !this.#terms.renew) return;
    // A failed extension schedules the next one, until the signal fires.
    this.#renewal.set(
      at,
      () => void untraced(() => this.extend(this.#ttlMs, UPKEEP)).catch(() => undefined),
    );
  }

  readonly #onExpiry = (): void => {
    const jumpMs = this.#deps.clock.jumpMsSince(this.#confirmedAt);
    this.#lose('expiring', jumpMs > this.#ttlMs * JUMP_SHARE ? jumpText(jumpMs) : undefined);
  };

  readonly #onClose = (): void => {
    this.#lose('closed');
  };

  #lose(loss: Loss, text?: string): void {
    if (!this.#isWatched) return;
    this.#unwatch();
    const message = `the reservation ${JSON.stringify(this.id)} ${text ?? LOSSES[loss]}`;
    this.#lost.abort(
      this.#terms.errorOf?.(loss, text) ?? new AtomicError('reservationLost', message),
    );
  }

  #unwatch(): void {
    this.#isWatched = false;
    this.#expiry.clear();
    this.#renewal.clear();
    this.#deps.onClose.delete(this.#onClose);
  }
}

/** The client cannot tell a step of the clock from a suspension, during which the TTL has run on. */
function jumpText(jumpMs: number): string {
  return (
    `may have expired, because this machine's wall clock jumped forward by ${Math.round(jumpMs / 100) / 10} s; ` +
    'stop the work, and check whether the clock was set or the machine was suspended'
  );
}

/** Returns a text that is equal for amounts that have the same effect. */
function textOf(amounts: Amounts): string {
  const texts = [amounts].flat().map(String);
  return (new Set(texts).size === 1 ? texts.slice(0, 1) : texts).join();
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
