import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import { refusalOf } from '../plan/abort-reason.ts';
import { laterThan, notNeededStep } from './planning-step.ts';
import type { ApprovalRefusal, RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { prepareCall } from './reset-call.ts';
import { rolledBackStep } from './roll-back-step.ts';
import { isBegun, stepOf, wasReopened } from './step-of.ts';
import { inPhase, namesOf, type Survivor } from '../plan/survivors.ts';

const CHANGED = 'the observed state has changed';

/** Returns the next step for an approved plan that is not, or no longer, on any observed disk. */
export function approvedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const { status, spec, cluster } = look;
  const silent = inPhase(survivors, 'unresponsive');
  if (silent.length > 0 && cluster?.deleting !== true) return silentStep(look, plan, silent);
  const end = backStep(look, plan, survivors) ?? notNeededStep(look, plan);
  if (end !== undefined) return end;
  if (spec.resolution === 'Abort' || spec.resolution === 'RollBack') {
    const message = 'aborted by an administrator; nothing was changed';
    return stepOf(look, { state: 'Aborted', message, plan });
  }
  if (status.state === 'Stale') return failedStep(look, plan, status.message ?? CHANGED);
  return heldStep(look, plan, survivors);
}

/**
 * Waits for unresponsive survivors. The recovery cannot finish while one of them may be closed, and
 * must not close any survivor until all have responded.
 */
function silentStep(
  { status, ...look }: RecoveryLook,
  plan: RecoveryPlan,
  silent: readonly Survivor[],
): RecoveryStep {
  const { state = 'Planned' } = status;
  const wait = `waiting for ${namesOf(silent)}, which may be closed by plan ${plan.hash}: ${howToBringBack(look.inventory, silent)}`;
  // Keep the reason why the plan became stale unchanged.
  const message = state === 'Stale' ? (status.message ?? CHANGED) : wait;
  return stepOf({ status, ...look }, { state, message, plan });
}

/** Finishes a recovery whose survivors had begun the reset and are all back in their old state. */
function backStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep | undefined {
  const { status, spec } = look;
  const { state } = status;
  const wasOver = state === 'Verifying' || state === 'ReadOnly' || wasReopened(state);
  if (wasOver || (state === 'Resetting' && spec.resolution === 'RollBack')) {
    return rolledBackStep(look, plan, survivors);
  }
  if (state !== 'Resetting' || spec.resolution === 'Abort') return undefined;
  return failedStep(
    look,
    plan,
    'the survivors were reverted before any of them committed the reset',
  );
}

/** Continues only if the current observation still yields the approved plan. */
function heldStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const { assessment, status, approvalRefusal } = look;
  const refusal = refusalOf(look, plan);
  if (refusal !== undefined) return failedStep(look, plan, refusal);
  const { outcome } = assessment;
  if (outcome.type === 'notNeeded') {
    const message = `no longer needed: ${outcome.message}; nothing was changed`;
    return stepOf(look, { state: 'Aborted', message, plan });
  }
  if (outcome.type !== 'planned' || outcome.plan.hash !== plan.hash) {
    const now =
      outcome.type === 'planned' ? `it now yields plan ${outcome.plan.hash}` : outcome.message;
    const why = `the observed state no longer matches plan ${plan.hash}: ${now}; nothing was changed`;
    return failedStep(look, plan, why);
  }
  if (!isBegun(status.state) && approvalRefusal !== undefined) {
    return refusedStep(look, plan, approvalRefusal);
  }
  return onStep(look, plan, survivors);
}

/**
 * A missing guard can be installed, so a timely approval waits for it. Other rejections are final.
 */
function refusedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  { reason, message }: ApprovalRefusal,
): RecoveryStep {
  if (reason !== 'ApprovalUnguarded') {
    return stepOf(look, { state: 'Failed', message, plan, refused: reason });
  }
  const kept = { ...plan, expiresAt: laterThan(look.now) };
  return stepOf(look, { state: 'Planned', message, plan: kept, refused: reason });
}

function onStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const { state } = look.status;
  if (!isBegun(state)) {
    const message = `plan ${plan.hash} is approved`;
    return stepOf(look, { state: 'Approved', message, plan, soon: true });
  }
  if (state === 'Approved') {
    const message = 'fencing clients off from the members that are left behind';
    return stepOf(look, { state: 'Fencing', message, plan, soon: true });
  }
  const message = `closing and copying ${plan.survivors.join(', ')}`;
  return stepOf(look, {
    state: 'SafetyCopy',
    message,
    plan,
    call: prepareCall(look, plan, survivors),
  });
}

/** Fails the recovery. An approval is valid for one attempt at one plan. */
export function failedStep(look: RecoveryLook, plan: RecoveryPlan, why: string): RecoveryStep {
  const message = `${why}; an approval can be used only once, so create a new recovery`;
  return stepOf(look, { state: 'Failed', message, plan, refused: 'FactsChanged' });
}
