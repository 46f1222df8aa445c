import type { OperationType, Plan, Action } from './action.ts';
import type { PodView } from '../../observation/observed.ts';
import type { Finding } from '../diagnose/finding.ts';

/** Requeue delay while an operation is in progress. */
export const REQUEUE_SOON_MS = 500;
/** Requeue delay while waiting for an external event. */
export const REQUEUE_LATER_MS = 1_000;
/**
 * Requeue delay when idle. It bounds how soon a new leader or an unresponsive member is noticed.
 */
export const REQUEUE_IDLE_MS = 5_000;

/** Returns a plan that waits for a pod. The diagnosis says why the pod is not ready. */
export function waiting(type: OperationType, name: string, pod: PodView | undefined): Plan {
  const state = pod?.deleting === true ? 'is terminating' : 'is not responding yet';
  return gate(
    type,
    `waiting for pod ${name}: it ${pod === undefined ? 'does not exist yet' : state}`,
  );
}

/** Returns a plan that does nothing until the problem is gone. */
export function blocked(blockedBy: Finding, requeueAfterMs = REQUEUE_IDLE_MS): Plan {
  return { blockedBy, requeueAfterMs };
}

/** Returns a plan without an action. `message` describes what the operation is waiting for. */
export function gate(type: OperationType, message: string): Plan {
  return { operation: { type, message }, requeueAfterMs: REQUEUE_LATER_MS };
}

/** Returns a plan that takes an action as a step of an operation. */
export function act(type: OperationType, message: string, action: Action): Plan {
  return { action, operation: { type, message }, requeueAfterMs: REQUEUE_SOON_MS };
}
