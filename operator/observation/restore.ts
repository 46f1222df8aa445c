import { ATOMIC_BACKUP, type AtomicBackupObject } from '../api/atomic-backup.ts';
import type { RestoreSource } from '../api/backup-spec.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { CLAIMS } from '../resources/resource-types.ts';
import type { ClaimObject, ClusterObjects } from './kubernetes-objects.ts';
import { claimView } from './kubernetes-view.ts';
import type { Observed, RestoreView } from './observed.ts';
import { observeRestoreJobs } from './restore-jobs.ts';

type Cluster = Pick<Observed, 'namespace' | 'name' | 'spec' | 'status' | 'statefulSet' | 'group'>;

/** Returns the source of the restore, unless there is a sign that servers have started. */
export function pendingRestore(cluster: Cluster): RestoreSource | undefined {
  const { spec, status, statefulSet, group } = cluster;
  const hasStarted = (statefulSet ?? group ?? status.lineage) !== undefined;
  return hasStarted ? undefined : spec.bootstrap?.restoreFrom;
}

/**
 * Reads the objects of a pending restore; returns undefined without a request if there is none.
 * The caches would not do: they lack claims without the operator's labels, and a lagging cache
 * could hide that a volume holds data.
 */
export async function observeRestore(
  cluster: Cluster,
  objects: ClusterObjects,
  api: KubernetesApi,
): Promise<RestoreView | undefined> {
  const source = pendingRestore(cluster);
  if (source === undefined) return undefined;
  const { namespace, name } = cluster;
  const { items } = await api.list<ClaimObject>(CLAIMS, { namespace });
  const claimsOf = (owner: string) =>
    items
      .flatMap((claim) => claimView(objects, claim, owner) ?? [])
      .sort((a, b) => a.ordinal - b.ordinal);
  const { volumes, backupName } = source;
  const backup =
    backupName === undefined
      ? undefined
      : await api.get<AtomicBackupObject>(ATOMIC_BACKUP, { namespace, name: backupName });
  return {
    claims: claimsOf(name),
    copies: volumes === undefined ? [] : claimsOf(volumes.clusterName ?? name),
    backup: backup && (backup.status ?? {}),
    jobs: await observeRestoreJobs(api, cluster),
  };
}
