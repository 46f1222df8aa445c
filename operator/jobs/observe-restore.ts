import { ATOMIC_BACKUP, type AtomicBackupObject } from '../api/atomic-backup.ts';
import { LABELS, ordinalOf } from '../api/names.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { CLAIMS, PODS } from '../resources/resource-types.ts';
import type { ClaimObject, ClusterObjects } from '../observation/kubernetes-objects.ts';
import { claimView } from '../observation/kubernetes-view.ts';
import type { Observed, RestoreView } from '../observation/observed.ts';
import { JobRunner } from './job-runner.ts';
import type { ObservedJob } from '../observation/jobs/job-state.ts';

type Cluster = Pick<
  Observed,
  'namespace' | 'name' | 'uid' | 'spec' | 'status' | 'statefulSet' | 'claims' | 'group' | 'now'
>;

/**
 * Returns whether Jobs decide with which data a new cluster starts. That remains true after an edit
 * of the spec has abandoned a restore, whose Job and claim must be removed first.
 */
export function isRestorePending(cluster: Cluster): boolean {
  const { uid, spec, status, statefulSet, claims, group } = cluster;
  if ((statefulSet ?? group ?? status.lineage) !== undefined) return false;
  if ((spec.bootstrap?.restoreFrom ?? spec.backup) !== undefined) return true;
  const hasBegun = uid !== undefined && status.clusterID === uid;
  return hasBegun || claims.some(({ staging }) => staging !== undefined);
}

/** Pods can also exist before the check, for example if `spec.backup` is added while they start. */
function mayCheckDestination({ spec, status, group }: Cluster): boolean {
  return spec.backup !== undefined && (group ?? status.lineage) === undefined;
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
  if (!isRestorePending(cluster) && !mayCheckDestination(cluster)) return undefined;
  const { namespace, name } = cluster;
  const { items } = await api.list<ClaimObject>(CLAIMS, { namespace });
  const claimsOf = (owner: string) =>
    items
      .flatMap((claim) => claimView(objects, claim, owner) ?? [])
      .sort((a, b) => a.ordinal - b.ordinal);
  const { volumes, backupName } = cluster.spec.bootstrap?.restoreFrom ?? {};
  const source = volumes?.clusterName ?? name;
  const backup =
    backupName === undefined
      ? undefined
      : await api.get<AtomicBackupObject>(ATOMIC_BACKUP, { namespace, name: backupName });
  const runner = new JobRunner('restore', { api, observation: cluster });
  const jobs: ObservedJob[] = [];
  for (const job of await runner.list()) jobs.push(await runner.track(job));
  return {
    claims: claimsOf(name),
    copies: volumes === undefined ? [] : claimsOf(source),
    sourcePods: await sourcePodsOf(cluster, source, api),
    backup: backup && (backup.status ?? {}),
    jobs,
  };
}

async function sourcePodsOf(
  { namespace, name }: Cluster,
  source: string,
  api: KubernetesApi,
): Promise<readonly number[]> {
  if (source === name) return [];
  const { items } = await api.list(PODS, {
    namespace,
    labelSelector: `${LABELS.cluster}=${source}`,
  });
  return items.flatMap(({ metadata }) => ordinalOf(source, metadata.name) ?? []);
}
