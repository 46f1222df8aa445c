import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import type { RecoveryObservation, RecoveryStep, ResetCall } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { stepOf, wasReopened } from './step-of.ts';
import { inPhase, namesOf, type Survivor } from '../plan/survivors.ts';

/**
 * Closes all survivors before it restores any, so that no member of the new lineage keeps running
 * or supersedes a member that is back in the old one. Waits for every survivor to respond, because
 * an unresponsive one may have been reopened.
 */
export function rollBackStep(
  observation: RecoveryObservation,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const state = 'ReadOnly';
  const unresponsive = inPhase(survivors, 'unresponsive');
  if (unresponsive.length > 0) {
    const message = `rolling back: waiting for ${namesOf(unresponsive)}, which must be closed too: ${howToBringBack(observation.inventory, unresponsive)}`;
    // Keep a recorded Reopened or Rejoining state until the disks contradict it.
    const recorded = observation.status.state;
    const stays = recorded !== undefined && wasReopened(recorded);
    return stepOf(observation, { state: stays ? recorded : state, message, plan });
  }
  const open = inPhase(survivors, 'committed');
  if (open.length > 0) {
    const message = `rolling back: closing ${namesOf(open)}`;
    return stepOf(observation, { state, message, plan, call: callTo('close', plan, open) });
  }
  const { what, call } = undoCall(observation, plan, survivors);
  if (call === undefined) return rolledBackStep(observation, plan, survivors);
  const message = `rolling back: restoring the previous data on ${what}`;
  return stepOf(observation, { state, message, plan, call });
}

/** Finishes a rollback once no disk holds any part of the plan. */
export function rolledBackStep(
  observation: RecoveryObservation,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const back = inPhase(survivors, 'untouched');
  const lost = inPhase(survivors, 'gone', 'unusable');
  const but = lost.length === 0 ? '' : `; ${namesOf(lost)} can no longer be used`;
  const where = back.length === 0 ? '' : ` on ${namesOf(back)}`;
  const message =
    `lineage ${plan.lineage} is active again${where}, as it was before plan ` +
    `${plan.hash}${but}; if the majority is still missing, create a new recovery`;
  return stepOf(observation, { state: 'RolledBack', message, plan });
}

/**
 * Reverts prepared survivors first. Until then a closed disk must remain, as the evidence that the
 * plan is being rolled back and must not be committed.
 */
function undoCall(
  { inventory }: RecoveryObservation,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): { readonly what: string; readonly call: ResetCall | undefined } {
  const superseded = inventory.members.filter(
    ({ report }) => report?.reset === undefined && report?.supersededBy === plan.newLineage,
  );
  const prepared = inPhase(survivors, 'prepared');
  const rest = [...inPhase(survivors, 'closed'), ...superseded];
  const back = prepared.length > 0 ? prepared : rest;
  return { what: namesOf(back), call: callTo('undo', plan, back) };
}
