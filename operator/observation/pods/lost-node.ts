import { HOST_LABEL, hostOf } from '../../api/names.ts';
import type {
  ClusterObjects,
  NodeObject,
  NodeRequirement,
  VolumeObject,
} from '../kubernetes-objects.ts';

type Nodes = Pick<ClusterObjects, 'nodes' | 'listNodes'>;

/** Returns whether the volume is restricted to nodes that no longer exist; false if that is unknown. */
export function isOnLostNode({ spec }: VolumeObject, nodes: Nodes): boolean {
  const terms = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  return (
    terms.length > 0 &&
    terms.every(({ matchExpressions = [] }) =>
      matchExpressions.some((requirement) => namesLostNodes(requirement, nodes)),
    )
  );
}

function namesLostNodes(
  { key, operator, values }: NodeRequirement,
  { nodes, listNodes }: Nodes,
): boolean {
  if (nodes === undefined || operator !== 'In' || values === undefined) return false;
  if (values.some((host) => nodes.has(host))) return false;
  if (key === HOST_LABEL) return true;
  const existing = listNodes?.() ?? [];
  // A node that has just registered again lacks the label until its storage driver runs.
  const exists = existing.some(({ metadata }) => values.includes(metadata.name));
  return !exists && identifiesNodes(key, existing);
}

/**
 * The driver of local volumes has its own label, such as `topology.topolvm.io/node`. Only the values
 * tell it from that of a zone, a rack or a hypervisor, whose disks outlast its nodes.
 */
function identifiesNodes(key: string, nodes: readonly NodeObject[]): boolean {
  if (/(zone|region)$/i.test(key)) return false;
  const labeled = nodes.filter(({ metadata }) => metadata.labels?.[key] !== undefined);
  return (
    labeled.length > 0 &&
    labeled.every(({ metadata }) =>
      [metadata.name, hostOf(metadata)].includes(metadata.labels?.[key] ?? ''),
    )
  );
}
