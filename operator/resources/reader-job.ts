import type { AtomicClusterSpec } from '../api/atomic-cluster.ts';
import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { claimName, CONTAINERS, readerLabels, type ClusterName } from './names.ts';
import { RESTRICTED_CONTAINER } from './pod-security.ts';
import type { PodTemplate } from './stateful-set.ts';

/** Reading takes seconds, so a Job that has not finished by this deadline is abandoned. */
const DEADLINE_SECONDS = 180;
/** How long a finished Job is kept, because a plan may still need its result. */
const KEPT_SECONDS = 3_600;
/** Small requests, so that the reader can be scheduled even where the server's pod does not fit. */
const REQUESTS = { cpu: '10m', memory: '64Mi' };
const MESSAGE_FILE = '/dev/termination-log';
/** Toleration for a cordoned node, whose disks are still readable. */
const CORDONED = {
  key: 'node.kubernetes.io/unschedulable',
  operator: 'Exists',
  effect: 'NoSchedule',
};

/** The fields of a member's pod that a reader needs to run on the same node and read its files. */
type MemberPodSpec = {
  readonly securityContext?: {
    readonly fsGroup?: number;
    readonly supplementalGroups?: readonly number[];
  };
  readonly imagePullSecrets?: readonly object[];
  readonly runtimeClassName?: string;
  readonly hostUsers?: boolean;
  readonly tolerations?: readonly object[];
  readonly containers?: readonly {
    readonly name: string;
    readonly securityContext?: object;
    readonly resources?: { readonly limits?: object };
  }[];
};

/**
 * Returns a Job that reads a member's volume once and writes the result to its pod's termination
 * message. The volume is mounted read-only, and the pod has no credentials for the cluster.
 */
export function readerJob(
  {
    namespace,
    name,
    spec,
    template,
  }: ClusterName & { readonly spec: AtomicClusterSpec; readonly template: PodTemplate },
  reader: {
    readonly job: string;
    readonly ordinal: number;
    readonly image: string;
    readonly owner: OwnerReference;
  },
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const { job, ordinal, image, owner } = reader;
  const labels = readerLabels(name, job);
  const member: MemberPodSpec = template.spec;
  const { imagePullSecrets, runtimeClassName, hostUsers, tolerations = [] } = member;
  const server = member.containers?.find((one) => one.name === CONTAINERS.server);
  const limits = server?.resources?.limits;
  return {
    metadata: { namespace, name: job, labels, ownerReferences: [owner] },
    spec: {
      backoffLimit: 0,
      activeDeadlineSeconds: DEADLINE_SECONDS,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template: {
        metadata: { labels },
        spec: {
          restartPolicy: 'Never',
          serviceAccountName: name,
          automountServiceAccountToken: false,
          enableServiceLinks: false,
          terminationGracePeriodSeconds: 1,
          securityContext: readerSecurity(member),
          ...(imagePullSecrets !== undefined && { imagePullSecrets }),
          ...(runtimeClassName !== undefined && { runtimeClassName }),
          ...(hostUsers !== undefined && { hostUsers }),
          tolerations: [CORDONED, ...tolerations],
          containers: [
            {
              name: CONTAINERS.reader,
              image,
              imagePullPolicy: spec.image.pullPolicy,
              args: [
                'client',
                'admin',
                'inspect',
                '/data/atomic',
                '--json',
                `--termination-log=${MESSAGE_FILE}`,
              ],
              terminationMessagePath: MESSAGE_FILE,
              terminationMessagePolicy: 'FallbackToLogsOnError',
              resources: { requests: REQUESTS, ...(limits !== undefined && { limits }) },
              securityContext: server?.securityContext ?? RESTRICTED_CONTAINER,
              volumeMounts: [{ name: 'data', mountPath: '/data', readOnly: true }],
            },
          ],
          volumes: [
            {
              name: 'data',
              persistentVolumeClaim: { claimName: claimName(name, ordinal), readOnly: true },
            },
          ],
        },
      },
    },
  };
}

/** Returns the member's context without `fsGroup`, which lets the kubelet change file owners. */
function readerSecurity({ securityContext = {} }: MemberPodSpec): object {
  const { fsGroup, ...context } = securityContext;
  if (fsGroup === undefined) return context;
  return { ...context, supplementalGroups: [...(context.supplementalGroups ?? []), fsGroup] };
}
