// The plans that all kinds of restores share, and how they report their Jobs.
import { createHash } from 'node:crypto';
import { conditionOf } from '../../../api/conditions/condition.ts';
import type { Observed, RestoreView } from '../../../observation/observed.ts';
import { claimName } from '../../../api/names.ts';
import type { RestoreTask } from '../../../jobs/kinds/restore-job.ts';
import type { Action, Plan, RestoreFailure } from '../action.ts';
import { blocked, gate, REQUEUE_LATER_MS, act } from '../waiting.ts';
import { planJob } from '../../../jobs/plan-job.ts';
import type { JobFailure, ObservedJob } from '../../../observation/jobs/job-state.ts';
import { sinceSpecChangeMs } from '../../../observation/progress.ts';
import { explained } from '../../diagnose/finding.ts';

/** A Job that lacks something other than a node or a volume stalls the cluster after this time. */
const START_GRACE_MS = 30_000;
/** For this long after a restore begins or its spec changes, a failure that a retry may fix is not a stall. */
const FIRST_RETRIES_MS = 120_000;
/** The reasons of the events with which a pod waits for its volume or the network of its node. */
const AWAITS_NODE = /^Failed(AttachVolume|CreatePodSandBox)/;
const NAME_HASH_LENGTH = 8;
const RETRIES = 'The operator keeps retrying';

/** The failures that a Job reports and that are states of a restore. */
const JOB_FAILURES: readonly RestoreFailure[] = [
  'AccessDenied',
  'NotFound',
  'StorageUnavailable',
  'Corrupt',
  'Ambiguous',
  'BackupsExist',
  'DestinationOwned',
  'TargetNotEmpty',
  'CannotStart',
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
  readonly view: ObservedJob | undefined;
};

/** Returns undefined if the objects of a restore were not observed. */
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
  const kind = restoreFailure === 'DestinationOwned' ? restoreFailure : ofTask;
  return { ...blocked(explained(kind, message)), restoreFailure };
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
  return { name, task, doing, view: restore.jobs.find((job) => job.metadata.name === name) };
}

/** Deletes the other Jobs. Even a finished pod would keep its claim from being deleted. */
export function planOtherJobs(
  { restore }: Restoring,
  kept: readonly DesiredJob[],
): Plan | undefined {
  const other = restore.jobs.find((job) => !kept.some(({ name }) => name === job.metadata.name));
  return other && step(deletion(other), `deleting the Job ${other.metadata.name}`);
}

/** Starts all of these unfinished Jobs, and then follows the first. Undefined if there are none. */
export function planJobs(observed: Restoring, jobs: readonly DesiredJob[]): Plan | undefined {
  const job = jobs.find(({ view }) => view === undefined) ?? jobs[0];
  if (job === undefined) return undefined;
  const { name, task, view } = job;
  const next = planJob(view, Date.parse(observed.now));
  const start = { type: 'startRestoreJob', job: name, task } as const;
  if (view === undefined) return step(start, progressOf(job));
  if (next.failure === undefined) return gate('Restore', progressOf(job));
  // A short wait changes no report, so that conditions and alerts do not flap during a retry.
  const reported = isShortWait(observed, view) ? view.earlier.failure : next.failure;
  const plan =
    reported === undefined
      ? gate('Restore', `the Job ${name} cannot start: ${next.failure.message}`)
      : planFailedJob(observed, job, failureOf(task, reported));
  if (next.type !== 'replace') return plan;
  const replaces = { uid: view.metadata.uid ?? '', earlier: next.earlier };
  return { ...plan, action: { ...start, replaces }, requeueAfterMs: REQUEUE_LATER_MS };
}

function progressOf({ name, doing }: DesiredJob): string {
  return `the Job ${name} is ${doing}`;
}

function isShortWait({ now }: Restoring, { phase, failure: cause, sinceMs }: ObservedJob): boolean {
  if (cause?.reason !== 'CannotStart') return false;
  // A claim that the scheduler has not found needs an administrator.
  const awaitsNode =
    phase === 'unscheduled'
      ? !cause.message.includes('not found')
      : AWAITS_NODE.test(cause.message);
  return awaitsNode || Date.parse(now) - sinceMs < START_GRACE_MS;
}

function planFailedJob(observed: Restoring, job: DesiredJob, failed: Reported): Plan {
  const { name, task } = job;
  const { reason, message } = failed;
  const subject = task.type === 'check' ? 'the check of the destination' : `the Job ${name}`;
  const remedies = [RETRIES, ...remediesOf(observed, job, failed)];
  const verb = reason === 'CannotStart' ? 'cannot start' : 'failed';
  const text = `${subject} ${verb}: ${message}. ${remedies.join('. ')}`;
  return mayRetryFirst(observed, failed) ? gate('Restore', text) : failure(reason, text, task.type);
}

/** After a waiver, the first failure of the check lets the cluster start, so it is not delayed. */
function mayRetryFirst(observed: Restoring, failed: Reported): boolean {
  const { spec, status, uid, now } = observed;
  if (!['StorageUnavailable', 'Failed'].includes(failed.reason)) return false;
  if (failed.isVolumeFull || spec.bootstrap?.ignoreBackupsFor === uid) return false;
  const sinceStartMs = Date.parse(now) - Date.parse(status.operation?.startedAt ?? now);
  const elapsedMs = Math.min(sinceStartMs, sinceSpecChangeMs(observed));
  return elapsedMs < FIRST_RETRIES_MS && conditionOf(status, 'Stalled')?.status !== 'True';
}

type Reported = Omit<JobFailure, 'reason'> & { readonly reason: RestoreFailure };

/** The command advises another directory, which the spec cannot select. */
function remediesOf(
  { name }: Restoring,
  { task, choices = [] }: DesiredJob,
  { reason, isVolumeFull }: Reported,
): readonly string[] {
  // None of the usual choices gets past another owner.
  if (reason === 'DestinationOwned') return [`To add restoreFrom, ${RECREATE}`];
  if (task.type !== 'restore') return choices;
  if (isVolumeFull) return ['Increase spec.storage.size', ...choices];
  if (reason !== 'TargetNotEmpty') return choices;
  const claim = claimName(name, task.ordinal);
  return [
    `Restore under another name, or delete the claim ${claim} if its data is not needed`,
    ...choices,
  ];
}

function failureOf(task: RestoreTask, { reason, ...rest }: JobFailure): Reported {
  if (task.type === 'check' && reason === 'TargetNotEmpty')
    return { reason: 'BackupsExist', ...rest };
  return { reason: JOB_FAILURES.find((known) => known === reason) ?? 'Failed', ...rest };
}

export function deletion({ metadata: { name, uid = '' } }: ObservedJob): Action {
  return { type: 'deleteRestoreJob', job: name, uid };
}
