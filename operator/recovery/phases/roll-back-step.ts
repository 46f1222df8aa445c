import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import type { RecoveryLook, RecoveryStep, ResetCall } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { stepOf, wasReopened } from './step-of.ts';
import { inPhase, namesOf, type Survivor } from '../plan/survivors.ts';

/**
 * Closed everywhere first, and only then undone anywhere: nobody of the new history may go on, or
 * turn others away, while some are back in the old one. Nothing is done on what was not seen of every
 * survivor: one that does not answer could have been reopened.
 */
export function rollBackStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const state = 'ReadOnly';
  const silent = inPhase(survivors, 'silent');
  if (silent.length > 0) {
    const message = `rolling back: waiting for ${namesOf(silent)}, which must be closed too: ${howToBringBack(look.inventory, silent)}`;
    // What was noted is forgotten only for what is seen.
    const noted = look.status.state;
    const stays = noted !== undefined && wasReopened(noted);
    return stepOf(look, { state: stays ? noted : state, message, plan });
  }
  const open = inPhase(survivors, 'committed');
  if (open.length > 0) {
    const message = `rolling back: closing ${namesOf(open)}`;
    return stepOf(look, { state, message, plan, call: callTo('close', plan, open) });
  }
  const { what, call } = undoCall(look, plan, survivors);
  if (call === undefined) return rolledBackStep(look, plan, survivors);
  const message = `rolling back: ${what} get back what they held`;
  return stepOf(look, { state, message, plan, call });
}

/** Nothing of the plan is on any disk any more. */
export function rolledBackStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const back = inPhase(survivors, 'untouched');
  const lost = inPhase(survivors, 'gone', 'unusable');
  const but = lost.length === 0 ? '' : `; ${namesOf(lost)} cannot be used any more`;
  const where = back.length === 0 ? '' : ` on ${namesOf(back)}`;
  const message = `history ${plan.lineage} is in force again${where}, as plan ${plan.hash} found it${but}; if a majority is still missing, a new recovery makes a new plan`;
  return stepOf(look, { state: 'RolledBack', message, plan });
}

/** As long as one is prepared, a closed one must show that it is to be undone, not to go over. */
function undoCall(
  { inventory }: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): { readonly what: string; readonly call: ResetCall | undefined } {
  const turnedAway = inventory.members.filter(
    ({ report }) => report?.reset === undefined && report?.supersededBy === plan.newLineage,
  );
  const prepared = inPhase(survivors, 'prepared');
  const rest = [...inPhase(survivors, 'closed'), ...turnedAway];
  const back = prepared.length > 0 ? prepared : rest;
  return { what: namesOf(back), call: callTo('undo', plan, back) };
}
