import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import { PORTS } from '../../api/names.ts';
import { serverContainerOf, type ClusterObjects } from '../kubernetes-objects.ts';

/**
 * Returns whether clients are given the Redis protocol port. The spec alone does not decide, because
 * a template with the port may have been rejected or rolled back.
 */
export function exposesResp(
  { statefulSet, pods }: Pick<ClusterObjects, 'statefulSet' | 'pods'>,
  { resp }: Pick<AtomicClusterSpec, 'resp'>,
): boolean {
  // The first pods of a cluster get the template of the spec.
  if (statefulSet === undefined && pods.length === 0) return resp.enabled;
  const specs = [statefulSet?.spec?.template.spec, ...pods.map(({ spec }) => spec)];
  const ports = specs.flatMap((spec) => serverContainerOf(spec)?.ports ?? []);
  return resp.enabled && ports.some(({ containerPort }) => containerPort === PORTS.resp);
}
