import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { AtomicClusterSpec, AtomicClusterStatus } from '../api/atomic-cluster.ts';
import type { BackupSummary } from '../api/backup-spec.ts';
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
    const {
      phase,
      location,
      index = 0,
      counters = 0,
      startedAt,
      lineage,
      destinationShared,
    } = status;
    if (phase !== 'Complete' || location === undefined || startedAt === undefined) return [];
    return [{ name, location, index, counters, startedAt, lineage, destinationShared }];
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
