import type { RecoveryPlan, RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import { podName } from '../../api/names.ts';
import type { RecoveryObservation, ProposedPlan } from '../recovery-observation.ts';
import { inPhase, namesOf, type Survivor, type Execution } from './survivors.ts';

/** Why a prepared plan must not be committed. */
export type AbortReason = {
  /**
   * Stale records the reason in the status. SafetyCopy is for reasons that every observation shows.
   */
  readonly state: Extract<RecoveryState, 'Stale' | 'SafetyCopy'>;
  readonly message: string;
};

/**
 * Returns a reason to abandon the plan, if any. Applies until the first survivor commits the reset.
 */
export function abortReasonFor(observation: Execution): AbortReason | undefined {
  const { spec, status, plan, survivors } = observation;
  if (status.state === 'Stale') return stale(status.message ?? 'the observed state has changed');
  if (spec.resolution === 'Abort' || spec.resolution === 'RollBack') {
    return { state: 'SafetyCopy', message: 'aborted by an administrator' };
  }
  const why = notNeeded(observation);
  if (why !== undefined) return { state: 'SafetyCopy', message: why };
  const rejection = prepareRejection(observation, plan);
  if (rejection !== undefined) return stale(rejection);
  return loss(survivors) ?? changedFacts(observation);
}

/** Returns the error of a server that checked its disk and rejected the last prepare call. */
export function prepareRejection(
  { lastCall }: RecoveryObservation,
  { hash }: RecoveryPlan,
): string | undefined {
  if (lastCall?.type !== 'prepare' || lastCall.planHash !== hash) return undefined;
  const { failure } = lastCall;
  if (failure?.rejected !== true) return undefined;
  return `${failure.member} rejected plan ${hash}: ${failure.message}`;
}

function loss(survivors: readonly Survivor[]): AbortReason | undefined {
  const lost = inPhase(survivors, 'gone', 'unusable', 'superseded');
  const corrupt = survivors.filter(({ report }) => (report?.corruption ?? '') !== '');
  if (lost.length === 0 && corrupt.length === 0) return undefined;
  return stale(`the disk of ${namesOf([...new Set([...lost, ...corrupt])])} can no longer be used`);
}

/** Checks whether the plan still matches the observation, but only if all survivors respond. */
function changedFacts(observation: Execution): AbortReason | undefined {
  const { plan, survivors } = observation;
  if (inPhase(survivors, 'unresponsive').length > 0) return undefined;
  const { outcome } = observation.assessment;
  if (outcome.type === 'notNeeded') {
    return { state: 'SafetyCopy', message: `no longer needed: ${outcome.message}` };
  }
  const change = changeSince(observation);
  if (change === undefined) return undefined;
  return stale(`the observed state no longer matches plan ${plan.hash}: ${change}`);
}

/**
 * Describes a change that invalidates the plan. Until all survivors are prepared, the hash must
 * match exactly. After that their disks cannot change, and other members may come and go as long as
 * they hold no newer data and need no new acceptance.
 */
function changeSince({ assessment, status, plan, survivors }: Execution): string | undefined {
  const { outcome } = assessment;
  if (outcome.type !== 'planned') return outcome.message;
  const { plan: current } = outcome;
  if (current.hash === plan.hash) return undefined;
  const areAllPrepared = inPhase(survivors, 'prepared').length === survivors.length;
  const other = `the current plan would be ${current.hash}`;
  if (plan.backup !== undefined || !areAllPrepared || !isEquivalent(current, plan)) return other;
  return survivors.every((one) => matchesRecorded(one, status.replicas)) ? undefined : other;
}

function isEquivalent(current: ProposedPlan, plan: RecoveryPlan): boolean {
  const { clusterID, lineage, leader, lastLog } = plan;
  return (
    current.clusterID === clusterID &&
    current.lineage === lineage &&
    current.leader === leader &&
    current.lastLog.term === lastLog.term &&
    current.lastLog.index === lastLog.index &&
    isAmong(current.survivors, plan.survivors) &&
    isAmong(plan.survivors, current.survivors) &&
    isAmong(current.needsAcceptMissing, plan.needsAcceptMissing) &&
    isAmong(current.needsAcceptUnfenced, plan.needsAcceptUnfenced)
  );
}

function isAmong(some: readonly string[], all: readonly string[]): boolean {
  return some.every((one) => all.includes(one));
}

function matchesRecorded(
  { name, report }: Survivor,
  replicas: RecoveryObservation['status']['replicas'],
): boolean {
  const recorded = replicas?.find((one) => one.name === name);
  if (recorded === undefined || report === undefined) return false;
  const { incarnation, lastLog } = report;
  return (
    recorded.incarnation === incarnation &&
    recorded.lastLog?.term === lastLog.term &&
    recorded.lastLog.index === lastLog.index
  );
}

const stale = (message: string): AbortReason => ({ state: 'Stale', message });

/** Returns why no recovery is needed, or undefined if one may be. */
export function notNeeded({
  cluster,
  group,
  inventory,
  fromBackup,
}: RecoveryObservation): string | undefined {
  if (cluster.deleting) return 'the cluster is being deleted';
  if (group === undefined || fromBackup !== undefined) return undefined;
  const leader = group.leader === undefined ? 'a member' : podName(inventory.name, group.leader);
  return `no longer needed: ${leader} is the leader and has a quorum`;
}
