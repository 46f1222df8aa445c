import type { CallSummary } from '../../../proto/gen/atomic/v1/monitoring.ts';
import type { ErrorKind } from './error-kind.ts';
import type { CallOutcome } from './outcome.ts';

/** The upper bounds of the latency buckets, from 0.1 ms to 70 s. Longer calls count in the last. */
const BOUNDS_MS = [1, 10, 100, 1_000, 10_000, 100_000].flatMap((scale) =>
  [1, 1.5, 2, 3, 4, 5, 7].map((step) => (scale * step) / 10),
);

/** Finished calls. Each is exactly one of a read, a write, a denial and an error. */
export class CallCounts {
  reads = 0;
  writes = 0;
  denials = 0;
  readonly errors = new Map<ErrorKind, number>();
  /** The number of calls whose latency is known, and the sum of those latencies. */
  timedCalls = 0;
  latencySumMs = 0;
  #latencyMinMs = Infinity;
  #latencyMaxMs = 0;
  readonly #buckets = new Float64Array(BOUNDS_MS.length);

  count(outcome: CallOutcome, isRead: boolean, calls: number): void {
    if (outcome === 'ok') {
      if (isRead) this.reads += calls;
      else this.writes += calls;
    } else if (outcome === 'denied') {
      this.denials += calls;
    } else {
      this.errors.set(outcome, (this.errors.get(outcome) ?? 0) + calls);
    }
  }

  time(latencyMs: number, calls: number): void {
    let at = 0;
    while (at < BOUNDS_MS.length - 1 && latencyMs > (BOUNDS_MS[at] ?? 0)) at++;
    this.#buckets[at] = (this.#buckets[at] ?? 0) + calls;
    this.timedCalls += calls;
    this.latencySumMs += latencyMs * calls;
    this.#latencyMinMs = Math.min(this.#latencyMinMs, latencyMs);
    this.#latencyMaxMs = Math.max(this.#latencyMaxMs, latencyMs);
  }

  add(other: CallCounts): this {
    this.reads += other.reads;
    this.writes += other.writes;
    this.denials += other.denials;
    for (const [kind, calls] of other.errors) this.count(kind, false, calls);
    this.timedCalls += other.timedCalls;
    this.latencySumMs += other.latencySumMs;
    this.#latencyMinMs = Math.min(this.#latencyMinMs, other.#latencyMinMs);
    this.#latencyMaxMs = Math.max(this.#latencyMaxMs, other.#latencyMaxMs);
    for (const [at, calls] of other.#buckets.entries())
      this.#buckets[at] = (this.#buckets[at] ?? 0) + calls;
    return this;
  }

  /** Returns how many calls took at most `boundMs`, which must be the bound of a bucket. */
  callsWithin(boundMs: number): number {
    const end = BOUNDS_MS.findLastIndex((each) => each <= boundMs) + 1;
    return this.#buckets.subarray(0, end).reduce((sum, calls) => sum + calls, 0);
  }

  summary(keyspace: string, lockWaiters: number): CallSummary {
    const { reads, writes, denials, timedCalls: count } = this;
    const errors = Array.from(this.errors, ([kind, calls]) => ({ kind, count: calls }));
    const latency = { count, p50Ms: this.#quantileMs(0.5), p99Ms: this.#quantileMs(0.99) };
    return { keyspace, reads, writes, denials, errors, latency, lockWaiters };
  }

  /** Interpolates within a bucket, as Prometheus does, but not beyond the latencies that occurred. */
  #quantileMs(quantile: number): number {
    let rank = quantile * this.timedCalls;
    for (const [at, calls] of this.#buckets.entries()) {
      if (rank < calls) {
        const lowMs = BOUNDS_MS[at - 1] ?? 0;
        const estimateMs = lowMs + (((BOUNDS_MS[at] ?? 0) - lowMs) * rank) / calls;
        return Math.min(Math.max(estimateMs, this.#latencyMinMs), this.#latencyMaxMs);
      }
      rank -= calls;
    }
    return 0;
  }
}
