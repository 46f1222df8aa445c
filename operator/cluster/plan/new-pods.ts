import type { Observed } from '../../observation/observed.ts';
import type { Action } from './action.ts';

/** The StatefulSet controller replaces a pod that is evicted or deleted. */
const POD_STARTING_ACTIONS: readonly Action['type'][] = [
  'createStatefulSet',
  'evictPod',
  'deletePod',
  'startRestoreJob',
];

/** Returns whether the action stops a pod, which Kubernetes then replaces. */
export function isRestart(
  action: Action | undefined,
): action is Extract<Action, { type: 'evictPod' | 'deletePod' }> {
  return action?.type === 'evictPod' || action?.type === 'deletePod';
}

/** Returns whether Kubernetes stops a pod as a result of the action. */
export function stopsPods(action: Action, { statefulSet }: Pick<Observed, 'statefulSet'>): boolean {
  if (action.type === 'setReplicas') return action.replicas < (statefulSet?.replicas ?? 0);
  return isRestart(action);
}

/** Returns whether Kubernetes creates a pod as a result of the action. */
export function leadsToNewPods(
  action: Action,
  { statefulSet }: Pick<Observed, 'statefulSet'>,
): boolean {
  if (action.type === 'setReplicas') return action.replicas > (statefulSet?.replicas ?? 0);
  return POD_STARTING_ACTIONS.includes(action.type);
}
