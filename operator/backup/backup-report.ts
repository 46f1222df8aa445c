// Computes `status.backup`, and finds what is wrong with the backups of a cluster.
import { isHibernating } from '../api/conditions/recorded-problems.ts';
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { BackupSummary } from '../api/cluster/backup-spec.ts';
import { byAge } from '../controller/kubernetes-object.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import type { BackupReport } from '../observation/observed.ts';
import { locationRejection } from '../resources/backup-location.ts';
import { obstacleOf } from './admission.ts';
import { belongsTo, completionOf, isUnfinished } from './backup-object.ts';
import { completeBackups, lastInDestination, type ClusterBackups } from './backup-view.ts';
import { lastScheduleTime, scheduleOf } from './due-backup.ts';
import { isRestored } from './restored-object.ts';
import type { ParsedSchedule, Schedule } from './schedule.ts';

/** Time after a scheduled time by which a backup should be complete. */
const OVERDUE_MS = 60 * 60_000;
/** A Job's clock may be behind, so that its backup seems to precede the time that it is for. */
const CLOCK_SKEW_MS = 60_000;

const SHARED =
  'another cluster with this namespace and name has written to spec.backup.destination. ' +
  'If you recreate this cluster from its backups, it may stall or restore the other ' +
  "cluster's data. Delete one of the two clusters, or give it a destination of its own. " +
  "Then move that cluster's backups out of this destination " +
  '(docs/guides/backup.md#shared-destinations)';

type LastComplete = BackupSummary['lastComplete'];
type BackupHealth = NonNullable<BackupReport['problem']>;

export function backupReport(all: ClusterBackups): BackupReport {
  const { spec, status } = all.cluster;
  const backups = all.backups.filter((one) => belongsTo(one, status.clusterID)).toSorted(byAge);
  const view = { ...all, backups };
  const schedule = scheduleOf(spec.backup);
  const lastComplete = completeBackups(view).at(-1);
  const lastMs = lastScheduleTime(view);
  const isActive = schedule?.ok === true && !isSuspended(view) && !spec.paused;
  const summary = {
    ...(lastComplete !== undefined && { lastComplete }),
    ...(lastMs !== undefined && { lastScheduleTime: timestamp(new Date(lastMs)) }),
    ...(isActive && { nextScheduleTime: timestamp(new Date(schedule.next(view.nowMs))) }),
  };
  return {
    problem: healthOf(view, schedule, lastComplete),
    summary: Object.keys(summary).length === 0 ? undefined : summary,
  };
}

function healthOf(
  view: ClusterBackups,
  schedule: ParsedSchedule | undefined,
  last: LastComplete,
): BackupHealth | undefined {
  const policy = view.cluster.spec.backup;
  if (policy === undefined) return undefined;
  if (schedule?.ok === false) return { kind: 'BackupSettingsInvalid', message: schedule.message };
  const rejection = locationRejection(policy.destination);
  if (rejection !== undefined) {
    return { kind: 'BackupSettingsInvalid', message: `spec.backup.destination: ${rejection}` };
  }
  const newest =
    last === undefined
      ? noBackupText(view)
      : `the newest complete backup is ${last.name}, from ${last.startedAt}${warningsOf(view)}`;
  const problem = problemOf(view, schedule, last);
  if (problem !== undefined) return { ...problem, message: `${problem.message}; ${newest}` };
  if (last === undefined) return { kind: 'NoBackup', message: `${newest}: ${delayOf(view)}` };
  return warningsOf(view) === '' ? undefined : { kind: 'BackupWarning', message: newest };
}

function noBackupText({ backups }: ClusterBackups): string {
  return backups.some(isRestored)
    ? 'the destination may hold earlier backups, but none was taken since the namespace was restored'
    : 'no backup is complete';
}

function wasSkipped(backup: AtomicBackupObject): boolean {
  const { reason } = completionOf(backup) ?? {};
  return reason === 'Restored' || reason === 'Superseded';
}

/** Repeats the warnings of the last backup in the destination, with a leading separator. */
function warningsOf(view: ClusterBackups): string {
  const { name = '' } = lastInDestination(view) ?? {};
  const backup = view.backups.find(({ metadata }) => metadata.name === name);
  const [, text] = /; (warning: .*)/s.exec((backup && completionOf(backup))?.message ?? '') ?? [];
  return text === undefined ? '' : `; ${name} has a ${text}`;
}

function problemOf(
  view: ClusterBackups,
  schedule: Schedule | undefined,
  last: LastComplete,
): BackupHealth | undefined {
  const failure = failureOf(view, last);
  if (failure?.kind === 'BackupDestinationOwned') return failure;
  if (failure === undefined && lastInDestination(view)?.destinationShared === true) {
    return { kind: 'BackupDestinationShared', message: SHARED };
  }
  if (schedule !== undefined && isSuspended(view)) {
    const field = isHibernating(view.cluster) ? 'spec.hibernate' : 'spec.backup.suspend';
    return { kind: 'BackupSuspended', message: `${field} suspends the schedule` };
  }
  return failure ?? (schedule && overdueOf(view, schedule, last));
}

function overdueOf(
  view: ClusterBackups,
  schedule: Schedule,
  last: LastComplete,
): BackupHealth | undefined {
  const dueMs = schedule.next(coveredUntilMs(view, last));
  if (view.nowMs < dueMs + OVERDUE_MS) return undefined;
  const due = timestamp(new Date(dueMs));
  return { kind: 'BackupOverdue', message: `a backup was due at ${due}: ${delayOf(view)}` };
}

function isSuspended({ cluster }: ClusterBackups): boolean {
  return isHibernating(cluster) || cluster.spec.backup?.suspend === true;
}

/** Describes the last backup to the cluster's destination that has ended, if it failed. */
function failureOf(view: ClusterBackups, last: LastComplete): BackupHealth | undefined {
  const ended = view.backups
    .filter((backup) => !isUnfinished(backup) && backup.spec?.destination === undefined)
    .findLast((backup) => !wasSkipped(backup));
  if (ended?.status?.phase !== 'Failed') return undefined;
  // A later backup may have succeeded whose AtomicBackup was deleted.
  const failedAt = ended.status.conditions?.find(({ type }) => type === 'Stalled');
  const isLatest = (failedAt?.lastTransitionTime ?? '') >= (last?.startedAt ?? '');
  return isLatest ? healthAfterFailure(ended) : undefined;
}

function healthAfterFailure(backup: AtomicBackupObject): BackupHealth {
  const { reason, message: cause = '' } = completionOf(backup) ?? {};
  const message = `the backup ${backup.metadata.name} failed: ${cause}`;
  return {
    kind: reason === 'DestinationOwned' ? 'BackupDestinationOwned' : 'BackupFailed',
    message,
  };
}

function coveredUntilMs({ cluster }: ClusterBackups, last: LastComplete): number {
  return last === undefined
    ? Date.parse(cluster.metadata.creationTimestamp ?? '')
    : Date.parse(last.startedAt) + CLOCK_SKEW_MS;
}

/** Says what the next backup is waiting for. */
function delayOf({ cluster, backups }: ClusterBackups): string {
  const unfinished = backups.find(isUnfinished);
  if (unfinished !== undefined) {
    const { message = 'just created' } = completionOf(unfinished) ?? {};
    return `${unfinished.metadata.name} is not finished (${message})`;
  }
  const obstacle = obstacleOf(cluster);
  if (obstacle !== undefined) return `the cluster ${obstacle}`;
  if (cluster.status.leader === undefined) return 'the cluster has no leader';
  return `to take one now, run kubectl atomic backup ${cluster.metadata.name}`;
}
