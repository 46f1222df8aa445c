// Keeps the AtomicBackups in line with the storage. Only Jobs delete stored backups.
import { posix } from 'node:path';
import { isMissingFrom, ON_DEMAND_KEPT, type Retention } from '../../common/backup/retention.ts';
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { DEFAULT_RETENTION, type BackupPolicy } from '../api/cluster/backup-spec.ts';
import { byAge } from '../controller/kubernetes-object.ts';
import { isStoredIn } from '../resources/backup-location.ts';
import { belongsTo, isOnDemand, scheduledTimeOf } from './backup-object.ts';
import type { Transition } from './backup-status.ts';
import type { ClusterBackups } from './backup-view.ts';
import { originalBackupOf } from './restored-object.ts';
import { storedNameOf } from './stored-name.ts';

/** Number of failed scheduled backups that are kept for diagnosis, and of those in phase Unknown. */
const FAILED_KEPT = 3;
/** Number of complete AtomicBackups beyond the retention, while that is paused or fails. */
const SURPLUS_KEPT = 24;

/** A complete backup, with its folder and its name in the storage. Names sort by time. */
type Stored = {
  readonly backup: AtomicBackupObject;
  readonly folder: string;
  readonly name: string;
};

/** Returns the retention that a policy means. On a short schedule, the default count alone would cover minutes. */
export function retentionOf({ retention }: BackupPolicy): Retention {
  const { count, hourly, daily } = retention;
  const isDefault =
    count === DEFAULT_RETENTION.count && hourly === undefined && daily === undefined;
  return isDefault ? DEFAULT_RETENTION : retention;
}

/** Returns the stored names of the cluster's newest backups on demand in the destination of a policy. */
export function onDemandNamesOf(
  { cluster, backups }: ClusterBackups,
  { destination }: BackupPolicy,
): string[] {
  return backups
    .filter((one) => isOnDemand(one) && belongsTo(one, cluster.status.clusterID))
    .flatMap(({ status }) => (status?.phase === 'Complete' ? (status.location ?? []) : []))
    .filter((location) => isStoredIn(location, destination))
    .map((location) => storedNameOf(location))
    .toSorted()
    .slice(-ON_DEMAND_KEPT);
}

/** Returns the complete backups that the Job of a later backup has deleted from the storage. */
export function expiredBackups(
  backups: readonly AtomicBackupObject[],
): readonly { readonly backup: AtomicBackupObject; readonly transition: Transition }[] {
  const stored = backups.flatMap((backup) => storedOf(backup) ?? []);
  // The last Job that applied retention to each folder.
  const lastByFolder = new Map(
    stored
      .filter(({ backup }) => backup.status?.oldestKept !== undefined)
      .toSorted((a, b) => byCompletion(a.backup, b.backup))
      .map(({ folder, backup }) => [folder, backup]),
  );
  return stored.flatMap(({ backup, folder, name }) => {
    const last = lastByFolder.get(folder);
    if (last === undefined || byCompletion(backup, last) >= 0) return [];
    const { oldestKept = '', kept } = last.status ?? {};
    if (name >= oldestKept && (kept === undefined || !isMissingFrom(kept, name))) return [];
    const message =
      `this backup was no longer in the storage after ${last.metadata.name} had applied the ` +
      'retention rules';
    return [{ backup, transition: { phase: 'Expired', reason: 'Expired', message } }];
  });
}

/**
 * Returns those of the operator's AtomicBackups to delete: the expired ones, all but the last
 * failures, and a surplus of complete ones, whose data stays in the storage.
 */
export function obsoleteBackups({
  cluster: { spec, status },
  backups,
}: ClusterBackups): readonly AtomicBackupObject[] {
  // A time that the cluster's status has not recorded would be scheduled again.
  const recordedMs = Date.parse(status.backup?.lastScheduleTime ?? '');
  const scheduled = backups
    .filter((backup) => (scheduledTimeOf(backup) ?? Infinity) <= recordedMs)
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .toSorted(byAge);
  const inPhase = (phase: string) => scheduled.filter((one) => one.status?.phase === phase);
  const surplus = surplusOf(
    inPhase('Complete').filter((one) => belongsTo(one, status.clusterID)),
    spec.backup,
  );
  const withoutResult = ['Failed', 'Unknown'].flatMap((phase) =>
    inPhase(phase).slice(0, -FAILED_KEPT),
  );
  const restored = inPhase('Complete').filter((one) => isPassedByRetention(one, backups));
  return [...inPhase('Expired'), ...withoutResult, ...restored, ...surplus];
}

/** An object that was restored without its status cannot expire, because its folder is unknown. */
function isPassedByRetention(
  backup: AtomicBackupObject,
  all: readonly AtomicBackupObject[],
): boolean {
  const name = originalBackupOf(backup);
  if (name === undefined || backup.status?.location !== undefined) return false;
  return all.some(({ status }) => name < (status?.oldestKept ?? ''));
}

/** The oldest ones stay, because they precede whatever has stopped the retention. */
function surplusOf(
  complete: readonly AtomicBackupObject[],
  policy: BackupPolicy | undefined,
): readonly AtomicBackupObject[] {
  if (policy === undefined) return [];
  const { count, hourly = 0, daily = 0 } = retentionOf(policy);
  return complete
    .filter(({ status }) => status?.location && isStoredIn(status.location, policy.destination))
    .slice(count + hourly + daily, -SURPLUS_KEPT);
}

function storedOf(backup: AtomicBackupObject): Stored | undefined {
  const { phase, location } = backup.status ?? {};
  if (phase !== 'Complete' || location === undefined) return undefined;
  const { s3, volume } = location;
  const [storage, path] =
    s3 === undefined
      ? [`claim ${volume?.claimName ?? ''}`, volume?.path ?? '']
      : [`endpoint ${s3.endpoint ?? ''}`, s3.url];
  return { backup, folder: `${storage} ${posix.dirname(path)}`, name: posix.basename(path) };
}

function byCompletion(a: AtomicBackupObject, b: AtomicBackupObject): number {
  return (a.status?.completedAt ?? '').localeCompare(b.status?.completedAt ?? '') || byAge(a, b);
}
