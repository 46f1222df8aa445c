// How long a range Job may take. The first deadlines are short, so that a dead node or connection
// delays a range only briefly. They double with each timeout, so that a slow Job finishes too.
import { ANNOTATIONS } from '../api/names.ts';
import { isRunning, type ObservedJob } from '../observation/jobs/job-outcome.ts';

/** Delay after a Job that failed or could not be created. */
export const RETRY_MS = 10_000;
const FIRST_DEADLINES_MS = {
  /** An autoscaler may be adding a node, for which another pod would wait just as long. */
  unscheduled: 600_000,
  /** Allows for an image pull, but not for the minutes until a dead node's pods are evicted. */
  starting: 60_000,
  /** The command needs about a second, unless it waits for a dead connection. */
  running: 30_000,
};
const DOUBLINGS_MAX = 4;

type JobPhase = keyof typeof FIRST_DEADLINES_MS | 'failed' | 'complete';

export function phaseOf({ outcome, pods }: ObservedJob): JobPhase {
  if (outcome.type === 'finished' && outcome.result.ok) return 'complete';
  if (outcome.type === 'finished' || outcome.type === 'killed') return 'failed';
  if (pods.some(isRunning)) return 'running';
  return pods.some(({ spec }) => spec?.nodeName === undefined) ? 'unscheduled' : 'starting';
}

/** Returns how many Jobs before this one have timed out since the last success. */
export function timeoutsBefore({ job }: ObservedJob): number {
  const count = Number(job.metadata.annotations?.[ANNOTATIONS.timeouts]);
  return Number.isSafeInteger(count) && count > 0 ? count : 0;
}

/** Returns how long a Job may stay in its present phase. `generation` is that of the cluster. */
export function lifetimeMs(observed: ObservedJob, generation: number): number {
  const phase = phaseOf(observed);
  if (phase === 'complete') return 0;
  if (phase === 'failed') return RETRY_MS;
  // A newer spec may correct what the Job is waiting for.
  if (observed.job.metadata.annotations?.[ANNOTATIONS.generation] !== String(generation)) {
    return Math.min(FIRST_DEADLINES_MS[phase], FIRST_DEADLINES_MS.starting);
  }
  return FIRST_DEADLINES_MS[phase] * growth(timeoutsBefore(observed));
}

/** Returns the time for all phases, after which Kubernetes ends the Job without the operator. */
export function totalDeadlineSeconds(timeouts: number): number {
  const { unscheduled, starting, running } = FIRST_DEADLINES_MS;
  return ((unscheduled + starting + running) * growth(timeouts)) / 1_000;
}

function growth(timeouts: number): number {
  return 2 ** Math.min(timeouts, DOUBLINGS_MAX);
}
