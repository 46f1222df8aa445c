import { quorumOf } from '../observation/membership.ts';
import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { commonLabels, LABELS, PORTS, selectorLabels, type ClusterName } from './names.ts';

type WithSpec = KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> };

/**
 * Returns a PodDisruptionBudget that preserves a quorum of the larger of the current and the
 * desired group. It still allows one eviction if the current group keeps its quorum; otherwise no
 * update could roll out before scaling ends. A sole voter may be evicted, because nothing can
 * protect it and nodes must remain drainable.
 */
export function disruptionBudget(
  { namespace, name }: ClusterName,
  { voters, replicas }: { readonly voters: number; readonly replicas: number },
  owner: OwnerReference,
): WithSpec {
  const desiredQuorum = Math.min(quorumOf(replicas), voters - 1);
  const minAvailable = voters <= 1 ? 0 : Math.max(quorumOf(voters), desiredQuorum);
  return {
    metadata: { namespace, name, labels: commonLabels(name), ownerReferences: [owner] },
    spec: {
      minAvailable,
      selector: { matchLabels: { ...selectorLabels(name), [LABELS.voter]: 'true' } },
      unhealthyPodEvictionPolicy: 'IfHealthyBudget',
    },
  };
}

/**
 * Returns the pods' ServiceAccount. It mounts no token, because servers never call the API server.
 */
export function serviceAccount(
  { namespace, name }: ClusterName,
  owner: OwnerReference,
): KubernetesObject & { readonly automountServiceAccountToken: false } {
  return {
    metadata: { namespace, name, labels: commonLabels(name), ownerReferences: [owner] },
    automountServiceAccountToken: false,
  };
}

/**
 * Returns a NetworkPolicy that opens only the server's ports. The shared secret authenticates peers
 * and administrators.
 */
export function networkPolicy({ namespace, name }: ClusterName, owner: OwnerReference): WithSpec {
  const port = (number: number) => ({ port: number, protocol: 'TCP' });
  return {
    metadata: { namespace, name, labels: commonLabels(name), ownerReferences: [owner] },
    spec: {
      podSelector: { matchLabels: selectorLabels(name) },
      policyTypes: ['Ingress'],
      ingress: [{ ports: Object.values(PORTS).map(port) }],
    },
  };
}
