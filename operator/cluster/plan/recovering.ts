import type { RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import type { Plan } from './action.ts';
import type { Observed } from '../../observation/observed.ts';
import { planPodRepair } from './pod-repair.ts';
import { REQUEUE_SOON_MS } from './waiting.ts';

/** States from approval until writes resume, in which only the recovery may change the group. */
const EXCLUSIVE_STATES = new Set<RecoveryState>([
  'Approved',
  'Fencing',
  'SafetyCopy',
  'Resetting',
  'Verifying',
  'ReadOnly',
  'Reopened',
]);

/**
 * Blocks all later steps while a recovery runs, because the members in its plan must not change. An
 * earlier step (presence.ts) keeps their pods running, which is harmless. So is repairing a pod that
 * cannot run, and the recovery may be waiting for it.
 */
export function planRecovering(observed: Observed): Plan | undefined {
  const { recovery } = observed;
  if (recovery === undefined || !EXCLUSIVE_STATES.has(recovery.state)) return undefined;
  const message = `${recovery.name} is ${recovery.state}: ${recovery.message}`;
  const operation = { type: 'Recover', message } as const;
  return { ...planPodRepair(observed), operation, requeueAfterMs: REQUEUE_SOON_MS };
}
