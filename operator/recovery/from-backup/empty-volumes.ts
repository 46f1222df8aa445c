import { wasBootstrapped } from '../../observation/group/membership.ts';
import type { Observation } from '../../observation/observe.ts';
import type { PodView } from '../../observation/observed.ts';

/**
 * Whether the group has existed, has a backup destination, and each of its servers reports an empty
 * disk. A server that does not respond may have data, and so may a claim that is not bound.
 */
export function hasOnlyBackups(observation: Observation): boolean {
  const { spec, pods, claims, statefulSet } = observation;
  if (spec.backup === undefined || !hasExisted(observation)) return false;
  if (statefulSet === undefined || pods.length < Math.max(1, statefulSet.replicas)) return false;
  const hasPod = (ordinal: number) => pods.some((pod) => pod.ordinal === ordinal);
  const isBound = (ordinal: number) =>
    claims.some((claim) => claim.ordinal === ordinal && claim.bound && !claim.deleting);
  return (
    pods.every((pod) => isEmpty(pod) && isBound(pod.ordinal)) &&
    claims.every(({ ordinal, quarantinedAt }) => hasPod(ordinal) || quarantinedAt !== undefined)
  );
}

/**
 * Whether `RestoreIfPresent` replaces the approval. It does not if the status knows a lineage, whose
 * volumes may only be detached, if a claim has not been read, or if one may not be restored yet.
 */
export function restoresByPolicy(observation: Observation): boolean {
  const { spec, pods, claims } = observation;
  if (!hasPolicy(observation)) return false;
  return (
    hasOnlyBackups(observation) && claims.length === pods.length && pods.length >= spec.replicas
  );
}

export function hasPolicy({ spec, status }: Observation): boolean {
  return spec.bootstrap?.policy === 'RestoreIfPresent' && status.lineage === undefined;
}

export function hasExisted(observation: Observation): boolean {
  const { clusterID, lineage } = observation.status;
  return clusterID !== undefined && (lineage !== undefined || wasBootstrapped(observation));
}

function isEmpty({ report }: PodView): boolean {
  return report?.lineage === '' && !report.joined && report.lastIndex === 0;
}
