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

/** Some survivors are prepared and none has gone over: back is as easy as on. */
export function preparedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  const objection = objectionTo(look, plan, survivors);
  const silent = inPhase(survivors, 'silent');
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
  const message = `going over to history ${plan.newLineage}: ${namesOf(survivors)}`;
  const call = callTo('commit', plan, prepared);
  return stepOf(look, { state: 'Resetting', message, plan, call });
}

/** One that does not answer may have gone over: neither on nor back before it is seen. */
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
  const wait = `${closed} stays closed until ${namesOf(silent)} answers: ${howToBringBack(look.inventory, silent)}`;
  // What a plan is given up for is kept word for word.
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
  // A disk that cannot be read any more cannot be opened either.
  const sound = seen.prepared.filter(({ report }) => report?.damage === '');
  const call = callTo('undo', plan, sound);
  if (call === undefined) return failedStep(look, plan, message);
  const rest = state === 'Stale' ? '' : `; opening ${namesOf(sound)} again`;
  return stepOf(look, { state, message: `${message}${rest}`, plan, call });
}

/** Prepared is said before the safety copy is made; an answer is given only once it is whole. */
function isConfirmed(
  { lastCall }: RecoveryLook,
  { hash }: RecoveryPlan,
  members: readonly Survivor[],
): boolean {
  if (lastCall?.type !== 'prepare' || lastCall.planHash !== hash) return false;
  const { failure, members: asked } = lastCall;
  return failure === undefined && members.every(({ ordinal }) => asked.includes(ordinal));
}

/** At least one survivor has gone over: on, and back only if a person says so. */
export function committedStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep {
  if (look.cluster?.deleting === true) {
    const message = `the cluster is being deleted in the middle of plan ${plan.hash}; disks that are kept may be in history ${plan.newLineage}`;
    return stepOf(look, { state: 'Failed', message, plan });
  }
  const direction = directionOf(look, plan, survivors);
  if (direction === 'reopened') return reopenedStep(look, plan, survivors);
  if (direction === 'back') return rollBackStep(look, plan, survivors);
  return goOverStep(look, plan, survivors) ?? verifyStep(look, plan, survivors);
}

/** The disks say it first, then what was noted, and only then what a person asks for now. */
function directionOf(
  { spec, status, group }: RecoveryLook,
  { newLineage }: RecoveryPlan,
  survivors: readonly Survivor[],
): 'reopened' | 'back' | 'on' {
  if (inPhase(survivors, 'reopened').length > 0) return 'reopened';
  const wasOpen = wasReopened(status.state);
  // A disk that is gone cannot say any more that it took writes.
  if (wasOpen && inPhase(survivors, 'gone').length > 0) return 'reopened';
  // A closed disk has no way on.
  if (inPhase(survivors, 'closed').length > 0) return 'back';
  // A leader of the new history is newer than the reports beside it.
  const isLed = group !== undefined && isWithin(group.lineage, newLineage);
  if (!isLed && areBack(survivors)) return 'back';
  if (wasOpen && !isAnyOld(survivors)) return 'reopened';
  return spec.resolution === 'RollBack' ? 'back' : 'on';
}

/** Some are on the old history, and none is on the new one or may be: what is left is to tidy up. */
function areBack(survivors: readonly Survivor[]): boolean {
  return isAnyOld(survivors) && inPhase(survivors, 'committed', 'silent').length === 0;
}

function isAnyOld(survivors: readonly Survivor[]): boolean {
  return inPhase(survivors, 'untouched', 'prepared', 'superseded').length > 0;
}

/**
 * Every survivor must have gone over before anything else; undefined: all have. One that does not
 * answer is waited for first: it could be closed, and the others be going back.
 */
function goOverStep(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): RecoveryStep | undefined {
  const state = reached(look);
  const silent = inPhase(survivors, 'silent');
  if (silent.length > 0) {
    const message = `waiting for ${namesOf(silent)}: every survivor must have gone over to ${plan.newLineage}; ${howToBringBack(look.inventory, silent)}${tooLate(look)}`;
    return stepOf(look, { state, message, plan });
  }
  const out = inPhase(survivors, 'untouched', 'superseded', 'gone', 'unusable');
  if (out.length > 0) return stepOf(look, { state, message: blockedMessage(plan, out), plan });
  const prepared = inPhase(survivors, 'prepared');
  if (prepared.length > 0) {
    const message = `${namesOf(prepared)} must still go over to ${plan.newLineage}${tooLate(look)}`;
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
    ? ' - but the status was lost, so it is not known whether writes were taken since, which would be lost with them'
    : ', and loses nothing';
  return `${what}; resolution RollBack brings history ${plan.lineage} back${doubt}`;
}

function outText({ name, phase, report }: Survivor): string {
  if (phase === 'gone') return `the disk of ${name} is gone`;
  const why = report?.damage ?? '';
  return why === '' ? `${name} is not in the new history` : `the disk of ${name}: ${why}`;
}

/** What was reached is not taken back because a member does not answer for a moment. */
function reached({ status }: RecoveryLook): RecoveryState {
  const { state } = status;
  return state === 'Verifying' || state === 'ReadOnly' ? state : 'Resetting';
}
