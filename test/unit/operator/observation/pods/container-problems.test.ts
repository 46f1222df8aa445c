import { describe, expect, it } from '@jest/globals';
import {
  mayRespond,
  type ContainerStatus,
  type PodObject,
} from '../../../../../operator/observation/kubernetes-objects.ts';
import { podView } from '../../../../../operator/observation/kubernetes-view.ts';
import { containerStatus } from '../../../../support/kubernetes/fixtures.ts';

const running = (name: string, ready = true): ContainerStatus =>
  containerStatus(name, { ready, state: { running: {} } });
const waiting = (name: string, reason: string): ContainerStatus =>
  containerStatus(name, { state: { waiting: { reason } } });

function pending(
  containerStatuses: readonly ContainerStatus[],
  initContainerStatuses: readonly ContainerStatus[] = [],
): PodObject {
  const status = { phase: 'Pending', containerStatuses, initContainerStatuses };
  return { metadata: { name: 'c-0' }, spec: { containers: [], nodeName: 'node' }, status };
}

const viewOf = (pod: PodObject) => podView('c', pod, new Date(0));

describe('a pod with other containers', () => {
  it("has the server's problem wherever the server is listed", () => {
    const pod = pending([
      running('istio-proxy'),
      waiting('server', 'ErrImagePull'),
      running('vault'),
    ]);
    expect(viewOf(pod)).toMatchObject({ problem: 'ErrImagePull', sidecarProblem: undefined });
    expect(mayRespond(pod)).toBe(false);
  });

  it('names an init container that keeps the server from starting', () => {
    const pod = pending(
      [waiting('server', 'PodInitializing')],
      [waiting('setup', 'CrashLoopBackOff')],
    );
    expect(viewOf(pod)?.problem).toBe('init container setup: CrashLoopBackOff');
  });

  it('has a working server although a sidecar cannot start', () => {
    const pod = pending([waiting('agent', 'ErrImagePull'), running('server')]);
    expect(viewOf(pod)).toMatchObject({
      problem: undefined,
      sidecarProblem: 'container agent: ErrImagePull',
    });
    expect(mayRespond(pod)).toBe(true);
  });

  it('names an unready native sidecar, but not a completed init container', () => {
    const completed = containerStatus('setup', { state: { terminated: { exitCode: 0 } } });
    const pod = pending([running('server')], [completed, running('proxy', false)]);
    expect(viewOf(pod)?.sidecarProblem).toBe('container proxy is not ready');
  });
});
