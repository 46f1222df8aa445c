import { shortLineage } from '../../../common/model/lineage-path.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import type { ResetCall } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { wasReopened, type Decision } from './step-of.ts';
import { inPhase, namesOf, type Execution } from '../plan/survivors.ts';

/**
 * Closes all survivors before it restores any, so that no member of the new lineage keeps running
 * or supersedes a member that is back in the old one. Waits for every survivor to respond, because
 * an unresponsive one may have been reopened.
 */
export function rollBackStep(observation: Execution): Decision {
  const { plan, survivors } = observation;
  const state = 'ReadOnly';
  const unresponsive = inPhase(survivors, 'unresponsive');
  if (unresponsive.length > 0) {
    const message =
      `rolling back: waiting for ${namesOf(unresponsive)}, which must be taken out of ` +
      `service too: ${howToBringBack(observation.inventory, unresponsive)}`;
    // Keep a recorded Reopened or Rejoining state until the disks contradict it.
    const recorded = observation.status.state;
    const stays = recorded !== undefined && wasReopened(recorded);
    return { state: stays ? recorded : state, message, plan };
  }
  const open = inPhase(survivors, 'committed');
  if (open.length > 0) {
    const message = `rolling back: taking ${namesOf(open)} out of service`;
    return { state, message, plan, call: callTo('close', plan, open) };
  }
  const { what, call } = undoCall(observation);
  if (call === undefined) return rolledBackStep(observation);
  const message = `rolling back: restoring the previous data on ${what}`;
  return { state, message, plan, call };
}

/** Finishes a rollback once no disk holds any part of the plan. */
export function rolledBackStep(observation: Execution): Decision {
  const { plan, survivors } = observation;
  const back = inPhase(survivors, 'untouched');
  const lost = inPhase(survivors, 'gone', 'unusable');
  const but = lost.length === 0 ? '' : `; ${namesOf(lost)} can no longer be used`;
  const where = back.length === 0 ? '' : ` on ${namesOf(back)}`;
  const advice =
    plan.backup === undefined ? '; if the majority is still missing, create a new recovery' : '';
  const message =
    `plan ${plan.hash} was rolled back, and the previous history (lineage ` +
    `${shortLineage(plan.lineage)}) is active again${where}${but}${advice}`;
  return { state: 'RolledBack', message, plan };
}

/**
 * Reverts prepared survivors first. Until then a closed disk must remain, as the evidence that the
 * plan is being rolled back and must not be committed.
 */
function undoCall({ inventory, plan, survivors }: Execution): {
  readonly what: string;
  readonly call: ResetCall | undefined;
} {
  const superseded = inventory.members.filter(
    ({ report }) => report?.reset === undefined && report?.supersededBy === plan.newLineage,
  );
  const prepared = inPhase(survivors, 'prepared');
  const rest = [...inPhase(survivors, 'closed'), ...superseded];
  const back = prepared.length > 0 ? prepared : rest;
  return { what: namesOf(back), call: callTo('undo', plan, back) };
}
