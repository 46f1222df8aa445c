import type { Observed } from '../../observation/observed.ts';
import type { Action, Plan } from './action.ts';
import { REQUEUE_IDLE_MS } from './waiting.ts';

/** Actions that build pods from the spec, or delete a StatefulSet in order to do so. */
const NEED_VALID_SPEC: readonly Action['type'][] = [
  'createStatefulSet',
  'applyTemplate',
  'orphanPods',
  'startRestoreJob',
];

/** Reports a rejected field, and removes from the plan an action that would use it. */
export function withSpecRejection({ specRejection }: Observed, plan: Plan): Plan {
  if (specRejection === undefined) return plan;
  const stalled = { reason: 'SpecInvalid', message: specRejection } as const;
  const isBlocked = plan.action !== undefined && NEED_VALID_SPEC.includes(plan.action.type);
  if (isBlocked) return { stalled, requeueAfterMs: REQUEUE_IDLE_MS };
  if (plan.stalled === undefined) return { ...plan, stalled };
  // The other obstacle keeps its reason, but its remedy may require a valid spec.
  const message = `${plan.stalled.message}. The spec is also invalid: ${specRejection}`;
  return { ...plan, stalled: { ...plan.stalled, message } };
}
