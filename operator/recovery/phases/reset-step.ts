import type { RecoveryPlan, RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import { failedStep } from './approved-step.ts';
import { howToBringBack } from '../plan/restore-advice.ts';
import { objectionTo, type Objection } from '../plan/abort-reason.ts';
import { isRebuilt } from '../plan/plan-on-disks.ts';
import type { RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { callTo, prepareCall } from './reset-call.ts';
import { rollBackStep } from './roll-back-step.ts';
import { stepOf, wasReopened } from './step-of.ts';
import { inPhase, isWithin, namesOf, type Survivor } from '../plan/survivors.ts';
import { reopenedStep, tooLate, verifyStep } from './verify-step.ts';

/** Returns the next step when some survivors are prepared and none has committed the reset. */
export function preparedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const objection = objectionTo(look, plan, survivors);
  const silent = inPhase(survivors, 'unresponsive');
  if (silent.length > 0 && look.cluster?.deleting !== true) {
    return silentStep(look, plan, { survivors, silent, objection });
  }
  const prepared = inPhase(survivors, 'prepared');
  if (objection !== undefined) return undoStep(look, plan, { prepared, objection });
  if (prepared.length < survivors.length || !isConfirmed(look, plan, survivors)) {
    const message = `closing and copying ${namesOf(survivors)}`;
    const call = prepareCall(look, plan, survivors);
    return stepOf(look, { state: 'SafetyCopy', message, plan, call });
  }
  const message = `committing the reset to lineage ${plan.newLineage} on ${namesOf(survivors)}`;
  const call = callTo('commit', plan, prepared);
  return stepOf(look, { state: 'Resetting', message, plan, call });
}

/** Waits without committing or reverting, because an unresponsive survivor may have committed. */
function silentStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  seen: {
    readonly survivors: readonly Survivor[];
    readonly silent: readonly Survivor[];
    readonly objection: Objection | undefined;
  },
): RecoveryStep {
  const { survivors, silent, objection } = seen;
  const closed = namesOf(inPhase(survivors, 'prepared'));
  const wait = `${closed} stays closed until ${namesOf(silent)} responds: ${howToBringBack(look.inventory, silent)}`;
  // Keep the reason why the plan became stale unchanged.
  if (objection?.state === 'Stale') return stepOf(look, { ...objection, plan });
  const message = objection === undefined ? wait : `${objection.message}; ${wait}`;
  return stepOf(look, { state: look.status.state ?? 'SafetyCopy', message, plan });
}

function undoStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  seen: { readonly prepared: readonly Survivor[]; readonly objection: Objection },
): RecoveryStep {
  const { state, message } = seen.objection;
  // A corrupt disk cannot be reverted.
  const sound = seen.prepared.filter(({ report }) => report?.damage === '');
  const call = callTo('undo', plan, sound);
  if (call === undefined) return failedStep(look, plan, message);
  const rest = state === 'Stale' ? '' : `; reverting ${namesOf(sound)}`;
  return stepOf(look, { state, message: `${message}${rest}`, plan, call });
}

/**
 * Whether the last prepare call succeeded on all `members`. A disk reports PREPARED before its
 * safety copy is written, but the call returns only once the copy is complete.
 */
function isConfirmed(
  { lastCall }: RecoveryLook,
  { hash }: RecoveryPlan,
  members: readonly Survivor[],
): boolean {
  if (lastCall?.type !== 'prepare' || lastCall.planHash !== hash) return false;
  const { failure, members: asked } = lastCall;
  return failure === undefined && members.every(({ ordinal }) => asked.includes(ordinal));
}

/** Returns the next step once a survivor has committed. Only an administrator starts a rollback. */
export function committedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  if (look.cluster?.deleting === true) {
    const message =
      `the cluster is being deleted in the middle of plan ${plan.hash}; retained disks may ` +
      `have lineage ${plan.newLineage}`;
    return stepOf(look, { state: 'Failed', message, plan });
  }
  const direction = directionOf(look, plan, survivors);
  if (direction === 'reopened') return reopenedStep(look, plan, survivors);
  if (direction === 'rollBack') return rollBackStep(look, plan, survivors);
  return goOverStep(look, plan, survivors) ?? verifyStep(look, plan, survivors);
}

/** Decides the direction from the disks first, then the recorded status, and only then the spec. */
function directionOf(
  { spec, status, group }: RecoveryLook,
  { newLineage }: RecoveryPlan,
  survivors: readonly Survivor[],
): 'reopened' | 'rollBack' | 'forward' {
  if (inPhase(survivors, 'reopened').length > 0) return 'reopened';
  const wasOpen = wasReopened(status.state);
  // A lost disk can no longer show that it accepted writes.
  if (wasOpen && inPhase(survivors, 'gone').length > 0) return 'reopened';
  // A closed disk can only be rolled back.
  if (inPhase(survivors, 'closed').length > 0) return 'rollBack';
  // A leader of the new lineage is more recent evidence than the disk reports.
  const isLed = group !== undefined && isWithin(group.lineage, newLineage);
  if (!isLed && areBack(survivors)) return 'rollBack';
  if (wasOpen && !isAnyOld(survivors)) return 'reopened';
  return spec.resolution === 'RollBack' ? 'rollBack' : 'forward';
}

/**
 * Whether some survivors have the old lineage and none can have the new one, so only cleanup
 * remains.
 */
function areBack(survivors: readonly Survivor[]): boolean {
  return isAnyOld(survivors) && inPhase(survivors, 'committed', 'unresponsive').length === 0;
}

function isAnyOld(survivors: readonly Survivor[]): boolean {
  return inPhase(survivors, 'untouched', 'prepared', 'superseded').length > 0;
}

/**
 * Commits the reset on the remaining survivors; returns undefined once all have committed. Waits
 * for unresponsive survivors first, because one may be closed as part of a rollback.
 */
function goOverStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep | undefined {
  const state = reached(look);
  const silent = inPhase(survivors, 'unresponsive');
  if (silent.length > 0) {
    const message =
      `waiting for ${namesOf(silent)}: every survivor must commit the reset to ` +
      `${plan.newLineage}; ${howToBringBack(look.inventory, silent)}${tooLate(look)}`;
    return stepOf(look, { state, message, plan });
  }
  const out = inPhase(survivors, 'untouched', 'superseded', 'gone', 'unusable');
  if (out.length > 0) return stepOf(look, { state, message: blockedMessage(plan, out), plan });
  const prepared = inPhase(survivors, 'prepared');
  if (prepared.length > 0) {
    const message = `${namesOf(prepared)} must still commit the reset to ${plan.newLineage}${tooLate(look)}`;
    const call = isConfirmed(look, plan, prepared)
      ? callTo('commit', plan, prepared)
      : prepareCall(look, plan, prepared);
    return stepOf(look, { state: 'Resetting', message, plan, call });
  }
  return undefined;
}

function blockedMessage(plan: RecoveryPlan, out: readonly Survivor[]): string {
  const what = `${out.map(outText).join('; ')}: plan ${plan.hash} cannot be completed`;
  const doubt = isRebuilt(plan)
    ? ', but the status was lost, so writes may have been accepted since the reset, and those ' +
      'would be lost'
    : ' without data loss';
  return `${what}; resolution RollBack restores lineage ${plan.lineage}${doubt}`;
}

function outText({ name, phase, report }: Survivor): string {
  if (phase === 'gone') return `the disk of ${name} is gone`;
  const why = report?.damage ?? '';
  return why === '' ? `${name} does not have the new lineage` : `the disk of ${name}: ${why}`;
}

/**
 * Keeps Verifying and ReadOnly, so that a briefly unresponsive member does not move the state back.
 */
function reached({ status }: RecoveryLook): RecoveryState {
  const { state } = status;
  return state === 'Verifying' || state === 'ReadOnly' ? state : 'Resetting';
}
