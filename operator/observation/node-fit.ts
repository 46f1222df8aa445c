// The scheduler's rules that depend only on a node, a pod and its volume. Free resources and the
// rules between pods are left out, because the operator does not see the pods of other workloads.
import {
  isReady,
  type ClusterObjects,
  type NodeObject,
  type NodeRequirement,
  type NodeSelector,
  type PodSpec,
  type Taint,
  type Toleration,
  type VolumeObject,
} from './kubernetes-objects.ts';

/**
 * Returns whether a new pod with this spec and volume could be scheduled on the node and stay there.
 * Without `volume`, the pod would get a new one.
 *
 * @see https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/
 */
export function fitsNode(node: NodeObject, pod: PodSpec, volume?: VolumeObject): boolean {
  const { nodeSelector = {}, affinity } = pod;
  const { labels = {} } = node.metadata;
  return (
    acceptsPod(node, pod) &&
    Object.entries(nodeSelector).every(([key, value]) => labels[key] === value) &&
    matches(node, affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution) &&
    matches(node, volume?.spec?.nodeAffinity?.required)
  );
}

function acceptsPod(node: NodeObject, { tolerations = [] }: PodSpec): boolean {
  const { unschedulable = false, taints = [] } = node.spec ?? {};
  const isUsable = isReady(node) && !unschedulable && node.metadata.deletionTimestamp === undefined;
  return isUsable && taints.every((taint) => tolerations.some((one) => tolerates(one, taint)));
}

function tolerates(toleration: Toleration, taint: Taint): boolean {
  const { key = '', value = '', effect = '', operator, tolerationSeconds } = toleration;
  // The pod would be evicted again after that time.
  if (tolerationSeconds !== undefined) return false;
  if (effect !== '' && effect !== taint.effect) return false;
  if (key !== '' && key !== taint.key) return false;
  return operator === 'Exists' || value === (taint.value ?? '');
}

function matches({ metadata }: NodeObject, selector: NodeSelector | undefined): boolean {
  if (selector === undefined) return true;
  return selector.nodeSelectorTerms.some(
    ({ matchExpressions = [], matchFields = [] }) =>
      matchExpressions.length + matchFields.length > 0 &&
      matchExpressions.every((one) => satisfies(metadata.labels?.[one.key], one)) &&
      // The only field that Kubernetes supports is metadata.name.
      matchFields.every((one) => satisfies(metadata.name, one)),
  );
}

function satisfies(value: string | undefined, { operator, values = [] }: NodeRequirement): boolean {
  const isListed = value !== undefined && values.includes(value);
  switch (operator) {
    case 'In':
      return isListed;
    case 'NotIn':
      return !isListed;
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
    case 'Gt':
      return Number(value) > Number(values[0]);
    case 'Lt':
      return Number(value) < Number(values[0]);
    default:
      return false;
  }
}

/**
 * Returns the volume of a member, if it is known and may follow the pod. A host path is bound to its
 * node even if it has no node affinity that says so.
 */
export function portableVolumeOf(
  { claims, volumes }: ClusterObjects,
  podName: string,
): VolumeObject | undefined {
  const claim = claims.find((one) => one.metadata.name === `data-${podName}`);
  if (claim === undefined || claim.metadata.deletionTimestamp !== undefined) return undefined;
  const volume = volumes?.get(claim.spec?.volumeName ?? '');
  return volume?.spec?.hostPath === undefined ? volume : undefined;
}

/** Returns whether the volume of a member is known to be usable on the nodes of all members. */
export function hasPortableVolume(objects: ClusterObjects, podName: string): boolean {
  const volume = portableVolumeOf(objects, podName);
  const nodes = objects.pods.flatMap(
    ({ spec }) => objects.nodesByName?.get(spec?.nodeName ?? '') ?? [],
  );
  return (
    volume !== undefined &&
    nodes.every((node) => matches(node, volume.spec?.nodeAffinity?.required))
  );
}
