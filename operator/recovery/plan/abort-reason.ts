import type { RecoveryPlan, RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import { notNeeded } from '../phases/planning-step.ts';
import type { RecoveryLook } from '../recovery-observation.ts';
import { inPhase, namesOf, type Survivor } from './survivors.ts';

/** Why a prepared plan must not be committed. */
export type Objection = {
  /**
   * Stale records the reason in the status. SafetyCopy is for reasons that every observation shows.
   */
  readonly state: Extract<RecoveryState, 'Stale' | 'SafetyCopy'>;
  readonly message: string;
};

/**
 * Returns a reason to abandon the plan, if any. Applies until the first survivor commits the reset.
 */
export function objectionTo(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): Objection | undefined {
  const { spec, status } = look;
  if (status.state === 'Stale') return stale(status.message ?? 'the observed state has changed');
  if (spec.resolution === 'Abort' || spec.resolution === 'RollBack') {
    return { state: 'SafetyCopy', message: 'aborted by an administrator' };
  }
  const why = notNeeded(look);
  if (why !== undefined) return { state: 'SafetyCopy', message: why };
  const refusal = refusalOf(look, plan);
  if (refusal !== undefined) return stale(refusal);
  return loss(survivors) ?? changedFacts(look, plan, survivors);
}

/** Returns the error of a server that checked its disk and rejected the last prepare call. */
export function refusalOf({ lastCall }: RecoveryLook, { hash }: RecoveryPlan): string | undefined {
  if (lastCall?.type !== 'prepare' || lastCall.planHash !== hash) return undefined;
  const { failure } = lastCall;
  if (failure?.refused !== true) return undefined;
  return `${failure.member} rejected plan ${hash}: ${failure.message}`;
}

function loss(survivors: readonly Survivor[]): Objection | undefined {
  const lost = inPhase(survivors, 'gone', 'unusable', 'superseded');
  const damaged = survivors.filter(({ report }) => (report?.damage ?? '') !== '');
  if (lost.length === 0 && damaged.length === 0) return undefined;
  return stale(`the disk of ${namesOf([...new Set([...lost, ...damaged])])} can no longer be used`);
}

/** Checks whether the plan still matches the observation, but only if all survivors respond. */
function changedFacts(
  look: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): Objection | undefined {
  if (inPhase(survivors, 'unresponsive').length > 0) return undefined;
  const { outcome } = look.assessment;
  if (outcome.type === 'notNeeded') {
    return { state: 'SafetyCopy', message: `no longer needed: ${outcome.message}` };
  }
  const change = changeSince(look, plan, survivors);
  if (change === undefined) return undefined;
  return stale(`the observed state no longer matches plan ${plan.hash}: ${change}`);
}

/**
 * Describes a change that invalidates the plan. Until all survivors are prepared, the hash must
 * match exactly. After that their disks cannot change, and other members may come and go as long as
 * they hold no newer data and need no new acceptance.
 */
function changeSince(
  { assessment, status }: RecoveryLook,
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
): string | undefined {
  const { outcome } = assessment;
  if (outcome.type !== 'planned') return outcome.message;
  const { plan: seen } = outcome;
  if (seen.hash === plan.hash) return undefined;
  const areAllPrepared = inPhase(survivors, 'prepared').length === survivors.length;
  const other = `it now yields plan ${seen.hash}`;
  if (!areAllPrepared || !isAsGood(seen, plan)) return other;
  return survivors.every((one) => isAsNoted(one, status.replicas)) ? undefined : other;
}

type Decision = Pick<
  RecoveryPlan,
  | 'clusterID'
  | 'lineage'
  | 'leader'
  | 'lastLog'
  | 'survivors'
  | 'needsAcceptMissing'
  | 'needsAcceptUnfenced'
>;

function isAsGood(seen: Decision, plan: Decision): boolean {
  const { clusterID, lineage, leader, lastLog } = plan;
  return (
    seen.clusterID === clusterID &&
    seen.lineage === lineage &&
    seen.leader === leader &&
    seen.lastLog.term === lastLog.term &&
    seen.lastLog.index === lastLog.index &&
    isAmong(seen.survivors, plan.survivors) &&
    isAmong(plan.survivors, seen.survivors) &&
    isAmong(seen.needsAcceptMissing, plan.needsAcceptMissing) &&
    isAmong(seen.needsAcceptUnfenced, plan.needsAcceptUnfenced)
  );
}

function isAmong(some: readonly string[], all: readonly string[]): boolean {
  return some.every((one) => all.includes(one));
}

function isAsNoted(
  { name, report }: Survivor,
  replicas: RecoveryLook['status']['replicas'],
): boolean {
  const noted = replicas?.find((one) => one.name === name);
  if (noted === undefined || report === undefined) return false;
  const { incarnation, lastLog } = report;
  return (
    noted.incarnation === incarnation &&
    noted.lastLog?.term === lastLog.term &&
    noted.lastLog.index === lastLog.index
  );
}

const stale = (message: string): Objection => ({ state: 'Stale', message });
