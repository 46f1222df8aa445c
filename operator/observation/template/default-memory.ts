// The default memory limit is only for clusters that start empty, because existing data may not fit.
// recorded-choices.ts keeps the choice.
import { derivedBudgetMib } from '../../../common/model/memory-budget.ts';
import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import { ANNOTATIONS, claimName } from '../../api/names.ts';
import {
  memoryField,
  overriddenResources,
} from '../../api/cluster/pod-template/repeated-settings.ts';
import { quantityBytes } from '../../api/fields/quantity.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { CLAIMS } from '../../resources/resource-types.ts';
import { DEFAULT_MEMORY, type PodTemplate } from '../../resources/stateful-set.ts';
import {
  isBlank,
  serverContainerOf,
  type ClaimObject,
  type ClusterObjects,
} from '../kubernetes-objects.ts';

const DEFAULT_BUDGET_MIB = derivedBudgetMib({
  memoryBytes: quantityBytes(DEFAULT_MEMORY.memory),
  groups: 1,
});
/** With a configured budget, a server takes this share of it in addition for request IDs. */
const REQUEST_SHARE = 1 / 4;

/**
 * Returns whether the cluster has no pods yet, and will start without data.
 *
 * @throws ApiError
 */
export async function startsEmpty(objects: ClusterObjects, api: KubernetesApi): Promise<boolean> {
  const { cluster, statefulSet, pods, claims } = objects;
  const hasStarted = (statefulSet ?? pods[0] ?? cluster.status?.lineage) !== undefined;
  const adopts = cluster.metadata.annotations?.[ANNOTATIONS.adoptClusterId] !== undefined;
  if (hasStarted || adopts || mayRestore(cluster) || claims.some(holdsData)) return false;
  if (claims.length > 0) return true;
  // The cache lacks a claim that somebody has created by hand, perhaps for a retained volume.
  const { namespace = '', name } = cluster.metadata;
  const claim = await api.get<ClaimObject>(CLAIMS, { namespace, name: claimName(name, 0) });
  return claim === undefined || isBlank(claim);
}

function mayRestore({ spec, status }: ClusterObjects['cluster']): boolean {
  const { restoreFrom, policy } = spec?.bootstrap ?? {};
  const check = status?.restore?.check?.result;
  const restoresNothing = check === 'Empty' || check === 'Ignored';
  return restoreFrom !== undefined || (policy === 'RestoreIfPresent' && !restoresNothing);
}

/** A claim without the cluster ID is left from a cluster that never started, unless it is a copy. */
function holdsData({ metadata, spec }: ClaimObject): boolean {
  return (metadata.annotations?.[ANNOTATIONS.clusterId] ?? spec?.dataSourceRef) !== undefined;
}

/**
 * Returns whether the members get the default memory request and limit. Once every pod has run with
 * a setting of the spec, the data may have grown, so the default does not return.
 */
export function hasDefaultMemory(
  status: AtomicClusterStatus,
  spec: AtomicClusterSpec,
  isEmpty: boolean,
): boolean {
  if (setsPodMemory(spec)) return false;
  const { memoryBudgetMiB, requestCapacityMiB } = spec.raft;
  if (isEmpty) {
    const ofUsers = spec.users.map(({ limits }) => limits?.memory);
    return [memoryBudgetMiB, requestCapacityMiB, ...ofUsers].every((one) => one === undefined);
  }
  // A later setting ends the default only if it needs more memory. A user's limit restarts no pod.
  const budgetMib = memoryBudgetMiB ?? DEFAULT_BUDGET_MIB;
  const neededMib = budgetMib + (requestCapacityMiB ?? budgetMib * REQUEST_SHARE);
  if (neededMib > DEFAULT_BUDGET_MIB * (1 + REQUEST_SHARE)) return false;
  return status.defaultMemory !== undefined;
}

function setsPodMemory(spec: AtomicClusterSpec): boolean {
  return (['requests', 'limits'] as const)
    .flatMap((kind) => [spec.pod.resources[kind], overriddenResources(spec, kind).values])
    .some((quantities) => quantities?.['memory'] !== undefined);
}

/** Returns a warning if no pod has a memory limit, and the next pods will get none either. */
export function unlimitedMemoryWarning(
  { spec, template }: { readonly spec: AtomicClusterSpec; readonly template: PodTemplate },
  pods: ClusterObjects['pods'],
): string | undefined {
  const isLimited = [template, ...pods].some(
    (one) => serverContainerOf(one.spec)?.resources?.limits?.['memory'] !== undefined,
  );
  if (pods.length === 0 || isLimited) return undefined;
  return (
    "the members have no memory limit, so they can exhaust their nodes' memory: set " +
    `${memoryField(spec, 'limits')} to a value that holds your keys; see docs/guides/capacity.md`
  );
}
