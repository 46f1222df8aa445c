import type { Observed } from '../../observation/observed.ts';
import type { Action } from './action.ts';

/** The StatefulSet controller replaces a pod that is evicted or deleted. */
const POD_STARTING_ACTIONS: readonly Action['type'][] = [
  'createStatefulSet',
  'evictPod',
  'deletePod',
  'startRestoreJob',
];

/** Returns whether Kubernetes creates a pod as a result of the action. */
export function leadsToNewPods(
  action: Action,
  { statefulSet }: Pick<Observed, 'statefulSet'>,
): boolean {
  if (action.type === 'setReplicas') return action.replicas > (statefulSet?.replicas ?? 0);
  return POD_STARTING_ACTIONS.includes(action.type);
}
