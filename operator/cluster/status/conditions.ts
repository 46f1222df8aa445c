import type { RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import type { ReasonOf } from '../../api/conditions/condition-reasons.ts';
import { recordedQuorumLoss } from '../../api/conditions/condition.ts';
import { durationMs } from '../../api/fields/duration.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import { podName } from '../../api/names.ts';
import type { OperationType, Plan, Stall } from '../plan/action.ts';
import { conflictText, openConflict } from '../../observation/group/history-conflict.ts';
import type { Observed } from '../../observation/observed.ts';
import { faultTolerance, participating, podOf } from '../../observation/group/membership.ts';
import {
  isMajorityReady,
  unreachableText,
  withIngressRemedy,
} from '../../observation/group/reachability.ts';
import { isActive, tlsOutage } from '../../observation/pods/pod-tls.ts';
import { type ConditionState, condition } from './condition-state.ts';
import { fullDisks, problemsOf } from './member-problems.ts';
import { brokenLinks, cutOffMembers, dataIntact, outOfResources } from './problem-conditions.ts';
import { restored } from './restore-condition.ts';
import { readyExceptSequences, sequencesReady } from './sequences-condition.ts';
import { readOnlyText, participatingText, shortfallOf } from './shortfall.ts';
import { spreadDegraded } from './spread-condition.ts';
import { storageReady } from './storage-condition.ts';
import { usersReady } from './users-condition.ts';
import { type Progress, progressOf } from '../../observation/progress.ts';
import { pendingSettings } from './pending-settings.ts';
import { stallOf } from './stall.ts';

/** Computes the conditions that apply to an observed cluster, and the progress that Stalled depends on. */
export function conditionsAndProgress(
  observed: Observed,
  plan: Plan,
): { readonly conditions: readonly ConditionState[]; readonly progress?: Progress } {
  const details = detailsOf(observed, plan);
  const { readiness, stall, progress } = summaryOf(observed, plan, details);
  const conditions = [
    readiness,
    available(observed, plan),
    degraded(observed, plan),
    reconciling(observed, { ...plan, ...(stall && { stalled: stall }) }, readiness),
    stalled(stall),
    ...details,
  ];
  return { conditions, ...(progress && { progress }) };
}

/** Other settings count only once the group matches its spec, because they may be waiting for that. */
function summaryOf(observed: Observed, plan: Plan, details: readonly ConditionState[]) {
  const readiness = ready(observed, plan);
  if (readiness.status !== 'True') {
    const stall = stallOf(observed, plan, readiness);
    return { readiness, stall, progress: progressOf(observed, stall?.reason) };
  }
  const { stall, progress } = pendingSettings(observed, details);
  const blocked = stall && condition('Ready').no('Stalled', stall.message);
  return { readiness: blocked ?? readiness, stall, progress };
}

function detailsOf(observed: Observed, plan: Plan): readonly ConditionState[] {
  return [
    recoveryRequired(observed, plan),
    dataIntact(observed),
    storageReady(observed, plan),
    outOfResources(observed),
    spreadDegraded(observed),
    tlsReady(observed),
    usersReady(observed),
    monitored(observed),
    restored(observed, plan),
    backedUp(observed),
    sequencesReady(observed),
  ].filter((one) => one !== undefined);
}

/** Reason of Ready=False during each operation. */
const READY_DURING: Readonly<Record<OperationType, ReasonOf<'Ready'>>> = {
  Bootstrap: 'Creating',
  Restore: 'Creating',
  ScaleUp: 'Scaling',
  ScaleDown: 'Scaling',
  Replace: 'Replacing',
  Roll: 'Rolling',
  RollBack: 'Rolling',
  Repair: 'Repairing',
  Hibernate: 'Hibernated',
  Grow: 'Growing',
  Recover: 'Recovering',
};

/** Differences from the spec that remain for as long as the operator is paused. */
const NEED_THE_OPERATOR: readonly ReasonOf<'Ready'>[] = [
  'Scaling',
  'Rolling',
  'Replacing',
  'Growing',
  'Hibernated',
];

const NO_LEADER = 'no leader is confirmed by a quorum';
const QUORUM_LOST =
  'a majority of the members has been unavailable for longer than the grace period';
const HIBERNATE_SET = 'spec.hibernate is set';

function ready(observed: Observed, plan: Plan): ConditionState {
  const { no } = condition('Ready');
  const { group, spec } = observed;
  if (isHibernated(observed)) return hibernatedReadiness(observed, plan);
  const blocked = blockedReadiness(observed, plan);
  if (blocked !== undefined) return blocked;
  if (group === undefined) {
    const message = withProblems(observed, plan.operation?.message ?? NO_LEADER);
    return no(
      withoutLeader(observed, plan),
      withPause(observed, withIngressRemedy(observed, message)),
    );
  }
  const shortfall = shortfallOf(observed, plan);
  if (plan.operation !== undefined) {
    const { type, message } = plan.operation;
    const lacksMembers = type === 'Repair' && problemsOf(observed, group.voters).length > 0;
    return no(lacksMembers ? 'MembersMissing' : READY_DURING[type], message);
  }
  if (shortfall !== undefined) {
    const isHeldUp = spec.paused && NEED_THE_OPERATOR.includes(shortfall.reason);
    return no(isHeldUp ? 'Paused' : shortfall.reason, withPause(observed, shortfall.message));
  }
  const message = participatingText(group.voters.length);
  return convergedReadiness(observed, message);
}

function convergedReadiness(observed: Observed, message: string): ConditionState {
  const reason = observed.spec.paused ? 'Paused' : 'Running';
  return readyExceptSequences(observed) ?? condition('Ready').yes(reason, message);
}

/** Returns Ready=True once the pods have stopped; tools that use kstatus wait for any other status. */
function hibernatedReadiness({ pods }: Observed, { operation, stalled }: Plan): ConditionState {
  const { yes, no } = condition('Ready');
  const isSettled = pods.length === 0 && operation === undefined && stalled === undefined;
  const message = 'spec.hibernate is set: to start the pods, set it to false';
  return isSettled
    ? yes('Hibernated', message)
    : no('Hibernated', 'spec.hibernate is set, but has not taken effect yet');
}

/** Returns Ready=False if the cluster needs an administrator. */
function blockedReadiness(observed: Observed, plan: Plan): ConditionState | undefined {
  const { no } = condition('Ready');
  // Checked here too, because a paused operator plans nothing.
  const conflict = openConflict(observed);
  if (conflict !== undefined && plan.operation?.type !== 'Recover') {
    return no('HistoryConflict', conflictText(observed, conflict));
  }
  const outage = tlsOutage(observed);
  if (outage !== undefined) return no('TLSNotReady', outage);
  const full = fullDisks(observed);
  if (full !== undefined) {
    const next = plan.stalled ?? plan.operation;
    return no('DiskFull', next === undefined ? full : `${full}; ${next.message}`);
  }
  return stalledReadiness(observed, plan);
}

function stalledReadiness(observed: Observed, { stalled }: Plan): ConditionState | undefined {
  const { no } = condition('Ready');
  if (stalled === undefined) {
    const unreachable = unreachableText(observed);
    return unreachable === undefined ? undefined : no('MembersUnreachable', unreachable);
  }
  const { reason, message } = stalled;
  const isShared =
    reason === 'QuorumLost' || reason === 'TLSNotReady' || reason === 'MembersUnreachable';
  return no(isShared ? reason : 'Stalled', message);
}

/** Also checks for a leader, because a paused operator does not stop the pods. */
function isHibernated({ spec, group }: Observed): boolean {
  return spec.hibernate && group === undefined;
}

function withoutLeader({ status }: Observed, { stalled }: Plan): 'Creating' | 'NoLeader' {
  return status.lineage === undefined && stalled?.reason !== 'QuorumLost' ? 'Creating' : 'NoLeader';
}

/** Appends the members' problems to a message that names no pod. */
function withProblems(observed: Observed, message: string): string {
  const { pods, name } = observed;
  if (pods.some(({ ordinal }) => message.includes(podName(name, ordinal)))) return message;
  return [message, ...problemsOf(observed, pods)].join('; ');
}

/** Without this note, a paused cluster looks as if the operator were working on it. */
function withPause({ spec }: Observed, message: string): string {
  return spec.paused ? `${message}; remove spec.paused to let the operator continue` : message;
}

function available(observed: Observed, plan: Plan): ConditionState {
  const { yes, no, unknown } = condition('Available');
  const { group, spec, name } = observed;
  const outage = tlsOutage(observed);
  if (outage !== undefined) return no('CertificateExpired', outage);
  if (group === undefined) {
    if (spec.hibernate) return no('Hibernated', HIBERNATE_SET);
    const unreachable = unreachableText(observed);
    if (unreachable !== undefined) return unknown('Unknown', unreachable);
    return no(withoutLeader(observed, plan), withProblems(observed, NO_LEADER));
  }
  if (group.leader !== undefined && podOf(observed, group.leader)?.diskFull === true) {
    return no(
      'DiskFull',
      `the leader serves reads but rejects writes; ${fullDisks(observed) ?? ''}`,
    );
  }
  const readOnly = readOnlyText(observed);
  if (readOnly !== undefined) return no('ReadOnly', readOnly);
  const message = `${name}-${group.leader ?? '?'} is the leader in term ${group.term}`;
  return yes('Leader', message);
}

function degraded(observed: Observed, plan: Plan): ConditionState {
  const { yes, no, unknown } = condition('Degraded');
  const { group, spec } = observed;
  // This comes first, because an alert and a restarted operator rely on the reason.
  if (isQuorumLost(observed, plan)) return yes('MajorityMissing', QUORUM_LOST);
  const outage = tlsOutage(observed);
  if (outage !== undefined) return yes('CertificateExpired', outage);
  if (group === undefined) {
    if (spec.hibernate) return no('Hibernated', HIBERNATE_SET);
    const unreachable = unreachableText(observed);
    if (unreachable !== undefined) return unknown('Unknown', unreachable);
    return yes(withoutLeader(observed, plan), NO_LEADER);
  }
  const tolerance = Math.max(0, faultTolerance(group));
  const message = toleranceText(tolerance);
  const links = brokenLinks(observed);
  if (links !== undefined) return yes('LinkBroken', `${message}; ${links}`);
  if (participating(group).length < group.voters.length) return yes('MembersMissing', message);
  const cutOff = cutOffMembers(observed);
  if (cutOff !== undefined) return yes('LeaderUnreachable', cutOff);
  if (tolerance < spec.replicas - quorumOf(spec.replicas)) {
    const voters = `the group has ${group.voters.length} of ${spec.replicas} voters`;
    return yes('TooFewVoters', `${voters}; ${message}`);
  }
  const reason = tolerance === 0 ? 'ToleranceZero' : 'AllMembersParticipate';
  return no(reason, message);
}

function toleranceText(tolerance: number): string {
  if (tolerance === 0) return 'the cluster can lose its quorum if a participating member fails';
  return `the cluster tolerates the failure of ${tolerance} participating ${tolerance === 1 ? 'member' : 'members'}`;
}

function reconciling(observed: Observed, plan: Plan, readiness: ConditionState): ConditionState {
  const { yes, no } = condition('Reconciling');
  const { operation, stalled, action } = plan;
  if (observed.spec.paused) return no('Paused', 'spec.paused is set');
  if (stalled !== undefined) return no('Stalled', stalled.message);
  if (operation !== undefined) {
    const reason = action === undefined ? 'Waiting' : 'Operation';
    return yes(reason, `${operation.type}: ${operation.message}`);
  }
  if (readiness.status === 'True') return no('Converged', 'the cluster matches its spec');
  return yes('Waiting', remainingPods(observed) ?? readiness.message);
}

/** Describes the pods that hibernation has not stopped yet, if there are any. */
function remainingPods({ spec, pods }: Observed): string | undefined {
  return spec.hibernate && pods.length > 0 ? `${pods.length} pods have not stopped` : undefined;
}

function stalled(why: Stall | undefined): ConditionState {
  const { yes, no } = condition('Stalled');
  if (why === undefined) return no('Progressing', 'reconciliation is not blocked');
  return yes(why.reason, why.message);
}

/**
 * The plan alone cannot tell: it has no opinion while the operator is paused or repairs pods, and
 * the grace period starts again when the operator restarts.
 */
function isQuorumLost(observed: Observed, plan: Plan): boolean {
  const { group, spec, status, facts } = observed;
  if (plan.stalled?.reason === 'QuorumLost') return true;
  if (isMajorityReady(observed)) return false;
  if (group !== undefined || spec.hibernate || status.lineage === undefined) return false;
  const graceMs = durationMs(spec.disasterRecovery.quorumLossGracePeriod);
  const isOverdue = (facts.get('noLeader')?.heldMs ?? -1) >= graceMs;
  return isOverdue || recordedQuorumLoss(status) !== undefined;
}

/** Reason of RecoveryRequired in each state. A finished recovery has none: it no longer applies. */
const REQUIRED_DURING: Readonly<Record<RecoveryState, ReasonOf<'RecoveryRequired'> | undefined>> = {
  Detected: 'Planning',
  Inventory: 'Planning',
  Stale: 'Planning',
  Incomplete: 'Incomplete',
  Planned: 'PlanReady',
  Approved: 'Running',
  Fencing: 'Running',
  SafetyCopy: 'Running',
  Resetting: 'Running',
  Verifying: 'Running',
  ReadOnly: 'ReadOnly',
  Reopened: 'Running',
  Rejoining: 'Running',
  Completed: undefined,
  Aborted: undefined,
  RolledBack: undefined,
  Failed: undefined,
  Unknown: undefined,
};

function recoveryRequired(observed: Observed, plan: Plan): ConditionState | undefined {
  const { yes } = condition('RecoveryRequired');
  const { recovery, name, namespace } = observed;
  const recoveryMessage =
    recovery === undefined ? '' : `${recovery.name} is ${recovery.state}: ${recovery.message}`;
  const reason = recovery === undefined ? undefined : REQUIRED_DURING[recovery.state];
  if (reason !== undefined) return yes(reason, recoveryMessage);
  if (!isQuorumLost(observed, plan)) return undefined;
  const advice =
    'a majority of the members is unavailable. Bring them back, or create a recovery plan: ' +
    `kubectl atomic recover plan ${name} -n ${namespace}`;
  const message = recoveryMessage === '' ? advice : `${advice}; ${recoveryMessage}`;
  return yes('MajorityLost', message);
}

function tlsReady({ spec, certificate }: Observed): ConditionState | undefined {
  const { yes, no, unknown } = condition('TLSReady');
  if (spec.tls === undefined) return undefined;
  if (certificate === undefined) {
    return unknown('Unknown', 'the certificates have not been checked yet');
  }
  const { reason, message } = certificate;
  return isActive(certificate) ? yes(reason, message) : no(reason, message);
}

function backedUp({ backup }: Observed): ConditionState | undefined {
  const { yes, no } = condition('BackedUp');
  if (backup === undefined || backup.reason === 'Disabled') return undefined;
  const { reason, message } = backup;
  return reason === 'Complete' ? yes(reason, message) : no(reason, message);
}

function monitored({ spec, monitored: known }: Observed): ConditionState | undefined {
  const { yes, no, unknown } = condition('Monitored');
  if (spec.monitoring.serviceMonitor === 'Disabled') return undefined;
  if (known === undefined) return unknown('Unknown', 'the ServiceMonitor has not been checked yet');
  const { reason, message } = known;
  return reason === 'Created' ? yes(reason, message) : no(reason, message);
}
