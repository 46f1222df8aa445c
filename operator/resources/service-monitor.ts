import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { commonLabels, LABELS, selectorLabels, type ClusterName } from '../api/names.ts';

/**
 * Returns a ServiceMonitor that scrapes all members, ready or not, through the headless Service,
 * the only one with the `http` port. Samples are labeled with the cluster name.
 */
export function serviceMonitor(
  { namespace, name }: ClusterName,
  owner: OwnerReference,
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  return {
    metadata: { namespace, name, labels: commonLabels(name), ownerReferences: [owner] },
    spec: {
      selector: { matchLabels: selectorLabels(name) },
      targetLabels: [LABELS.cluster],
      endpoints: [{ port: 'http', path: '/metrics' }],
    },
  };
}
