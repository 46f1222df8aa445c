import { CONTAINERS } from '../../api/names.ts';
import {
  containerStatusOf,
  isReady,
  isServerRunning,
  type ContainerExit,
  type ContainerStatus,
  type PodObject,
} from '../kubernetes-objects.ts';

const HEAP_EXHAUSTED = /JavaScript heap out of memory/;

/** Container waiting reasons that resolve by themselves. */
const NORMAL_WAITS = new Set(['ContainerCreating', 'PodInitializing']);

/** Returns the failure of an init container that keeps the server from starting, if any. */
export function initProblemOf(pod: PodObject): string | undefined {
  // Native sidecars are listed as init containers, and can fail after the server has started.
  if (isServerRunning(pod)) return undefined;
  return firstFailure('init container', pod.status?.initContainerStatuses ?? []);
}

/** Returns why another container keeps the pod from being ready although its server runs. */
export function sidecarProblemOf(pod: PodObject): string | undefined {
  const server = containerStatusOf(pod, CONTAINERS.server);
  if (isReady(pod) || server?.state?.running === undefined) return undefined;
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const unready = [...initContainerStatuses, ...containerStatuses].filter(
    ({ name, ready, state }) =>
      name !== CONTAINERS.server && !ready && state?.terminated?.exitCode !== 0,
  );
  const [first] = unready;
  return first && (firstFailure('container', unready) ?? `container ${first.name} is not ready`);
}

function firstFailure(kind: string, containers: readonly ContainerStatus[]): string | undefined {
  for (const container of containers) {
    const failure = failureOf(container);
    if (failure !== undefined) return `${kind} ${container.name}: ${failure}`;
  }
  return undefined;
}

function failureOf(container: ContainerStatus): string | undefined {
  const { exitCode = 0 } = container.state?.terminated ?? {};
  return exitCode === 0 ? waitOf(container) : `exited with code ${exitCode}`;
}

/** Returns why a container waits, unless the wait is part of a normal start. */
export function waitOf(container: ContainerStatus | undefined): string | undefined {
  const { reason, message } = container?.state?.waiting ?? {};
  if (reason === undefined || NORMAL_WAITS.has(reason)) return undefined;
  return message === undefined ? reason : `${reason}: ${message}`;
}

/** Returns whether the kernel or Node.js terminated a container for lack of memory. */
export function isOutOfMemory(exit: ContainerExit | undefined): boolean {
  return exit?.reason === 'OOMKilled' || HEAP_EXHAUSTED.test(exit?.message ?? '');
}
