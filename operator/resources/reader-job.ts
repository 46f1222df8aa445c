import type { AtomicClusterSpec } from '../api/atomic-cluster.ts';
import type { KubernetesObject, OwnerReference } from '../controller/kubernetes-object.ts';
import { claimName, readerLabels, type ClusterName } from './names.ts';
import { RESTRICTED_CONTAINER, RESTRICTED_POD } from './pod-security.ts';

/** Reading takes seconds; what cannot even start by then is given up. */
const DEADLINE_SECONDS = 180;
/** As long as a plan may need what was read. */
const KEPT_SECONDS = 3_600;
/** It may be that the server finds no room because of what it asks for. */
const REQUESTS = { cpu: '10m', memory: '64Mi' };
const MESSAGE_FILE = '/dev/termination-log';
/** A node that is to take in nobody new has its disks still. */
const CORDONED = {
  key: 'node.kubernetes.io/unschedulable',
  operator: 'Exists',
  effect: 'NoSchedule',
};

/**
 * A Job that reads the volume of a member, once, and leaves what it found in the status of its pod.
 * The volume is mounted read-only, and nothing about the pod lets it act on the cluster.
 */
export function readerJob(
  { namespace, name, spec }: ClusterName & { readonly spec: AtomicClusterSpec },
  reader: {
    readonly job: string;
    readonly ordinal: number;
    readonly image: string;
    readonly owner: OwnerReference;
  },
): KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> } {
  const { job, ordinal, image, owner } = reader;
  const labels = readerLabels(name, job);
  const { pod } = spec;
  const { limits } = pod.resources;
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
          securityContext: RESTRICTED_POD,
          ...(spec.image.pullSecrets.length > 0 && { imagePullSecrets: spec.image.pullSecrets }),
          tolerations: [CORDONED, ...pod.tolerations],
          containers: [
            {
              name: 'reader',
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
              securityContext: RESTRICTED_CONTAINER,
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
