import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { jobMetadata, jobPodTemplate, type JobSource, type MemberPodSpec } from './job-pod.ts';
import { claimName, CONTAINERS, readerLabels } from '../api/names.ts';

/** Reading takes seconds, so a first Job that has not finished by this deadline is abandoned. */
const DEADLINE_SECONDS = 180;
/** How long a finished Job is kept, because a plan may still need its result. */
const KEPT_SECONDS = 3_600;
/** Toleration for a cordoned node, whose disks are still readable. */
const CORDONED = {
  key: 'node.kubernetes.io/unschedulable',
  operator: 'Exists',
  effect: 'NoSchedule',
};

/**
 * Returns a Job that reads a member's volume once and writes the result to its pod's termination
 * message. The volume is mounted read-only, and the pod has no credentials for the cluster.
 */
export function readerJob(
  source: JobSource,
  reader: {
    readonly job: string;
    readonly ordinal: number;
    readonly image: string;
    readonly owner: OwnerReference;
    /** Omits the node selection, which may be why the member's pod cannot reach its volume. */
    readonly onAnyNode?: boolean;
    /** Multiplies the deadline. */
    readonly timeFactor?: number;
  },
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const { job, ordinal, image, owner, onAnyNode = false, timeFactor = 1 } = reader;
  const { name, template } = source;
  const labels = readerLabels(name, job);
  const claim = { claimName: claimName(name, ordinal), readOnly: true };
  const data = {
    volumes: [{ name: 'data', persistentVolumeClaim: claim }],
    mounts: [{ name: 'data', mountPath: '/data', readOnly: true }],
  };
  const pod = jobPodTemplate(source, {
    labels,
    container: CONTAINERS.reader,
    image,
    command: ['inspect', '/data/atomic', '--json'],
    access: [data],
  });
  return {
    metadata: jobMetadata(source, { name: job, labels, ownerReferences: [owner] }),
    spec: {
      backoffLimit: 0,
      activeDeadlineSeconds: DEADLINE_SECONDS * timeFactor,
      ttlSecondsAfterFinished: KEPT_SECONDS,
      template: {
        metadata: pod.metadata,
        spec: {
          ...pod.spec,
          ...(onAnyNode && { nodeSelector: undefined, affinity: undefined }),
          terminationGracePeriodSeconds: 1,
          securityContext: readerSecurity(template.spec),
          tolerations: [CORDONED, ...(template.spec.tolerations ?? [])],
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
