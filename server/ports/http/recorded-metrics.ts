import { Counter, Histogram, type Registry } from '@prometheus-io/client';
import type { StateCheckResult } from '../../atomic/self-check.ts';

/** Latencies range from about 0.1 ms to several seconds. */
const LATENCY_BUCKETS_SECONDS = [
  0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5,
];

/**
 * Durations are buffered and observed in batches of this size, which is cheaper than one at a time.
 */
const DURATIONS_PER_FLUSH = 256;

const STATE_CHECK_RESULTS: readonly StateCheckResult[] = ['agrees', 'differs', 'undecided'];

/** Records metrics when events occur, as opposed to metrics that are read at scrape time. */
export type Recorder = {
  readonly recordWrite: (group: string, durationMs: number) => void;
  readonly recordRead: (group: string, durationMs: number) => void;
  readonly recordPing: (group: string, durationMs: number) => void;
  readonly recordLogSync: (group: string, durationMs: number) => void;
  readonly recordStateCheck: (group: string, result: StateCheckResult) => void;
};

export function addRecordedMetrics(registry: Registry, groups: readonly string[]): Recorder {
  const duration = (name: string, help: string) => {
    const waiting: { readonly group: string; readonly seconds: number }[] = [];
    const count = (): void => {
      for (const { group, seconds } of waiting.splice(0)) histogram.observe({ group }, seconds);
    };
    const histogram = new Histogram({
      name,
      help,
      labelNames: ['group'],
      registers: [registry],
      collect: count,
      buckets: LATENCY_BUCKETS_SECONDS,
    });
    return (group: string, durationMs: number) => {
      waiting.push({ group, seconds: durationMs / 1_000 });
      if (waiting.length >= DURATIONS_PER_FLUSH) count();
    };
  };
  const stateChecks = new Counter({
    name: 'atomic_state_checks_total',
    help: 'State hash comparisons across all members, run by the leader.',
    labelNames: ['group', 'result'],
    registers: [registry],
  });
  // Initialize the series to 0, so that Prometheus sees the first event as an increase.
  for (const group of groups) {
    for (const result of STATE_CHECK_RESULTS) stateChecks.inc({ group, result }, 0);
  }
  return {
    recordWrite: duration(
      'atomic_write_latency_seconds',
      'Time from proposing a batch of writes to applying it, on the leader.',
    ),
    recordRead: duration('atomic_read_latency_seconds', 'Time to confirm a batch of reads.'),
    recordPing: duration(
      'atomic_leader_round_trip_seconds',
      'Time for a ping from a follower to the leader and back.',
    ),
    recordLogSync: duration('raft_log_sync_seconds', 'Time to sync log entries to disk.'),
    recordStateCheck: (group, result) => {
      stateChecks.inc({ group, result });
    },
  };
}
