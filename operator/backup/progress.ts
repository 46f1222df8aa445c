// Derives the next state of a running backup from its Job.
import { unpackKept } from '../../common/backup/retention.ts';
import type { JobResult } from '../../common/backup/job-result.ts';
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import {
  cannotStart,
  resultOf,
  type JobFailure,
  type ObservedJob,
} from '../observation/jobs/job-state.ts';
import { locationText, reportedLocation } from '../resources/backup-location.ts';
import { integrityProblemOf } from './admission.ts';
import { completionOf, jobNameOf } from './backup-object.ts';
import { failed, type BackupReason, type Transition } from './backup-status.ts';
import type { BackupView } from './backup-view.ts';
import { planJob } from '../jobs/plan-job.ts';

const ANOTHER = 'create another backup';
/** Only a result tells what a Job has changed. The next one marks the deleted backups as Expired. */
const UNKNOWN_EFFECT = `it may have stored a backup and deleted older ones: ${ANOTHER}`;

/** Returns the state of a backup whose Job exists. `nowMs` is in milliseconds since the epoch. */
export function progressOf(
  backup: AtomicBackupObject,
  observed: ObservedJob,
  nowMs: number,
): Transition {
  const next = transitionOf(backup, observed, nowMs);
  return { ...next, fields: { ...next.fields, jobName: observed.metadata.name } };
}

/** Returns the state of a backup whose Job runs or is about to. */
export function started(backup: AtomicBackupObject): Transition {
  const message = `backing up to ${locationText(backup.status?.destination ?? {})}`;
  return { ...running('Running', message), fields: { jobName: jobNameOf(backup) } };
}

export function notCreated({ message, isTransient = false }: JobFailure): Transition {
  return isTransient
    ? running('CannotStart', message)
    : failed('CannotStart', `${message}, then ${ANOTHER}`);
}

/** Returns the state of a backup whose Job was deleted before its result was recorded. */
export function withoutJob(backup: AtomicBackupObject): Transition {
  const last = completionOf(backup);
  if (last?.reason === 'CannotStart') return finalFailure(cannotStart(last.message));
  const cause = `the Job ${backup.status?.jobName ?? ''} was deleted before its result was recorded`;
  return failed('JobKilled', `${cause}; ${UNKNOWN_EFFECT}`);
}

/** Adds the warnings about a complete backup that its Job cannot give. */
export function withWarnings(next: Transition, { cluster }: BackupView): Transition {
  if (next.phase !== 'Complete' || typeof cluster === 'string') return next;
  const problem = integrityProblemOf(cluster);
  if (problem === undefined) return next;
  const warning = `the cluster reports ${problem}, so the backup may lack acknowledged writes`;
  return { ...next, message: `${next.message}; warning: ${warning}` };
}

function transitionOf(backup: AtomicBackupObject, job: ObservedJob, nowMs: number): Transition {
  const result = resultOf(job);
  if (result?.ok === true) return completed(backup, { job, result }, nowMs);
  const { type, failure } = planJob(job, nowMs);
  if (failure === undefined) return started(backup);
  if (type === 'failed') return finalFailure(failure);
  if (failure.reason !== 'CannotStart')
    return running('Retrying', `retrying after a failed attempt: ${failure.message}`);
  return running(
    'CannotStart',
    `the Job cannot start (${failure.message}). Later backups wait for this backup. ` +
      'Provide what the Job lacks. If the destination is wrong, run kubectl delete ' +
      `atomicbackup ${backup.metadata.name} and create another backup`,
  );
}

function finalFailure({ reason, message }: JobFailure): Transition {
  if (reason === 'CannotStart')
    return failed(reason, `${message}; the Job was deleted: ${ANOTHER}`);
  if (reason === 'JobKilled') return failed(reason, `${message}; ${UNKNOWN_EFFECT}`);
  // Only other commands select among backups.
  return failed(reason === 'Ambiguous' ? 'Failed' : reason, message);
}

function running(reason: BackupReason, message: string): Transition {
  return { phase: 'Running', reason, message };
}

function completed(
  { spec, status }: AtomicBackupObject,
  {
    job,
    result,
  }: { readonly job: ObservedJob; readonly result: JobResult & { readonly ok: true } },
  nowMs: number,
): Transition {
  const { sizeBytes, index, counters, oldestKept, destinationShared, warnings } = result;
  const kept = result.packedKept ? unpackKept(result.packedKept) : result.kept;
  const location = status?.destination && reportedLocation(status.destination, result.location);
  if (location === undefined) {
    const cause = `the Job reported the location ${result.location}`;
    return failed('Failed', `${cause}, which is outside the destination or too long for the API`);
  }
  // A time from a node's wrong clock would hide later backups and failures. The Job's creation is
  // earlier than the start of the command, so it is a safe substitute.
  const { creationTimestamp: createdAt } = job.metadata;
  const startedMs = Date.parse(result.startedAt ?? '');
  const isPlausible = startedMs >= Date.parse(createdAt ?? '') && startedMs <= nowMs;
  const startedAt = isPlausible ? timestamp(new Date(startedMs)) : createdAt;
  const completedAt = timestamp(new Date(nowMs));
  const summary = `verified ${counters} counters at index ${index} in ${locationText(location)}`;
  return {
    phase: 'Complete',
    reason: 'Verified',
    message: [summary, ...warnings.map((warning) => `warning: ${warning}`)].join('; '),
    fields: {
      location,
      sizeBytes,
      index,
      counters,
      startedAt,
      completedAt,
      oldestKept,
      kept,
      destinationShared,
      // Decisions are recorded only in the cluster's own destination.
      missingBackup: spec?.destination === undefined ? result.missingBackup : undefined,
    },
  };
}
