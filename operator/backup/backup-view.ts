import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import type { AtomicClusterSpec, AtomicClusterStatus } from '../api/atomic-cluster.ts';
import type { ObjectMeta } from '../controller/kubernetes-object.ts';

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
