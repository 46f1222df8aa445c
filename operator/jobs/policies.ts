// The deadlines and retries of every kind of Job.
import type { JobKind } from '../api/names.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DOUBLINGS_MAX = 4;

type JobPolicy = {
  /** How long the Job may stay in each phase. An autoscaler needs minutes to add a node. */
  readonly deadlinesMs: Readonly<Record<'unscheduled' | 'starting' | 'running', number>>;
  /** How many pods Kubernetes tries before the Job has failed. */
  readonly pods: number;
  /** When the operator replaces a failed Job. If absent, a failure or a timeout is final. */
  readonly retryMs?: number;
  /** When Kubernetes deletes a finished Job. Absent if the operator may need its result for longer. */
  readonly keptMs?: number;
};

const TRANSFER = { unscheduled: 10 * MINUTE, starting: 10 * MINUTE, running: 2 * HOUR };

export const JOB_POLICIES: Readonly<Record<JobKind, JobPolicy>> = {
  // Later backups wait for this one, so it must end.
  backup: { deadlinesMs: TRANSFER, pods: 3, keptMs: HOUR },
  restore: { deadlinesMs: TRANSFER, pods: 1, retryMs: 30 * SECOND },
  recovery: { deadlinesMs: TRANSFER, pods: 1, retryMs: 30 * SECOND, keptMs: HOUR },
  // The command needs about a second, and a dead node or connection must not stop a sequence.
  ranges: {
    deadlinesMs: { unscheduled: 10 * MINUTE, starting: MINUTE, running: 30 * SECOND },
    pods: 1,
    retryMs: 10 * SECOND,
    keptMs: HOUR,
  },
  reader: {
    deadlinesMs: { unscheduled: 5 * MINUTE, starting: 5 * MINUTE, running: 3 * MINUTE },
    pods: 1,
    retryMs: 5 * MINUTE,
  },
};

/** Each timeout doubles the deadlines of the next Job, so that slow work finishes too. */
export function deadlineFactor(timeouts: number): number {
  return 2 ** Math.min(timeouts, DOUBLINGS_MAX);
}
