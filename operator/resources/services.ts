import type { AtomicClusterSpec } from '../api/atomic-cluster.ts';
import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import {
  commonLabels,
  LABELS,
  leaderServiceName,
  memberServiceName,
  peerServiceName,
  podName,
  PORTS,
  readServiceName,
  selectorLabels,
  type ClusterName,
} from './names.ts';

type Service = KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> };

const grpcPort = { name: 'grpc', port: PORTS.grpc, targetPort: 'grpc', protocol: 'TCP' };
const httpPort = { name: 'http', port: PORTS.http, targetPort: 'http', protocol: 'TCP' };

const POD_NAME = 'statefulset.kubernetes.io/pod-name';

/**
 * Returns the Services of a cluster: one per member `0..members - 1`, the StatefulSet's headless
 * Service, and one each for all clients, the leader and the followers.
 */
export function services(
  cluster: ClusterName & { readonly spec: AtomicClusterSpec },
  {
    members,
    owner,
    lineage,
  }: {
    readonly members: number;
    readonly owner: OwnerReference;
    /** Label value of the lineage that clients are routed to; undefined before the first reset. */
    readonly lineage: string | undefined;
  },
): readonly Service[] {
  const { namespace, name, spec } = cluster;
  const selector = selectorLabels(name);
  const served = { ...selector, ...(lineage !== undefined && { [LABELS.lineage]: lineage }) };
  const service = (
    serviceName: string,
    fields: Readonly<Record<string, unknown>>,
    annotations?: Readonly<Record<string, string>>,
  ): Service => ({
    metadata: {
      namespace,
      name: serviceName,
      labels: commonLabels(name),
      ownerReferences: [owner],
      ...(annotations !== undefined && { annotations }),
    },
    spec: { selector, ports: [grpcPort], ...fields },
  });
  const ordinals = Array.from({ length: members }, (_, ordinal) => ordinal);
  return [
    ...ordinals.map((ordinal) =>
      service(memberServiceName(name, ordinal), {
        selector: { ...selector, [POD_NAME]: podName(name, ordinal) },
        publishNotReadyAddresses: true,
      }),
    ),
    // Peers must resolve each other before they are ready, because readiness requires a quorum.
    service(peerServiceName(name), {
      clusterIP: 'None',
      publishNotReadyAddresses: true,
      ports: [grpcPort, httpPort],
    }),
    service(name, { selector: served, type: spec.service.type }, spec.service.annotations),
    service(leaderServiceName(name), { selector: { ...served, [LABELS.role]: 'leader' } }),
    service(readServiceName(name), { selector: { ...served, [LABELS.role]: 'follower' } }),
  ];
}
