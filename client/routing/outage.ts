import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Failure } from '../../common/counters/failure.ts';
import { ElapsedClock } from '../elapsed-clock.ts';
import { OutageError } from '../errors/atomic-error.ts';
import { withClientAdvice } from '../errors/failure.ts';
import type { TlsFaults } from './tls-faults.ts';

/** A shorter time without a leader may be an ordinary failover. */
const OUTAGE_MS_MIN = 5_000;
/** An observation is outdated after this long. A probe of an address that is silent takes less. */
const OBSERVATION_MS = 2_000;
const PROBE_PAUSE_MS = 150;
/** The client probes for this long after its latest call. */
const PROBING_MS = 30_000;
/** A rejection waits for a timer, so that a caller's retry loop leaves the event loop free. */
const REJECTION_DELAY_MS = 10;

/** Calls that fail with these codes may not have reached a leader. */
const INCONCLUSIVE: ReadonlySet<Failure['code']> = new Set(['unavailable', 'unknown', 'timeout']);

/**
 * Tracks for how long a client has tried to reach a leader without success, and rejects the calls
 * that would probably wait in vain. See docs/guides/clients.md#errors.
 *
 * An outage begins with the first query that finds the servers unreachable, without a leader, or
 * unable to forward. Slow replies do not count, nor do rejections because of credentials, limits,
 * overload or a read-only group. A client that pauses for seconds between its calls may not detect
 * an outage, so each of its calls waits for its timeout.
 */
export class Outage implements Disposable {
  readonly #probe: () => Promise<unknown>;
  readonly #tlsFaults: Pick<TlsFaults, 'cause'>;
  /** Also counts the time for which the machine was suspended. */
  readonly #clock = new ElapsedClock();
  /** The monotonic time of the first miss in the present series, if there is one. */
  #since: number | undefined;
  #missedAt = -Infinity;
  #cause = '';
  #cutOffAt = -Infinity;
  #calledAt = -Infinity;
  #isProbing = false;
  #isClosed = false;

  /** @param probe - tries every address once, which records the results here. It never rejects. */
  constructor(probe: () => Promise<unknown>, tlsFaults: Pick<TlsFaults, 'cause'>) {
    this.#tlsFaults = tlsFaults;
    this.#probe = probe;
  }

  /** Whether the misses are recent, and have lasted longer than a failover. */
  get isKnown(): boolean {
    if (this.#since === undefined || this.#isClosed || !this.#isRecent(this.#missedAt))
      return false;
    return performance.now() - this.#since >= OUTAGE_MS_MIN;
  }

  /** Records that a server could not be reached, or had no leader. */
  recordMiss(cause: string): void {
    if (!this.#isRecent(this.#missedAt)) this.#since = undefined;
    this.#since ??= performance.now();
    this.#missedAt = this.#clock.now();
    this.#cause = cause;
    void this.#keepProbing();
  }

  /** Records that a server has named a leader. A follower may still be unable to forward calls. */
  recordLeader(isOwnAddress: boolean): void {
    if (isOwnAddress || !this.#isRecent(this.#cutOffAt)) this.end();
  }

  /** Records how an attempt of a call has ended. */
  recordResult(failure: Failure | undefined): void {
    if (failure?.cause === 'cutOff') {
      this.#cutOffAt = this.#clock.now();
      this.recordMiss(withClientAdvice(failure));
    } else if (failure === undefined || !INCONCLUSIVE.has(failure.code)) this.end();
  }

  end(): void {
    this.#since = undefined;
  }

  /** Returns the result of a new call if it must not be sent. Its timeout is in milliseconds. */
  rejectionOf(timeoutMs: number, requestId?: string): Promise<never> | undefined {
    const now = (this.#calledAt = performance.now());
    const since = this.#since;
    if (since === undefined || !this.isKnown || now - since <= timeoutMs) return undefined;
    void this.#keepProbing();
    const seconds = Math.floor((now - since) / 1_000);
    const earlier = requestId ? '; an earlier call with this request ID may have been applied' : '';
    const tlsFault = this.#tlsFaults.cause;
    const message =
      `the call was not sent, because the client has reached no leader for ${seconds} s; check ` +
      `the servers and the network, and try again later${earlier}; the last failure was: ${tlsFault ?? this.#cause}`;
    const error = new OutageError(tlsFault === undefined ? 'timeout' : 'tlsFailed', message, since);
    return new Promise((_resolve, reject) => setTimeout(reject, REJECTION_DELAY_MS, error));
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
  }

  #isRecent(at: number): boolean {
    return this.#clock.now() - at < OBSERVATION_MS;
  }

  /** Nothing is in progress during a pause, so an idle process can exit then. */
  async #keepProbing(): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    while (this.isKnown && performance.now() - this.#calledAt < PROBING_MS) {
      await this.#probe();
      await sleep(PROBE_PAUSE_MS, undefined, { ref: false });
    }
    this.#isProbing = false;
  }
}
