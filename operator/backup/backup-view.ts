import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { RecoveryProgress } from '../api/atomic-cluster-recovery.ts';
import type { AtomicClusterSpec } from '../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../api/cluster/cluster-status.ts';
import type { BackupSummary } from '../api/cluster/backup-spec.ts';
import { conditionOf } from '../api/conditions/condition.ts';
import { recordedProblem, RECOVERY } from '../api/conditions/recorded-problems.ts';
import type { ObjectMeta } from '../controller/kubernetes-object.ts';
import { isStoredIn } from '../resources/backup-location.ts';
import { belongsTo } from './backup-object.ts';

/** An AtomicCluster with a valid spec, to which the defaults have been applied. */
export type ValidCluster = {
  readonly metadata: ObjectMeta;
  readonly spec: AtomicClusterSpec;
  readonly status: AtomicClusterStatus;
};

/** The input of every decision about the backups that refer to one cluster name. */
export type BackupView = {
  readonly cluster: ValidCluster | 'missing' | 'invalid';
  /** Includes the backups of former clusters of the same name. */
  readonly backups: readonly AtomicBackupObject[];
  /** Default: none. */
  readonly recoveries?: readonly RecoveryProgress[];
  /** Milliseconds since the epoch. */
  readonly nowMs: number;
};

/** The view of a cluster that exists and is valid. */
export type ClusterBackups = BackupView & { readonly cluster: ValidCluster };

export type CompleteBackup = NonNullable<BackupSummary['lastComplete']>;

/** Returns the cluster's complete backups, oldest first, including the one in its status. */
export function completeBackups({ cluster, backups }: ClusterBackups): CompleteBackup[] {
  const recorded = cluster.status.backup?.lastComplete;
  const own = backups.filter((one) => belongsTo(one, cluster.status.clusterID));
  const complete = own.flatMap(({ metadata: { name }, status = {} }) => {
    const { phase, location, index = 0, counters = 0, startedAt } = status;
    const { lineage, version, destinationShared, missingBackup } = status;
    const origin = { lineage, version, destinationShared, missingBackup };
    if (phase !== 'Complete' || location === undefined || startedAt === undefined) return [];
    return [{ name, location, index, counters, startedAt, ...origin }];
  });
  return [...(recorded === undefined ? [] : [recorded]), ...complete].toSorted((a, b) =>
    a.startedAt.localeCompare(b.startedAt),
  );
}

/** Returns the newest complete backup in `spec.backup.destination`, if one is known. */
export function lastInDestination(view: ClusterBackups): CompleteBackup | undefined {
  const { destination } = view.cluster.spec.backup ?? {};
  if (destination === undefined) return undefined;
  return completeBackups(view).findLast(({ location }) => isStoredIn(location, destination));
}

/** Returns whether a recovery has not enabled writes yet, so that it can still be rolled back. */
export function isProvisional({ status }: ValidCluster): boolean {
  const isRecovering = recordedProblem(status, ...RECOVERY) !== undefined;
  return isRecovering && conditionOf(status, 'Available')?.status !== 'True';
}

/** Returns the lineage and the version that a backup records if it starts now. */
export function originOf(cluster: ValidCluster): Pick<CompleteBackup, 'lineage' | 'version'> {
  const { spec, status } = cluster;
  return {
    lineage: isProvisional(cluster) ? undefined : status.lineage?.id,
    // The status of a new cluster lacks the spec's version until all members run.
    version: status.imageDigest ?? status.version ?? spec.image.digest ?? spec.version,
  };
}

/** Returns the name of the backup whose writes an administrator has given up, if any. */
export function abandonedBackupOf({ status }: ValidCluster): string | undefined {
  const { acceptedAt, backup } = status.historyConflict ?? {};
  return acceptedAt === undefined ? undefined : backup;
}

/**
 * Returns whether the last backup in the destination is of the active lineage and version. The
 * version counts, because the next release may not read the format of the earlier backups.
 */
export function hasCurrentBackup(view: ClusterBackups): boolean {
  const last = lastInDestination(view);
  if (last === undefined || isProvisional(view.cluster)) return false;
  const abandoned = abandonedBackupOf(view.cluster);
  // Only another backup records that decision in the destination.
  if (abandoned !== undefined && abandoned === last.missingBackup) return false;
  const { lineage, version } = originOf(view.cluster);
  return last.lineage === lineage && last.version === version;
}
