import type { Result } from '../../common/counters/results.ts';
import { TIMER_MS_MAX } from '../../common/scheduling/timer-limit.ts';
import type { CallOptions, ThrottleResult } from '../api/call-types.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import { Waiters, type Waiter } from '../waiting/waiters.ts';
import { BucketEstimate, type Throttle } from './bucket-estimate.ts';

/** Sends one call to the group, and waits at least `timeoutMs` for its response. */
export type Send = (operation: Throttle, timeoutMs: number) => Promise<Result>;

export type WaitOptions = CallOptions & { readonly waitMs: number; readonly timeoutMs: number };

type Request = {
  readonly operation: Throttle;
  readonly timeoutMs: number;
  /** The monotonic time at which it stops waiting for tokens. */
  readonly waitsUntil: number;
  isInFlight: boolean;
};

type Caller = Waiter<ThrottleResult, Request>;

/**
 * Admits the calls that wait for one bucket, in order. Each round sends the first calls that should
 * fit, so a call is normally sent once.
 */
export class ThrottleQueue {
  /** Resolves once no call waits and no refund is in flight. */
  readonly drained: Promise<void>;
  readonly #send: Send;
  readonly #waiting: Waiters<ThrottleResult, Request>;
  /** Undefined before the first response and after an error. */
  #bucket: BucketEstimate | undefined;
  /** No caller's wait ends before this time. */
  #firstExpiry = Infinity;
  #wake: (() => void) | undefined;

  /** Add the first call at once, and none after `onDrained`. */
  constructor(key: string, send: Send, onDrained: () => void) {
    this.#send = send;
    this.#waiting = new Waiters(`the tokens of ${key}`, () => this.#wake?.());
    this.drained = this.#run(onDrained);
  }

  async add(operation: Throttle, options: WaitOptions): Promise<ThrottleResult> {
    const { waitMs, timeoutMs, signal } = options;
    const waitsUntil = performance.now() + waitMs;
    const request: Request = { operation, timeoutMs, waitsUntil, isInFlight: false };
    if (waitsUntil < this.#firstExpiry) {
      this.#firstExpiry = waitsUntil;
      this.#wake?.();
    }
    try {
      const totalMs = Math.min(waitMs + timeoutMs, TIMER_MS_MAX);
      return await this.#waiting.add(request, { timeoutMs: totalMs, signal });
    } catch (error) {
      if (!request.isInFlight || !(error instanceof AtomicError)) throw error;
      // The refund can still fail.
      throw new AtomicError(error.code, error.message, { outcome: 'unknown' });
    }
  }

  rejectAll(error: AtomicError): void {
    for (const { reject } of this.#waiting) reject(error);
    this.#wake?.();
  }

  async #run(onDrained: () => void): Promise<void> {
    await Promise.resolve();
    while (this.#waiting.size > 0) {
      const { round, nextAt } = this.#plan();
      this.#expire(round);
      if (round.size > 0) await this.#admit([...round]);
      else if (this.#waiting.size > 0) await this.#sleepUntil(Math.min(nextAt, this.#firstExpiry));
    }
    onDrained();
  }

  /** Returns the calls to send now, and the time at which the next one fits. */
  #plan(): { readonly round: ReadonlySet<Caller>; readonly nextAt: number } {
    const bucket = this.#bucket;
    const now = performance.now();
    const round = new Set<Caller>();
    let ahead = 0n;
    for (const caller of this.#waiting) {
      if (bucket === undefined) return { round: round.add(caller), nextAt: now };
      const { operation, waitsUntil } = caller.request;
      const nextAt = bucket.fitsAt(operation, ahead);
      if (nextAt <= now) {
        round.add(caller);
        ahead += operation.cost;
      } else if (bucket.fitsAt(operation) > Math.max(now, waitsUntil)) {
        // It would only delay the calls behind it.
        caller.resolve(bucket.rejectionOf(operation));
      } else return { round, nextAt };
    }
    return { round, nextAt: now };
  }

  /** Ends the waits that are over. A call in `round` has waited for a response, not for tokens. */
  #expire(round: ReadonlySet<Caller>): void {
    const now = performance.now();
    if (this.#bucket === undefined || now < this.#firstExpiry) return;
    this.#firstExpiry = Infinity;
    for (const caller of this.#waiting) {
      const { operation, waitsUntil } = caller.request;
      if (waitsUntil <= now && !round.has(caller))
        caller.resolve(this.#bucket.rejectionOf(operation));
      else this.#firstExpiry = Math.min(this.#firstExpiry, waitsUntil);
    }
  }

  async #admit(round: readonly Caller[]): Promise<void> {
    const sentAt = performance.now();
    const results = await Promise.all(round.map((caller) => this.#attempt(caller)));
    const now = performance.now();
    const refunds: Promise<unknown>[] = [];
    // If another client has taken tokens, a small cost can fit behind a large one that does not.
    let wouldOvertake = false;
    for (const [at, caller] of round.entries()) {
      const result = results[at];
      const { request } = caller;
      request.isInFlight = false;
      if (result === undefined) continue;
      if (!result.applied) {
        if (request.waitsUntil <= now) caller.resolve(result);
        wouldOvertake ||= this.#waiting.has(caller);
      } else if (this.#waiting.has(caller) && !wouldOvertake) caller.resolve(result);
      // Once the bucket has regained the tokens by itself, a refund would exceed the rate.
      else if (now - sentAt < result.resetAfterMs) refunds.push(this.#refund(request));
    }
    await Promise.allSettled(refunds);
  }

  /** Returns undefined after an error. The caller cannot cancel it, because a refund needs the result. */
  async #attempt({ request, reject }: Caller): Promise<ThrottleResult | undefined> {
    request.isInFlight = true;
    try {
      return await this.#call(request.operation, request.timeoutMs);
    } catch (error) {
      request.isInFlight = false;
      this.#bucket = undefined;
      reject(error);
      return undefined;
    }
  }

  #refund({ operation, timeoutMs }: Request): Promise<unknown> {
    return this.#call({ ...operation, cost: -operation.cost }, timeoutMs);
  }

  async #call(operation: Throttle, timeoutMs: number): Promise<ThrottleResult> {
    this.#bucket = new BucketEstimate(operation, await this.#send(operation, timeoutMs));
    return this.#bucket.result;
  }

  #sleepUntil(at: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, Math.max(0, Math.ceil(at - performance.now())));
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
