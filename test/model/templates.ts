import type { PodObject as RealPod } from '../../operator/observation/kubernetes-objects.ts';
import type { PodObject } from './kubernetes.ts';

/**
 * The faulty pod templates of the model, which identifies a template by its image. Each has the
 * text with which Kubernetes reports the fault, if it does.
 */
export const FAULTY_TEMPLATES = {
  /** The image cannot be pulled. */
  broken: 'ImagePullBackOff',
  /** The server starts but never participates in the group. */
  lame: undefined,
  /** Admission rejects the pods. */
  rejected: 'no PriorityClass with name typo was found',
  /** Admission rejects the pods of the StatefulSet controller, but not the operator's dry run. */
  'silently-rejected': undefined,
  /** One pod exceeds the quota. */
  oversized: 'exceeded quota',
  /** One pod uses up the quota, so that no other pod is created while it exists. */
  greedy: 'exceeded quota',
  unschedulable: 'node affinity',
  /** The containers are never created, and nothing says why. */
  hanging: undefined,
  'failing-init': 'init container setup: CrashLoopBackOff',
  /** The server works, but a sidecar keeps the pod unready. */
  'unready-sidecar': 'container istio-proxy is not ready',
} as const;

/** Templates whose server container never starts. */
export const NOT_STARTING: ReadonlySet<string> = new Set(['broken', 'hanging', 'failing-init']);

/** Returns the pod as the API server shows it, with an injected sidecar before the server. */
export function realPod(pod: PodObject): RealPod {
  const { ordinal, uid, revision, node, ready, deleting, problem, image } = pod;
  const scheduling = node === undefined && problem !== undefined;
  const conditions = [
    { type: 'Ready', status: ready ? 'True' : 'False' },
    ...(scheduling ? [{ type: 'PodScheduled', status: 'False', message: problem }] : []),
  ];
  return {
    metadata: {
      name: `c-${String(ordinal)}`,
      uid,
      labels: { 'controller-revision-hash': revision },
      ...(deleting && { deletionTimestamp: '2100-01-01T00:00:00Z' }),
    },
    spec: node === undefined ? {} : { nodeName: node },
    status: { conditions, ...(node !== undefined && containersOf(pod, image)) },
  };
}

function containersOf({ running }: PodObject, image: string): RealPod['status'] {
  const waiting = (reason: string) => ({ waiting: { reason } });
  const setup =
    image === 'failing-init' ? waiting('CrashLoopBackOff') : { terminated: { exitCode: 0 } };
  const starting = waiting(image === 'broken' ? FAULTY_TEMPLATES.broken : 'ContainerCreating');
  return {
    initContainerStatuses: [{ name: 'setup', state: setup }],
    containerStatuses: [
      { name: 'istio-proxy', ready: image !== 'unready-sidecar', state: { running: {} } },
      { name: 'server', state: running ? { running: {} } : starting },
    ],
  };
}
