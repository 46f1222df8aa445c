import type { PodView } from '../../observation/observed.ts';

/** Returns why a pod is not running according to Kubernetes, or undefined if it is running. */
export function podError(pod: PodView | undefined): string | undefined {
  if (pod === undefined) return 'it has no pod';
  return pod.deleting ? 'its pod is terminating' : pod.problem;
}
