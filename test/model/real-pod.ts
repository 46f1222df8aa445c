import type { PodObject as RealPod } from '../../operator/observation/kubernetes-objects.ts';
import { containerStatus } from '../support/kubernetes/fixtures.ts';
import type { PodObject } from './kubernetes.ts';
import { FAULTY_TEMPLATES } from './templates.ts';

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
    spec: { containers: [], nodeName: node },
    status: { conditions, ...(node !== undefined && containersOf(pod, image)) },
  };
}

function containersOf({ running }: PodObject, image: string): RealPod['status'] {
  const waiting = (reason: string) => ({ waiting: { reason } });
  const setup =
    image === 'failing-init' ? waiting('CrashLoopBackOff') : { terminated: { exitCode: 0 } };
  const starting = waiting(image === 'broken' ? FAULTY_TEMPLATES.broken : 'ContainerCreating');
  return {
    initContainerStatuses: [containerStatus('setup', { state: setup })],
    containerStatuses: [
      containerStatus('istio-proxy', {
        ready: image !== 'unready-sidecar',
        state: { running: {} },
      }),
      containerStatus('server', { state: running ? { running: {} } : starting }),
    ],
  };
}
