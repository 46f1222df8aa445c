import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import { prepareRejection } from '../plan/abort-reason.ts';
import { expiryFrom, notNeededStep } from './planning-step.ts';
import type { ApprovalRejection } from '../recovery-observation.ts';
import { prepareCall, callTo } from './reset-call.ts';
import { rolledBackStep } from './roll-back-step.ts';
import { hasStarted, wasReopened, type Decision } from './step-of.ts';
import { inPhase, namesOf, type Survivor, type Execution } from '../plan/survivors.ts';

const CHANGED = 'the observed state has changed';

/** Returns the next step for an approved plan that is not, or no longer, on any observed disk. */
export function approvedStep(observation: Execution): Decision {
  const { status, plan, survivors } = observation;
  const step = nextStep(observation);
  const mayBeCopied = plan.backup !== undefined && status.state !== 'Planned';
  if (!mayBeCopied || (step.state !== 'Aborted' && step.state !== 'Failed')) return step;
  // The call only frees the space of the copied backup. A member that misses it does so later.
  return { ...step, call: callTo('undo', plan, survivors) };
}

function nextStep(observation: Execution): Decision {
  const { status, spec, cluster, plan, survivors } = observation;
  const unresponsive = inPhase(survivors, 'unresponsive');
  if (unresponsive.length > 0 && !cluster.deleting && !isAbortedEarly(observation))
    return unresponsiveStep(observation, unresponsive);
  const end = revertedStep(observation) ?? notNeededStep(observation, plan);
  if (end !== undefined) return end;
  if (spec.resolution === 'Abort' || spec.resolution === 'RollBack') {
    const message = 'aborted by an administrator; nothing was changed';
    return { state: 'Aborted', message, plan };
  }
  if (status.state === 'Stale') return failedStep(plan, status.message ?? CHANGED);
  return revalidateStep(observation);
}

/** No member is closed until the backup is copied, and the group may still be serving. */
function isAbortedEarly({ spec, status: { state }, plan }: Execution): boolean {
  return (
    plan.backup !== undefined &&
    spec.resolution === 'Abort' &&
    (state === 'Planned' || state === 'Approved')
  );
}

/**
 * Waits for unresponsive survivors. The recovery cannot finish while one of them may be closed, and
 * must not close any survivor until all have responded.
 */
function unresponsiveStep(
  { status, inventory, plan }: Execution,
  unresponsive: readonly Survivor[],
): Decision {
  const { state = 'Planned' } = status;
  const wait =
    `waiting for ${namesOf(unresponsive)} to respond, because the operator must check whether ` +
    `plan ${plan.hash} has already started there: ${howToBringBack(inventory, unresponsive)}`;
  // Keep the reason why the plan became stale unchanged.
  const message = state === 'Stale' ? (status.message ?? CHANGED) : wait;
  return { state, message, plan };
}

/** Finishes a recovery whose survivors had begun the reset and are all back in their old state. */
function revertedStep(observation: Execution): Decision | undefined {
  const { status, spec, plan } = observation;
  const { state } = status;
  const wasCommitted = state === 'Verifying' || state === 'ReadOnly' || wasReopened(state);
  if (wasCommitted || (state === 'Resetting' && spec.resolution === 'RollBack')) {
    return rolledBackStep(observation);
  }
  if (state !== 'Resetting' || spec.resolution === 'Abort') return undefined;
  return failedStep(plan, 'the survivors were reverted before any of them committed the reset');
}

/** Continues only if the current observation still yields the approved plan. */
function revalidateStep(observation: Execution): Decision {
  const { assessment, status, approvalRejection, plan } = observation;
  const rejection = prepareRejection(observation, plan);
  if (rejection !== undefined) return failedStep(plan, rejection);
  const { outcome } = assessment;
  if (outcome.type === 'notNeeded') {
    const message = `no longer needed: ${outcome.message}; nothing was changed`;
    return { state: 'Aborted', message, plan };
  }
  if (outcome.type !== 'planned' || outcome.plan.hash !== plan.hash) {
    const now =
      outcome.type === 'planned'
        ? `the current plan would be ${outcome.plan.hash}`
        : outcome.message;
    const why = `the observed state no longer matches plan ${plan.hash}: ${now}; nothing was changed`;
    return failedStep(plan, why);
  }
  if (!hasStarted(status.state) && approvalRejection !== undefined) {
    return rejectedStep(observation, approvalRejection);
  }
  return proceedStep(observation);
}

/**
 * A missing guard can be installed, so a timely approval waits for it. Other rejections are final.
 */
function rejectedStep({ plan, now }: Execution, { reason, message }: ApprovalRejection): Decision {
  if (reason !== 'ApprovalUnguarded') {
    return { state: 'Failed', message, plan, rejected: reason };
  }
  const kept = { ...plan, expiresAt: expiryFrom(now) };
  return { state: 'Planned', message, plan: kept, rejected: reason };
}

function proceedStep(observation: Execution): Decision {
  const { plan } = observation;
  const { state } = observation.status;
  if (!hasStarted(state)) {
    const message = `plan ${plan.hash} is approved`;
    return { state: 'Approved', message, plan, soon: true };
  }
  if (state === 'Approved') {
    const pending = observation.fromBackup?.pending;
    if (pending !== undefined) return { state, message: pending, plan };
    const message = 'directing clients away from the members that the plan leaves out';
    return { state: 'Fencing', message, plan, soon: true };
  }
  const message = `taking ${plan.survivors.join(', ')} out of service and making a safety copy of the data`;
  return { state: 'SafetyCopy', message, plan, call: prepareCall(observation) };
}

/** Fails the recovery. An approval is valid for one attempt at one plan. */
export function failedStep(plan: RecoveryPlan, why: string): Decision {
  const message = `${why}; an approval can be used only once, so create a new recovery`;
  return { state: 'Failed', message, plan, rejected: 'FactsChanged' };
}
