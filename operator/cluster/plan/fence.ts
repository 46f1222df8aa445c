import type { Plan } from './action.ts';
import type { Observed } from '../../observation/observed.ts';
import { REQUEUE_SOON_MS } from './waiting.ts';

/** How long this operator waits before it takes the fence back from another operator. */
const CONFLICT_MS = 60_000;

/**
 * Claims the fence. No membership change happens until the group accepts this operator as the
 * newest.
 */
export function planFence({ group, fence, facts }: Observed): Plan | undefined {
  if (group === undefined || fence === group.fence) return undefined;
  const lost = fence !== undefined && group.fence > fence;
  if (lost && (facts.get('fenceLost')?.heldMs ?? 0) < CONFLICT_MS) {
    const message =
      'another operator has claimed this cluster: let only one installation manage a namespace';
    return { stalled: { reason: 'OperatorConflict', message }, requeueAfterMs: 5_000 };
  }
  const { configurationIndex } = group;
  return {
    action: { type: 'claimFence', fence: group.fence + 1, configurationIndex },
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

/** Waits for a membership change in progress to finish before any other step starts. */
export function planChangeInFlight({ group }: Observed): Plan | undefined {
  return group === undefined || group.stable ? undefined : { requeueAfterMs: REQUEUE_SOON_MS };
}
