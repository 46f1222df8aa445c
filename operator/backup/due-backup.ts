// Decides when the operator creates a backup: by the schedule, or as the first of a lineage.
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { BackupPolicy } from '../api/cluster/backup-spec.ts';
import { conditionOf } from '../api/conditions/condition.ts';
import { locationRejection } from '../resources/backup-location.ts';
import { obstacleOf } from './admission.ts';
import { firstBackup, isUnfinished, scheduledBackup, scheduledTimeOf } from './backup-object.ts';
import {
  abandonedBackupOf,
  hasCurrentBackup,
  originOf,
  type ClusterBackups,
} from './backup-view.ts';
import { parseSchedule, type ParsedSchedule } from './schedule.ts';

/** A first backup that fails is tried once in each such period, and after a change of its settings. */
const RETRY_PERIOD_MS = 5 * 60_000;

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

/** The backup to create now, and the time at which the next one may be due. */
type Due = { readonly backup?: AtomicBackupObject | undefined; readonly nextMs?: number };

/** Returns what is due. No backup is due while another is unfinished. */
export function dueBackup(view: ClusterBackups): Due {
  const { cluster, backups } = view;
  const policy = cluster.spec.backup;
  if (policy === undefined || policy.suspend) return {};
  const [scheduled, first] = [dueBySchedule(view, policy), dueFirst(view, policy)];
  const nextMs = Math.min(scheduled.nextMs ?? Infinity, first.nextMs ?? Infinity);
  const mustWait = obstacleOf(cluster) !== undefined || backups.some(isUnfinished);
  const backup = mustWait ? undefined : (scheduled.backup ?? first.backup);
  return { backup, ...(nextMs < Infinity && { nextMs }) };
}

/** As in a CronJob with `concurrencyPolicy: Forbid`, only the latest missed time is run. */
function dueBySchedule(view: ClusterBackups, policy: BackupPolicy): Due {
  const { cluster, nowMs } = view;
  const schedule = scheduleOf(policy);
  if (schedule?.ok !== true) return {};
  const nextMs = schedule.next(nowMs);
  const createdMs = Date.parse(cluster.metadata.creationTimestamp ?? '');
  const dueMs = schedule.latestDue(Math.max(createdMs, lastScheduleTime(view) ?? 0), nowMs);
  return dueMs === undefined ? { nextMs } : { nextMs, backup: scheduledBackup(cluster, dueMs) };
}

/** A backup is due until the destination has one of the active lineage and version. */
function dueFirst(view: ClusterBackups, { destination, takeOverFrom }: BackupPolicy): Due {
  const { cluster, backups, nowMs } = view;
  const { lineage } = cluster.status;
  // A read-only recovery is not available. It may still be rolled back.
  if (lineage === undefined || conditionOf(cluster.status, 'Available')?.status !== 'True')
    return {};
  if (hasCurrentBackup(view) || locationRejection(destination) !== undefined) return {};
  const period = Math.floor(nowMs / RETRY_PERIOD_MS);
  const origin = { ...originOf(cluster), abandoned: abandonedBackupOf(cluster) };
  const attempt = [cluster.metadata.uid, origin, destination, takeOverFrom, period];
  const backup = firstBackup(cluster, nowMs, attempt);
  const wasTried = backups.some(({ metadata }) => metadata.name === backup.metadata.name);
  return { backup: wasTried ? undefined : backup, nextMs: (period + 1) * RETRY_PERIOD_MS };
}
