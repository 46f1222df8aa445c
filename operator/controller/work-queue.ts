import { backoffMs } from '../../common/scheduling/backoff.ts';
import type { Clock } from './clock.ts';

const BASE_DELAY_MS = 5;
const MAX_DELAY_MS = 300_000;

/** Metrics callbacks of a queue. Durations are in seconds, the Prometheus convention. */
export type QueueMetrics = {
  added(depth: number): void;
  taken(waitedSeconds: number, depth: number): void;
  finished(workedSeconds: number): void;
  retried(): void;
};

export type WorkQueueOptions = {
  readonly clock: Clock;
  /** Maximum delay of a rate-limited add. Default 300,000. */
  readonly maxDelayMs?: number;
  /** Maximum number of keys `namespace/name` of one namespace in processing. Default: no limit. */
  readonly perNamespaceMax?: number | undefined;
  readonly metrics?: QueueMetrics;
};

type Pending = { readonly at: number; readonly cancel: () => void };

/**
 * A queue of object keys, modeled on client-go's workqueue. A key is queued at most once and is
 * never handed out while it is being processed; if it is added during that time, it is requeued
 * after `done`. The size is thus bounded by the number of objects, and no add is rejected.
 */
export class WorkQueue {
  readonly #clock: Clock;
  readonly #maxDelayMs: number;
  readonly #perNamespaceMax: number;
  readonly #metrics: QueueMetrics | undefined;
  /** Ready keys with the time at which they were added, oldest first. */
  readonly #ready = new Map<string, number>();
  /** Keys being processed, with their start times. */
  readonly #processing = new Map<string, number>();
  /** Keys added while they were being processed. */
  readonly #dirty = new Set<string>();
  readonly #delayed = new Map<string, Pending>();
  readonly #failures = new Map<string, number>();
  readonly #takers: ((key: string | undefined) => void)[] = [];
  #isShutDown = false;

  constructor({ clock, maxDelayMs, perNamespaceMax, metrics }: WorkQueueOptions) {
    this.#clock = clock;
    this.#maxDelayMs = maxDelayMs ?? MAX_DELAY_MS;
    this.#perNamespaceMax = perNamespaceMax ?? Infinity;
    this.#metrics = metrics;
  }

  /** Number of keys waiting for a worker. */
  get length(): number {
    return this.#ready.size;
  }

  /** Queues `key` unless it is already queued. Ignored after shutdown. */
  add(key: string): void {
    if (this.#isShutDown || this.#ready.has(key)) return;
    if (this.#processing.has(key)) {
      this.#dirty.add(key);
      return;
    }
    this.#ready.set(key, this.#clock.now());
    this.#metrics?.added(this.#ready.size);
    this.#handOut();
  }

  /** Adds `key` after `delayMs`. If several delays are pending, the earliest applies. */
  addAfter(key: string, delayMs: number): void {
    if (this.#isShutDown) return;
    if (delayMs <= 0) {
      this.add(key);
      return;
    }
    const at = this.#clock.now() + delayMs;
    const pending = this.#delayed.get(key);
    if (pending !== undefined && pending.at <= at) return;
    pending?.cancel();
    const cancel = this.#clock.after(delayMs, () => {
      this.#delayed.delete(key);
      this.add(key);
    });
    this.#delayed.set(key, { at, cancel });
  }

  /** Adds `key` after a delay that doubles with every call until `forget`. */
  addRateLimited(key: string): void {
    const failures = this.#failures.get(key) ?? 0;
    this.#failures.set(key, failures + 1);
    this.#metrics?.retried();
    this.addAfter(key, backoffMs({ firstMs: BASE_DELAY_MS, lastMs: this.#maxDelayMs }, failures));
  }

  /** Resets the backoff of `key`. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  /** Returns the number of rate-limited adds of `key` since the last `forget`. */
  failures(key: string): number {
    return this.#failures.get(key) ?? 0;
  }

  /** Resolves with the next key, which must be passed to `done`, or undefined after shutdown. */
  get(): Promise<string | undefined> {
    if (this.#isShutDown) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#takers.push(resolve);
      this.#handOut();
    });
  }

  /** Marks a key returned by `get` as processed. */
  done(key: string): void {
    const since = this.#processing.get(key);
    if (since === undefined) return;
    this.#processing.delete(key);
    this.#metrics?.finished(this.#secondsSince(since));
    if (this.#dirty.delete(key)) this.add(key);
    this.#handOut();
  }

  /** Stops handing out keys. Queued keys are dropped; keys being processed are unaffected. */
  shutDown(): void {
    this.#isShutDown = true;
    for (const { cancel } of this.#delayed.values()) cancel();
    this.#delayed.clear();
    this.#ready.clear();
    this.#dirty.clear();
    for (const taker of this.#takers.splice(0)) taker(undefined);
  }

  /** Gives the oldest keys to the waiting workers, skipping the namespaces that are at their limit. */
  #handOut(): void {
    for (const [key, since] of this.#ready) {
      if (this.#takers.length === 0) return;
      if (this.#isAtLimit(key)) continue;
      this.#ready.delete(key);
      this.#processing.set(key, this.#clock.now());
      this.#metrics?.taken(this.#secondsSince(since), this.#ready.size);
      this.#takers.shift()?.(key);
    }
  }

  #isAtLimit(key: string): boolean {
    const namespace = key.slice(0, key.indexOf('/') + 1);
    const busy = [...this.#processing.keys()].filter((one) => one.startsWith(namespace));
    return busy.length >= this.#perNamespaceMax;
  }

  #secondsSince(then: number): number {
    return (this.#clock.now() - then) / 1000;
  }
}
