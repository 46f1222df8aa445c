// Derives the next state of a running backup from its Job.
import type { JobResult } from '../../proto/backup/job-result.ts';
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import type { JobObject, JobOutcome } from '../observation/job-outcome.ts';
import { locationText, reportedLocation } from '../resources/backup-location.ts';
import { completionOf } from './backup-object.ts';
import { failed, type BackupReason, type Transition } from './backup-status.ts';

/** Time in which a missing Secret, claim or image can be supplied, or a node can be added. */
const START_DEADLINE_MS = 10 * 60_000;
const ANOTHER = 'create another backup';

type ObservedJob = { readonly job: JobObject; readonly outcome: JobOutcome };

/** Returns the state of a backup whose Job exists. `nowMs` is in milliseconds since the epoch. */
export function progressOf(
  backup: AtomicBackupObject,
  { job, outcome }: ObservedJob,
  nowMs: number,
): Transition {
  const next = transitionOf(backup, { job, outcome }, nowMs);
  return { ...next, fields: { ...next.fields, jobName: job.metadata.name } };
}

/**
 * Returns whether a Job has been unable to start for so long that it must be deleted. The status
 * must already give the cause, which is lost with the Job.
 */
export function mustAbandon(
  backup: AtomicBackupObject,
  { job, outcome }: ObservedJob,
  nowMs: number,
): boolean {
  const ageMs = nowMs - Date.parse(job.metadata.creationTimestamp ?? '');
  const isRecorded = completionOf(backup)?.reason === 'CannotStart';
  return outcome.type === 'cannotStart' && isRecorded && ageMs >= START_DEADLINE_MS;
}

/** Returns the state of a backup whose Job was deleted before its result was recorded. */
export function withoutJob(backup: AtomicBackupObject): Transition {
  const last = completionOf(backup);
  if (last?.reason === 'CannotStart') {
    return failed('CannotStart', `${last.message}; the Job was deleted: ${ANOTHER}`);
  }
  const cause = `the Job ${backup.status?.jobName ?? ''} was deleted before its result was recorded`;
  return failed('JobKilled', `${cause}: ${ANOTHER}`);
}

function transitionOf(
  backup: AtomicBackupObject,
  { job, outcome }: ObservedJob,
  nowMs: number,
): Transition {
  switch (outcome.type) {
    case 'running':
      return outcome.lastFailure === undefined
        ? running('Running', `backing up to ${locationText(backup.status?.destination ?? {})}`)
        : running('Retrying', `retrying after a failed attempt: ${outcome.lastFailure}`);
    case 'cannotStart':
      return running(
        'CannotStart',
        `the Job cannot start (${outcome.message}): provide what it lacks, or correct the ` +
          'destination',
      );
    case 'killed':
      return failed('JobKilled', `${outcome.message}; ${ANOTHER}`);
    case 'finished':
      return outcome.result.ok
        ? completed(backup, { job, result: outcome.result }, nowMs)
        : failed(outcome.result.reason, outcome.result.message);
  }
}

function running(reason: BackupReason, message: string): Transition {
  return { phase: 'Running', reason, message };
}

function completed(
  { status }: AtomicBackupObject,
  { job, result }: { readonly job: JobObject; readonly result: JobResult & { readonly ok: true } },
  nowMs: number,
): Transition {
  const { sizeBytes, index, counters, oldestKept, warnings } = result;
  const location = status?.destination && reportedLocation(status.destination, result.location);
  if (location === undefined) {
    const cause = `the Job reported the location ${result.location}`;
    return failed('Failed', `${cause}, which is outside the destination or too long for the API`);
  }
  // The Job's creation is earlier than the start of the command, so it is a safe substitute.
  const startedMs = Date.parse(result.startedAt ?? '');
  const startedAt = Number.isNaN(startedMs)
    ? job.metadata.creationTimestamp
    : timestamp(new Date(startedMs));
  const completedAt = timestamp(new Date(nowMs));
  const summary = `verified ${counters} counters at index ${index} in ${locationText(location)}`;
  return {
    phase: 'Complete',
    reason: 'Verified',
    message: [summary, ...warnings.map((warning) => `warning: ${warning}`)].join('; '),
    fields: { location, sizeBytes, index, counters, startedAt, completedAt, oldestKept },
  };
}
