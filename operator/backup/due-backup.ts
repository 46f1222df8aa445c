// Decides when the schedule of a cluster creates a backup.
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { BackupPolicy } from '../api/backup-spec.ts';
import { obstacleOf } from './admission.ts';
import { isUnfinished, scheduledBackup, scheduledTimeOf } from './backup-object.ts';
import type { ClusterBackups } from './backup-view.ts';
import { parseSchedule, type ParsedSchedule } from './schedule.ts';

/** Returns the schedule of a policy, or undefined if it has none. */
export function scheduleOf(policy: BackupPolicy | undefined): ParsedSchedule | undefined {
  return policy?.schedule === undefined
    ? undefined
    : parseSchedule(policy.schedule, policy.timeZone);
}

/**
 * Returns the last time for which a backup was created, in milliseconds since the epoch. The status
 * remembers it after the backup is deleted. A future time is ignored; it would stop the schedule.
 */
export function lastScheduleTime({ cluster, backups, nowMs }: ClusterBackups): number | undefined {
  const recordedMs = Date.parse(cluster.status.backup?.lastScheduleTime ?? '');
  const times = [recordedMs, ...backups.flatMap((backup) => scheduledTimeOf(backup) ?? [])];
  return times
    .filter((timeMs) => timeMs <= nowMs)
    .toSorted((a, b) => a - b)
    .at(-1);
}

/**
 * Returns the backup to create now, if any, and the next scheduled time. As in a CronJob with
 * `concurrencyPolicy: Forbid`, only the latest missed time is run, once no backup is unfinished.
 */
export function dueBackup(view: ClusterBackups): {
  readonly backup?: AtomicBackupObject;
  readonly nextMs?: number;
} {
  const { cluster, backups, nowMs } = view;
  const policy = cluster.spec.backup;
  const schedule = scheduleOf(policy);
  if (schedule?.ok !== true || policy?.suspend === true) return {};
  const nextMs = schedule.next(nowMs);
  if (obstacleOf(cluster) !== undefined || backups.some(isUnfinished)) return { nextMs };
  const createdMs = Date.parse(cluster.metadata.creationTimestamp ?? '');
  const dueMs = schedule.latestDue(Math.max(createdMs, lastScheduleTime(view) ?? 0), nowMs);
  return dueMs === undefined ? { nextMs } : { nextMs, backup: scheduledBackup(cluster, dueMs) };
}
