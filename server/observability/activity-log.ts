import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import type { LatencySummary, ActivitySample } from '../../proto/gen/atomic/v1/monitoring.ts';
import type { CallInterval } from '../ports/calls/calls.ts';

export type ActivitySource = {
  /** Monotonic milliseconds. */
  now(): number;
  /** Unix time in milliseconds. */
  wallTimeMs(): number;
  /**
   * Returns the operations applied so far. May decrease when a snapshot of another lineage is
   * loaded.
   */
  appliedOperations(): number;
  /** Returns the longest event loop delay of the interval that ends. */
  loopDelayMaxMs(): number;
  /** Returns the calls that have finished since the previous interval. */
  takeCalls(): CallInterval;
};

type Interval = Omit<ActivitySample, 'ageMs'> & { readonly endedAt: number };

/** Number of intervals kept (ten minutes). */
export const ACTIVITY_SAMPLES_MAX = 600;
/** Older intervals keep only the sum of their keyspaces, which bounds the size of a response. */
const KEYSPACE_SAMPLES_MAX = 60;

const MICROSECONDS_PER_MS = 1_000;
/** Two significant digits need about 50 KiB per histogram; the default of three needs 350 KiB. */
const HISTOGRAM_OPTIONS = { figures: 2 };

/** Keeps the most recent activity samples of one group on this server. */
export class ActivityLog {
  readonly #source: ActivitySource;
  readonly #writes = createHistogram(HISTOGRAM_OPTIONS);
  readonly #reads = createHistogram(HISTOGRAM_OPTIONS);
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
    this.#writes.record(toMicroseconds(durationMs));
  }

  recordRead(durationMs: number): void {
    this.#reads.record(toMicroseconds(durationMs));
  }

  /** Ends the current interval and starts the next. */
  endInterval(): void {
    const endedAt = this.#source.now();
    const applied = this.#source.appliedOperations();
    const intervalMs = Math.round(endedAt - this.#startedAt);
    this.#intervals.push({
      endedAt,
      intervalMs,
      ...this.#secondsOf(intervalMs),
      appliedOperations: Math.max(0, applied - this.#appliedBefore),
      writes: summarize(this.#writes),
      reads: summarize(this.#reads),
      loopDelayMaxMs: this.#source.loopDelayMaxMs(),
      ...this.#source.takeCalls(),
    });
    const agedAt = this.#intervals.length - 1 - KEYSPACE_SAMPLES_MAX;
    const aged = this.#intervals[agedAt];
    if (aged !== undefined) this.#intervals[agedAt] = { ...aged, keyspaces: [] };
    if (this.#intervals.length > ACTIVITY_SAMPLES_MAX) this.#intervals.shift();
    this.#writes.reset();
    this.#reads.reset();
    this.#startedAt = endedAt;
    this.#appliedBefore = applied;
  }

  /** Returns up to `samplesMax` of the newest samples, oldest first. */
  samples(samplesMax: number): ActivitySample[] {
    const now = this.#source.now();
    const newest = samplesMax <= 0 ? [] : this.#intervals.slice(-samplesMax);
    return newest.map(({ endedAt, ...interval }) => ({
      ...interval,
      ageMs: Math.round(now - endedAt),
    }));
  }

  /** An interval starts where the previous one has ended, unless the wall clock has jumped. */
  #secondsOf(intervalMs: number): Pick<Interval, 'startSecond' | 'endSecond'> {
    const endSecond = Math.round(this.#source.wallTimeMs() / 1_000);
    const earliest = endSecond - Math.ceil(intervalMs / 1_000);
    const previousEnd = this.#intervals.at(-1)?.endSecond ?? endSecond;
    return { startSecond: Math.min(Math.max(previousEnd, earliest), endSecond - 1), endSecond };
  }
}

/** Node's histograms accept only positive integers. */
function toMicroseconds(durationMs: number): number {
  return Math.max(1, Math.round(durationMs * MICROSECONDS_PER_MS));
}

function summarize(histogram: RecordableHistogram): LatencySummary {
  return {
    count: histogram.count,
    p50Ms: histogram.percentile(50) / MICROSECONDS_PER_MS,
    p99Ms: histogram.percentile(99) / MICROSECONDS_PER_MS,
  };
}
