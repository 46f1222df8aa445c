import { LABELS, ordinalOf } from '../../api/names.ts';
import {
  mayRespond,
  type AtomicClusterObject,
  type ClaimObject,
  type PodObject,
} from '../../observation/kubernetes-objects.ts';
import { claimView, podView } from '../../observation/kubernetes-view.ts';
import type { ClaimView, PodView } from '../../observation/observed.ts';
import { isPodOf } from '../../observation/pods/cluster-pod.ts';
import { CLAIMS, PODS } from '../../resources/resource-types.ts';
import type { PluginDependencies, PodKey } from '../io/dependencies.ts';
import { PermissionTracker, type Permission, permissionFor } from '../kube/permissions.ts';
import { readPages, type Pages } from '../kube/status-page.ts';
import { operatorOutage, staleWarning } from '../kube/staleness.ts';
import { eventsOf, type ClusterEvent } from '../kube/events.ts';

/** What Kubernetes reports about a member's pod. */
export type MemberPod = Pick<
  PodView,
  'ordinal' | 'node' | 'deleting' | 'problem' | 'nodeUnreachable'
>;

/** An AtomicCluster, and what Kubernetes and the members report about it now. */
export type ClusterObservation = {
  readonly namespace: string;
  readonly name: string;
  readonly cluster: AtomicClusterObject;
  /** Undefined without permission to list pods. */
  readonly pods: readonly MemberPod[] | undefined;
  readonly claims: readonly ClaimView[];
  readonly pages: Pages;
  /** Empty unless they were asked for. */
  readonly events: readonly ClusterEvent[];
  /** A warning if the cluster's status may be stale. */
  readonly stale: string | undefined;
  readonly missingPermissions: readonly Permission[];
};

/** Reads a cluster's pods, claims and status pages, as far as the user's permissions allow. */
export async function observeCluster(
  cluster: AtomicClusterObject,
  deps: PluginDependencies,
  { withEvents = false } = {},
): Promise<ClusterObservation> {
  const { api, clock } = deps;
  const { name, namespace = '' } = cluster.metadata;
  const permissions = new PermissionTracker();
  const where = { namespace, labelSelector: `${LABELS.cluster}=${name}` };
  const [podList, claimList] = await Promise.all([
    permissions.attempt(permissionFor('list', PODS, namespace), () =>
      api.list<PodObject>(PODS, where),
    ),
    permissions.attempt(permissionFor('list', CLAIMS, namespace), () =>
      api.list<ClaimObject>(CLAIMS, where),
    ),
  ]);
  const pods = podList?.items.filter((pod) => isPodOf(name, pod));
  const objects = { cluster, volumes: undefined, nodes: undefined };
  return {
    namespace,
    name,
    cluster,
    pods: pods?.flatMap((pod) => podView(name, pod, clock.wallTime()) ?? []),
    claims: (claimList?.items ?? []).flatMap((claim) => claimView(objects, claim) ?? []),
    pages: await readPages(runningPods(name, pods ?? []), deps, permissions),
    stale: staleWarning(await operatorOutage(deps, permissions), cluster),
    events: withEvents ? await eventsOf(cluster, deps, permissions) : [],
    missingPermissions: permissions.missing,
  };
}

function runningPods(cluster: string, pods: readonly PodObject[]): ReadonlyMap<number, PodKey> {
  return new Map(
    pods.filter(mayRespond).flatMap(({ metadata: { name, namespace = '' } }) => {
      const ordinal = ordinalOf(cluster, name);
      return ordinal === undefined ? [] : [[ordinal, { namespace, name }] as const];
    }),
  );
}
