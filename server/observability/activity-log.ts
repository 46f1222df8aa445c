import { LatencyHistogram, type LatencySummary } from './latency-histogram.ts';

/** Measurements of one interval of about a second. */
export type ActivitySample = {
  /** Time from the end of the interval to now. */
  readonly ageMs: number;
  readonly intervalMs: number;
  readonly appliedOperations: number;
  readonly writes: LatencySummary;
  readonly reads: LatencySummary;
  /** Longest event loop delay in the interval. */
  readonly loopDelayMaxMs: number;
};

export type ActivitySource = {
  /** Monotonic milliseconds. */
  now(): number;
  /**
   * Returns the operations applied so far. May decrease when a snapshot of another lineage is
   * loaded.
   */
  appliedOperations(): number;
  /** Returns the longest event loop delay since the previous call. */
  loopDelayMaxMs(): number;
};

type Interval = Omit<ActivitySample, 'ageMs'> & { readonly endedAt: number };

/** Number of intervals kept (ten minutes). */
export const ACTIVITY_SAMPLES_MAX = 600;

/** Keeps the most recent activity samples of one group on this server. */
export class ActivityLog {
  readonly #source: ActivitySource;
  readonly #writes = new LatencyHistogram();
  readonly #reads = new LatencyHistogram();
  readonly #intervals: Interval[] = [];
  #startedAt: number;
  #appliedBefore: number;

  constructor(source: ActivitySource) {
    this.#source = source;
    this.#startedAt = source.now();
    this.#appliedBefore = source.appliedOperations();
  }

  /** Records the time from proposing a write on this server to applying it. */
  recordWrite(durationMs: number): void {
    this.#writes.record(durationMs);
  }

  recordRead(durationMs: number): void {
    this.#reads.record(durationMs);
  }

  /** Ends the current interval and starts the next. */
  endInterval(): void {
    const endedAt = this.#source.now();
    const applied = this.#source.appliedOperations();
    this.#intervals.push({
      endedAt,
      intervalMs: endedAt - this.#startedAt,
      appliedOperations: Math.max(0, applied - this.#appliedBefore),
      writes: this.#writes.summary(),
      reads: this.#reads.summary(),
      loopDelayMaxMs: this.#source.loopDelayMaxMs(),
    });
    if (this.#intervals.length > ACTIVITY_SAMPLES_MAX) this.#intervals.shift();
    this.#writes.reset();
    this.#reads.reset();
    this.#startedAt = endedAt;
    this.#appliedBefore = applied;
  }

  /** Returns up to `samplesMax` of the newest samples, oldest first. */
  samples(samplesMax: number): readonly ActivitySample[] {
    const now = this.#source.now();
    const newest = samplesMax <= 0 ? [] : this.#intervals.slice(-samplesMax);
    return newest.map(({ endedAt, ...interval }) => ({ ...interval, ageMs: now - endedAt }));
  }
}
