import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import { refusalOf } from '../plan/abort-reason.ts';
import { laterThan, notNeededStep } from './planning-step.ts';
import type { ApprovalRefusal, RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { prepareCall } from './reset-call.ts';
import { rolledBackStep } from './roll-back-step.ts';
import { isBegun, stepOf, wasReopened } from './step-of.ts';
import { inPhase, namesOf, type Survivor } from '../plan/survivors.ts';

const CHANGED = 'the facts have changed';

/** A person approved this plan, and no disk that is seen shows anything of it: not yet, or not any more. */
export function approvedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const { status, spec, cluster } = look;
  const silent = inPhase(survivors, 'silent');
  if (silent.length > 0 && cluster?.deleting !== true) return silentStep(look, plan, silent);
  const end = backStep(look, plan, survivors) ?? notNeededStep(look, plan);
  if (end !== undefined) return end;
  if (spec.resolution === 'Abort' || spec.resolution === 'RollBack') {
    const message = 'given up by a person; nothing was changed';
    return stepOf(look, { state: 'Aborted', message, plan });
  }
  if (status.state === 'Stale') return failedStep(look, plan, status.message ?? CHANGED);
  return heldStep(look, plan, survivors);
}

/** Nothing ends while a disk may still be closed, and nothing is closed on the word of some. */
function silentStep(
  { status, ...look }: RecoveryLook,
  plan: RecoveryPlan,
  silent: readonly Survivor[],
): RecoveryStep {
  const { state = 'Planned' } = status;
  const wait = `waiting for ${namesOf(silent)}, which may be closed by plan ${plan.hash}: ${howToBringBack(look.inventory, silent)}`;
  // What a plan is given up for is kept word for word.
  const message = state === 'Stale' ? (status.message ?? CHANGED) : wait;
  return stepOf({ status, ...look }, { state, message, plan });
}

/** Survivors that were prepared, or more, and are all what they were before. */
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
  return failedStep(look, plan, 'the survivors were opened again before any had gone over');
}

/** The facts must be those of the approval in this very look. */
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
    const message = `not needed any more: ${outcome.message}; nothing was changed`;
    return stepOf(look, { state: 'Aborted', message, plan });
  }
  if (outcome.type !== 'planned' || outcome.plan.hash !== plan.hash) {
    const now =
      outcome.type === 'planned' ? `now they make plan ${outcome.plan.hash}` : outcome.message;
    const why = `the facts are no longer those of plan ${plan.hash}: ${now}; nothing was changed`;
    return failedStep(look, plan, why);
  }
  if (!isBegun(status.state) && approvalRefusal !== undefined) {
    return refusedStep(look, plan, approvalRefusal);
  }
  return onStep(look, plan, survivors);
}

/** A guard can be put up; the approval came in time and waits for it. Anything else is final. */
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
    const message = 'clients of the members that are left behind are turned away';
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

/** An approval is for one plan, once. */
export function failedStep(look: RecoveryLook, plan: RecoveryPlan, why: string): RecoveryStep {
  const message = `${why}; an approval counts once: make another recovery`;
  return stepOf(look, { state: 'Failed', message, plan, refused: 'FactsChanged' });
}
