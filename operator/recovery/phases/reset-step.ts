import { shortLineage } from '../../../common/model/lineage-path.ts';
import type { RecoveryPlan, RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import { failedStep } from './approved-step.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import { abortReasonFor, type AbortReason } from '../plan/abort-reason.ts';
import { isRebuilt } from '../plan/plan-on-disks.ts';
import type { RecoveryObservation } from '../recovery-observation.ts';
import { callTo, prepareCall } from './reset-call.ts';
import { rollBackStep } from './roll-back-step.ts';
import { wasReopened, type Decision } from './step-of.ts';
import { inPhase, isWithin, namesOf, type Survivor, type Execution } from '../plan/survivors.ts';
import { reopenedStep, tooLate, verifyStep } from './verify-step.ts';

/** Returns the next step when some survivors are prepared and none has committed the reset. */
export function preparedStep(observation: Execution): Decision {
  const { plan, survivors } = observation;
  const abortReason = abortReasonFor(observation);
  const unresponsive = inPhase(survivors, 'unresponsive');
  if (unresponsive.length > 0 && !observation.cluster.deleting) {
    return unresponsiveStep(observation, unresponsive, abortReason);
  }
  const prepared = inPhase(survivors, 'prepared');
  if (abortReason !== undefined) return undoStep(plan, prepared, abortReason);
  if (prepared.length < survivors.length || !isConfirmed(observation, survivors)) {
    const message = `taking ${namesOf(survivors)} out of service and making a safety copy of the data`;
    const call = prepareCall(observation);
    return { state: 'SafetyCopy', message, plan, call };
  }
  const message =
    `forming the recovered group by committing reset_peers to lineage ` +
    `${shortLineage(plan.newLineage)} on ${namesOf(survivors)}`;
  const call = callTo('commit', plan, prepared);
  return { state: 'Resetting', message, plan, call };
}

/** Waits without committing or reverting, because an unresponsive survivor may have committed. */
function unresponsiveStep(
  observation: Execution,
  unresponsive: readonly Survivor[],
  abortReason: AbortReason | undefined,
): Decision {
  const { plan, survivors } = observation;
  const closed = namesOf(inPhase(survivors, 'prepared'));
  const wait =
    `${closed} stays out of service until ${namesOf(unresponsive)} responds: ` +
    howToBringBack(observation.inventory, unresponsive);
  // Keep the reason why the plan became stale unchanged.
  if (abortReason?.state === 'Stale') return { ...abortReason, plan };
  const message = abortReason === undefined ? wait : `${abortReason.message}; ${wait}`;
  return { state: observation.status.state ?? 'SafetyCopy', message, plan };
}

function undoStep(
  plan: RecoveryPlan,
  prepared: readonly Survivor[],
  { state, message }: AbortReason,
): Decision {
  // A corrupt disk cannot be reverted.
  const intact = prepared.filter(({ report }) => report?.corruption === '');
  const call = callTo('undo', plan, intact);
  if (call === undefined) return failedStep(plan, message);
  const rest = state === 'Stale' ? '' : `; reverting ${namesOf(intact)}`;
  return { state, message: `${message}${rest}`, plan, call };
}

/**
 * Whether the last prepare call succeeded on all `members`. A disk reports PREPARED before its
 * safety copy is written, but the call returns only once the copy is complete.
 */
function isConfirmed({ lastCall, plan }: Execution, members: readonly Survivor[]): boolean {
  if (lastCall?.type !== 'prepare' || lastCall.planHash !== plan.hash) return false;
  const { failure, members: called } = lastCall;
  return failure === undefined && members.every(({ ordinal }) => called.includes(ordinal));
}

/** Returns the next step once a survivor has committed. Only an administrator starts a rollback. */
export function committedStep(observation: Execution): Decision {
  const { plan } = observation;
  if (observation.cluster.deleting) {
    const message =
      `the cluster is being deleted in the middle of plan ${plan.hash}; retained disks may ` +
      `have lineage ${shortLineage(plan.newLineage)}`;
    return { state: 'Failed', message, plan };
  }
  const direction = directionOf(observation);
  if (direction === 'reopened') return reopenedStep(observation);
  if (direction === 'rollBack') return rollBackStep(observation);
  return commitRemainingStep(observation) ?? verifyStep(observation);
}

/** Decides the direction from the disks first, then the recorded status, and only then the spec. */
function directionOf(observation: Execution): 'reopened' | 'rollBack' | 'forward' {
  const { spec, status, group, plan, survivors } = observation;
  if (inPhase(survivors, 'reopened').length > 0) return 'reopened';
  const wasOpen = wasReopened(status.state);
  // A lost disk can no longer show that it accepted writes.
  if (wasOpen && inPhase(survivors, 'gone').length > 0) return 'reopened';
  // A closed disk can only be rolled back.
  if (inPhase(survivors, 'closed').length > 0) return 'rollBack';
  // A leader of the new lineage is more recent evidence than the disk reports.
  const hasNewLeader = group !== undefined && isWithin(group.lineage, plan.newLineage);
  if (!hasNewLeader && areRolledBack(survivors)) return 'rollBack';
  if (wasOpen && !isAnyOld(survivors)) return 'reopened';
  return spec.resolution === 'RollBack' ? 'rollBack' : 'forward';
}

/**
 * Whether some survivors have the old lineage and none can have the new one, so only cleanup
 * remains.
 */
function areRolledBack(survivors: readonly Survivor[]): boolean {
  return isAnyOld(survivors) && inPhase(survivors, 'committed', 'unresponsive').length === 0;
}

function isAnyOld(survivors: readonly Survivor[]): boolean {
  return inPhase(survivors, 'untouched', 'prepared', 'superseded').length > 0;
}

/**
 * Commits the reset on the remaining survivors; returns undefined once all have committed. Waits
 * for unresponsive survivors first, because one may be closed as part of a rollback.
 */
function commitRemainingStep(observation: Execution): Decision | undefined {
  const { plan, survivors } = observation;
  const state = reached(observation);
  const unresponsive = inPhase(survivors, 'unresponsive');
  if (unresponsive.length > 0) {
    const message =
      `waiting for ${namesOf(unresponsive)}: every survivor must commit the reset to ` +
      `${shortLineage(plan.newLineage)}; ${howToBringBack(observation.inventory, unresponsive)}${tooLate(observation)}`;
    return { state, message, plan };
  }
  const blocking = inPhase(survivors, 'untouched', 'superseded', 'gone', 'unusable');
  if (blocking.length > 0) return { state, message: blockedMessage(plan, blocking), plan };
  const prepared = inPhase(survivors, 'prepared');
  if (prepared.length > 0) {
    const message = `${namesOf(prepared)} must still commit the reset to ${shortLineage(plan.newLineage)}${tooLate(observation)}`;
    const call = isConfirmed(observation, prepared)
      ? callTo('commit', plan, prepared)
      : prepareCall(observation, prepared);
    return { state: 'Resetting', message, plan, call };
  }
  return undefined;
}

function blockedMessage(plan: RecoveryPlan, blocking: readonly Survivor[]): string {
  const what = `${blocking.map(blockingText).join('; ')}: plan ${plan.hash} cannot be completed`;
  const lossWarning = isRebuilt(plan)
    ? ". The recovery's status was lost, so writes may have been accepted since the reset. A " +
      'rollback would lose those writes'
    : '. You can roll back without data loss';
  return (
    `${what}${lossWarning}. To return to the data from before the recovery, set ` +
    'spec.resolution: RollBack'
  );
}

function blockingText({ name, phase, report }: Survivor): string {
  if (phase === 'gone') return `the disk of ${name} is gone`;
  const why = report?.corruption ?? '';
  return why === '' ? `${name} does not have the new lineage` : `the disk of ${name}: ${why}`;
}

/**
 * Keeps Verifying and ReadOnly, so that a briefly unresponsive member does not move the state back.
 */
function reached({ status }: RecoveryObservation): RecoveryState {
  const { state } = status;
  return state === 'Verifying' || state === 'ReadOnly' ? state : 'Resetting';
}
