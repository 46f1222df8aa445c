// The plans that all kinds of restores share, and the life cycle of their Jobs.
import { createHash } from 'node:crypto';
import { conditionOf } from '../../../api/condition.ts';
import type { Observed, RestoreView } from '../../../observation/observed.ts';
import type { RestoreJobView } from '../../../observation/jobs/restore-jobs.ts';
import { claimName } from '../../../api/names.ts';
import type { RestoreTask } from '../../../resources/restore-job.ts';
import type { Action, Plan, RestoreFailure } from '../action.ts';
import { gate, NODE_WAIT_MS, REQUEUE_IDLE_MS, REQUEUE_LATER_MS, act } from '../waiting.ts';

/** A failed Job is replaced at this age. One that cannot start stalls the cluster at this age. */
const RETRY_MS = 30_000;
/** For this long after a restore begins, a failure that a retry may fix is not a stall. */
const FIRST_RETRIES_MS = 120_000;
/** Waits for a node, its network or a volume. A claim that is not found needs an administrator. */
const AWAITS_NODE = /cannot be scheduled(?!.*not found)|^Failed(AttachVolume|CreatePodSandBox)/;
const NAME_HASH_LENGTH = 8;
const RETRIES = 'the operator keeps retrying';

/** The error of `atomic admin restore` whose target has no space left. */
export const VOLUME_FULL = /the volume is full/;

/** The failures that a Job reports, which stay in the status while it is retried. */
const JOB_FAILURES: readonly RestoreFailure[] = [
  'AccessDenied',
  'NotFound',
  'StorageUnavailable',
  'Corrupt',
  'Ambiguous',
  'BackupsExist',
  'DestinationOwned',
  'TargetNotEmpty',
  'Failed',
];

/** The remedy for everything that needs another `restoreFrom`. */
export const RECREATE = 'delete the AtomicCluster and create it again';

/** A cluster with a pending restore. `uid` is its cluster ID and restore ID. */
export type Restoring = Observed & { readonly uid: string; readonly restore: RestoreView };

/** A Job that the restore needs. `doing` completes the sentence "the Job is ...". */
export type DesiredJob = {
  readonly name: string;
  readonly task: RestoreTask;
  readonly doing: string;
  /** What an administrator can do instead of fixing a failure of the Job. */
  readonly choices?: readonly string[];
  /** Undefined if the Job does not exist. */
  readonly view: RestoreJobView | undefined;
};

/** Returns undefined in the kubectl plugin, which does not read the objects of a restore. */
export function restoringOf(observed: Observed): Restoring | undefined {
  const { restore, uid } = observed;
  return restore === undefined || uid === undefined ? undefined : { ...observed, restore, uid };
}

/** Repeats what the operator last reported, for a caller that cannot plan a restore. */
export function reportedStep({ status }: Observed): Plan {
  return gate('Restore', status.operation?.message ?? 'the operator is preparing the first start');
}

export function step(action: Action, message: string): Plan {
  return act('Restore', message, action);
}

export function failure(
  restoreFailure: RestoreFailure,
  message: string,
  task: RestoreTask['type'] = 'restore',
): Plan {
  const ofTask = task === 'check' ? 'DestinationCheckFailed' : 'RestoreFailed';
  const reason = restoreFailure === 'DestinationOwned' ? restoreFailure : ofTask;
  return { stalled: { reason, message }, restoreFailure, requeueAfterMs: REQUEUE_IDLE_MS };
}

/**
 * Returns the Job for a task on the claim with `claimUid`. Its name changes with the spec, which may
 * correct the pod, and with the claim, so that a result never describes a replaced volume.
 */
export function desiredJob(
  { name: cluster, uid, generation, restore }: Restoring,
  { task, claimUid, doing }: { task: RestoreTask; claimUid: string; doing: string },
): DesiredJob {
  const hash = createHash('sha256').update(`${uid} ${generation} ${claimUid}`).digest('hex');
  const name = `${cluster}-${task.type}-${hash.slice(0, NAME_HASH_LENGTH)}`;
  return { name, task, doing, view: restore.jobs.find((job) => job.name === name) };
}

/** Deletes the other Jobs. Even a finished pod would keep its claim from being deleted. */
export function planOtherJobs(
  { restore }: Restoring,
  kept: readonly DesiredJob[],
): Plan | undefined {
  const other = restore.jobs.find((job) => !kept.some(({ name }) => name === job.name));
  return other && step(deletion(other), `deleting the Job ${other.name}`);
}

/** Starts all of these unfinished Jobs, and then follows the first. Undefined if there are none. */
export function planJobs(observed: Restoring, jobs: readonly DesiredJob[]): Plan | undefined {
  const job = jobs.find(({ view }) => view === undefined) ?? jobs[0];
  if (job === undefined) return undefined;
  const { name, task, doing, choices = [], view } = job;
  const progress = `the Job ${name} is ${doing}`;
  if (view === undefined) {
    const start = step({ type: 'startRestoreJob', job: name, task }, progress);
    return withLastFailure(observed, task, start);
  }
  const { outcome } = view;
  const ageMs = Date.parse(observed.now) - Date.parse(view.createdAt);
  switch (outcome.type) {
    case 'running':
      return withLastFailure(observed, task, gate('Restore', progress));
    case 'cannotStart': {
      const message = `the Job ${name} cannot start: ${outcome.message}`;
      if (ageMs < startDeadlineMs(outcome.message))
        return withLastFailure(observed, task, gate('Restore', message));
      const parts = [message, 'it starts as soon as the cause is fixed', ...choices];
      return failure('CannotStart', parts.join('; '), task.type);
    }
    case 'killed':
    case 'finished': {
      const plan = planFailedJob(observed, job, failureOf(task, outcome));
      if (ageMs < RETRY_MS) return plan;
      return { ...plan, action: deletion(view), requeueAfterMs: REQUEUE_LATER_MS };
    }
  }
}

function planFailedJob(observed: Restoring, job: DesiredJob, failed: JobFailure): Plan {
  const { name, task } = job;
  const { reason, message } = failed;
  const subject = task.type === 'check' ? 'the check of the destination' : `the Job ${name}`;
  const remedies = [...remediesOf(observed, job, failed), RETRIES];
  const text = `${subject} failed: ${message}; ${remedies.join('; ')}`;
  return mayRetryFirst(observed, failed) ? gate('Restore', text) : failure(reason, text, task.type);
}

function startDeadlineMs(cause: string): number {
  return AWAITS_NODE.test(cause) ? NODE_WAIT_MS : RETRY_MS;
}

/** After a waiver, the first failure of the check lets the cluster start, so it is not delayed. */
function mayRetryFirst({ spec, status, uid, now }: Restoring, failed: JobFailure): boolean {
  if (!['StorageUnavailable', 'Failed'].includes(failed.reason)) return false;
  if (VOLUME_FULL.test(failed.message) || spec.bootstrap?.ignoreBackupsFor === uid) return false;
  const elapsedMs = Date.parse(now) - Date.parse(status.operation?.startedAt ?? now);
  return elapsedMs < FIRST_RETRIES_MS && conditionOf(status, 'Stalled')?.status !== 'True';
}

type JobFailure = { readonly reason: RestoreFailure; readonly message: string };

/** The command advises another directory, which the spec cannot select. */
function remediesOf(
  { name }: Restoring,
  { task, choices = [] }: DesiredJob,
  { reason, message }: JobFailure,
): readonly string[] {
  // None of the usual choices gets past another owner.
  if (reason === 'DestinationOwned') return [`to add restoreFrom, ${RECREATE}`];
  if (task.type !== 'restore') return choices;
  if (VOLUME_FULL.test(message)) return ['increase spec.storage.size', ...choices];
  if (reason !== 'TargetNotEmpty') return choices;
  const claim = claimName(name, task.ordinal);
  return [
    `restore under another name, or delete the claim ${claim} if its data is not needed`,
    ...choices,
  ];
}

function failureOf(
  task: RestoreTask,
  outcome: Extract<RestoreJobView['outcome'], { type: 'killed' | 'finished' }>,
): JobFailure {
  if (outcome.type === 'killed') return { reason: 'Failed', message: outcome.message };
  const { result } = outcome;
  if (result.ok) return { reason: 'Failed', message: 'it reported an unexpected result' };
  const { reason, message } = result;
  if (task.type === 'check' && reason === 'TargetNotEmpty')
    return { reason: 'BackupsExist', message };
  return { reason: JOB_FAILURES.find((known) => known === reason) ?? 'Failed', message };
}

/** Keeps the cluster stalled during a retry, so that its conditions and alerts do not flap. */
function withLastFailure({ status, generation }: Observed, task: RestoreTask, plan: Plan): Plan {
  const { reason, message = '', observedGeneration } = conditionOf(status, 'Restored') ?? {};
  if (observedGeneration !== generation) return plan;
  const last = JOB_FAILURES.find((one) => one === reason);
  if (last === undefined || !message.endsWith(RETRIES)) return plan;
  return { ...failure(last, message, task.type), ...plan };
}

function deletion({ name, uid }: RestoreJobView): Action {
  return { type: 'deleteRestoreJob', job: name, uid };
}
