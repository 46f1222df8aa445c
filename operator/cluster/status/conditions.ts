import type { RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import type { ReasonOf } from '../../api/condition-reasons.ts';
import { conditionOf } from '../../api/condition.ts';
import { durationMs } from '../../api/duration.ts';
import { quorumOf } from '../../api/voters.ts';
import { claimName, ordinalOf, podName } from '../../api/names.ts';
import type { OperationType, Plan } from '../plan/action.ts';
import { conflictText, openConflict } from '../../observation/history-conflict.ts';
import type { Observed } from '../../observation/observed.ts';
import { faultTolerance, participating, podOf } from '../../observation/membership.ts';
import { planLineage } from '../plan/presence.ts';
import { undersizedClaims } from '../plan/volumes.ts';
import { falseCondition, type ConditionState } from './condition-state.ts';
import { fullDisks, problemsOf, recentTermination } from './member-problems.ts';
import { cutOffMembers, dataIntact, limitReached, stalledSyncs } from './problem-conditions.ts';
import { restored } from './restore-condition.ts';
import { readOnlyText, shortfallOf } from './shortfall.ts';
import { spreadDegraded } from './spread-condition.ts';

/** Computes all conditions of a cluster that was observed successfully. */
export function conditionsOf(observed: Observed, plan: Plan): readonly ConditionState[] {
  return [
    ready(observed, plan),
    available(observed),
    degraded(observed),
    reconciling(observed, plan),
    stalled(plan),
    quorumLost(observed, plan),
    recoveryRequired(observed, plan),
    lineageConsistent(observed),
    dataIntact(observed),
    membersUpToDate(observed),
    storageReady(observed, plan),
    outOfResources(observed),
    limitReached(observed),
    spreadDegraded(observed),
    tlsReady(observed),
    monitored(observed),
    restored(observed, plan),
    backedUp(observed),
    paused(observed),
    hibernated(observed),
  ];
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
  Repair: 'MembersMissing',
  Hibernate: 'Hibernated',
  Grow: 'Growing',
  Recover: 'Recovering',
};

/** Differences from the spec that remain for as long as the operator is paused. */
const NEED_THE_OPERATOR: readonly ReasonOf<'Ready'>[] = [
  'Scaling',
  'Rolling',
  'Growing',
  'Hibernated',
];

const NO_LEADER = 'no leader is confirmed by a quorum';
const QUORUM_LOST =
  'a majority of the members has not participated for longer than the grace period';
const HIBERNATE_SET = 'spec.hibernate is set';

function ready(observed: Observed, plan: Plan): ConditionState {
  const { group, spec } = observed;
  const no = falseCondition('Ready');
  if (isHibernated(observed)) {
    return no('Hibernated', 'spec.hibernate is set: to start the pods, set it to false');
  }
  const blocked = blockedReadiness(observed, plan);
  if (blocked !== undefined) return blocked;
  if (group === undefined) {
    const message = plan.operation?.message ?? NO_LEADER;
    return no(withoutLeader(observed), withProblems(observed, message));
  }
  if (plan.operation !== undefined) {
    return no(READY_DURING[plan.operation.type], plan.operation.message);
  }
  const shortfall = shortfallOf(observed, plan);
  if (shortfall !== undefined) {
    const isHeldUp = spec.paused && NEED_THE_OPERATOR.includes(shortfall.reason);
    return no(isHeldUp ? 'Paused' : shortfall.reason, shortfall.message);
  }
  const message = `${group.voters.length} members are participating`;
  return { type: 'Ready', status: 'True', reason: spec.paused ? 'Paused' : 'Running', message };
}

/** Returns Ready=False if the cluster needs an administrator. */
function blockedReadiness(observed: Observed, plan: Plan): ConditionState | undefined {
  const no = falseCondition('Ready');
  // Checked here too, because a paused operator plans nothing.
  const conflict = openConflict(observed);
  if (conflict !== undefined && plan.operation?.type !== 'Recover') {
    return no('HistoryConflict', conflictText(observed, conflict));
  }
  const full = fullDisks(observed);
  if (full !== undefined) {
    const next = plan.stalled ?? plan.operation;
    return no('DiskFull', next === undefined ? full : `${full}; ${next.message}`);
  }
  if (plan.stalled === undefined) return undefined;
  return no(plan.stalled.reason === 'QuorumLost' ? 'QuorumLost' : 'Stalled', plan.stalled.message);
}

/** Also checks for a leader, because a paused operator does not stop the pods. */
function isHibernated({ spec, group }: Observed): boolean {
  return spec.hibernate && group === undefined;
}

function withoutLeader({ status }: Observed): 'Creating' | 'NoLeader' {
  return status.lineage === undefined ? 'Creating' : 'NoLeader';
}

/** Appends the members' problems to a message that names no pod. */
function withProblems(observed: Observed, message: string): string {
  const { pods, name } = observed;
  if (pods.some(({ ordinal }) => message.includes(podName(name, ordinal)))) return message;
  return [message, ...problemsOf(observed, pods)].join('; ');
}

function available(observed: Observed): ConditionState {
  const { group, spec, name } = observed;
  const no = falseCondition('Available');
  if (group === undefined) {
    if (spec.hibernate) return no('Hibernated', HIBERNATE_SET);
    return no(withoutLeader(observed), withProblems(observed, NO_LEADER));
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
  return { type: 'Available', status: 'True', reason: 'Leader', message };
}

function degraded(observed: Observed): ConditionState {
  const { group, spec } = observed;
  const type = 'Degraded';
  if (group === undefined) {
    if (spec.hibernate) return falseCondition(type)('Hibernated', HIBERNATE_SET);
    return { type, status: 'True', reason: withoutLeader(observed), message: NO_LEADER };
  }
  const tolerance = Math.max(0, faultTolerance(group));
  const message = `${tolerance} more ${tolerance === 1 ? 'member' : 'members'} may fail`;
  if (participating(group).length < group.voters.length) {
    return { type, status: 'True', reason: 'MembersMissing', message };
  }
  const cutOff = cutOffMembers(observed);
  if (cutOff !== undefined) {
    return { type, status: 'True', reason: 'LeaderUnreachable', message: cutOff };
  }
  if (tolerance < spec.replicas - quorumOf(spec.replicas)) {
    const voters = `the group has ${group.voters.length} of ${spec.replicas} voters`;
    return { type, status: 'True', reason: 'TooFewVoters', message: `${voters}; ${message}` };
  }
  const reason = tolerance === 0 ? 'ToleranceZero' : 'AllMembersParticipate';
  return { type, status: 'False', reason, message };
}

function reconciling(observed: Observed, plan: Plan): ConditionState {
  const { operation, stalled, action } = plan;
  const type = 'Reconciling';
  const no = falseCondition(type);
  if (observed.spec.paused) return no('Paused', 'spec.paused is set');
  if (stalled !== undefined) return no('Stalled', stalled.message);
  if (operation !== undefined) {
    const reason = action === undefined ? 'Waiting' : 'Operation';
    return { type, status: 'True', reason, message: `${operation.type}: ${operation.message}` };
  }
  const message = shortfallOf(observed, plan)?.message ?? remainingPods(observed);
  if (message === undefined) return no('Converged', 'the cluster matches its spec');
  return { type, status: 'True', reason: 'Waiting', message };
}

/** Describes the pods that hibernation has not stopped yet, if there are any. */
function remainingPods({ spec, pods }: Observed): string | undefined {
  return spec.hibernate && pods.length > 0 ? `${pods.length} pods have not stopped` : undefined;
}

function stalled({ stalled: why }: Plan): ConditionState {
  if (why === undefined) {
    const message = 'reconciliation is not blocked';
    return { type: 'Stalled', status: 'False', reason: 'Progressing', message };
  }
  return { type: 'Stalled', status: 'True', reason: why.reason, message: why.message };
}

function quorumLost(observed: Observed, plan: Plan): ConditionState {
  const { group, spec, status } = observed;
  const no = falseCondition('QuorumLost');
  if (group !== undefined) return no('QuorumPresent', 'a quorum is participating');
  if (spec.hibernate) return no('Hibernated', HIBERNATE_SET);
  if (status.lineage === undefined) return no('Creating', 'the group does not exist yet');
  if (!isQuorumLost(observed, plan))
    return no('WithinGracePeriod', 'no leader is known at present');
  const message = plan.stalled?.reason === 'QuorumLost' ? plan.stalled.message : QUORUM_LOST;
  return { type: 'QuorumLost', status: 'True', reason: 'MajorityMissing', message };
}

/**
 * The plan alone cannot tell: it has no opinion while the operator is paused or repairs pods, and
 * the grace period starts again when the operator restarts.
 */
function isQuorumLost({ group, spec, status, facts }: Observed, plan: Plan): boolean {
  if (plan.stalled?.reason === 'QuorumLost') return true;
  if (group !== undefined || spec.hibernate || status.lineage === undefined) return false;
  const graceMs = durationMs(spec.disasterRecovery.quorumLossGracePeriod);
  const isOverdue = (facts.get('noLeader')?.heldMs ?? -1) >= graceMs;
  return isOverdue || conditionOf(status, 'QuorumLost')?.status === 'True';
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
};

function recoveryRequired(observed: Observed, plan: Plan): ConditionState {
  const { recovery, name, namespace } = observed;
  const type = 'RecoveryRequired';
  const recoveryMessage =
    recovery === undefined ? '' : `${recovery.name} is ${recovery.state}: ${recovery.message}`;
  const reason = recovery === undefined ? undefined : REQUIRED_DURING[recovery.state];
  if (reason !== undefined) {
    return { type, status: 'True', reason, message: recoveryMessage };
  }
  if (!isQuorumLost(observed, plan)) {
    const message = 'a majority is participating, or is not known to be lost';
    return { type, status: 'False', reason: 'NotNeeded', message };
  }
  const advice = `restore members, or create a plan: kubectl atomic recover plan ${name} -n ${namespace}`;
  const message = recoveryMessage === '' ? advice : `${advice}; ${recoveryMessage}`;
  return { type, status: 'True', reason: 'MajorityLost', message };
}

function lineageConsistent(observed: Observed): ConditionState {
  const type = 'LineageConsistent';
  // Checked here too, because a paused operator plans nothing.
  const why = planLineage(observed)?.stalled;
  if (why !== undefined) {
    return { type, status: 'False', reason: 'MultipleLineages', message: why.message };
  }
  if (!observed.pods.some(({ report }) => report !== undefined)) {
    return { type, status: 'Unknown', reason: 'Unknown', message: 'no server responds' };
  }
  const message = 'all observed disks belong to the same lineage';
  return { type, status: 'True', reason: 'SingleLineage', message };
}

function membersUpToDate(observed: Observed): ConditionState {
  const { statefulSet, pods, status, templateHash, specRejection, hostSpreadDeferred } = observed;
  const type = 'MembersUpToDate';
  if (specRejection !== undefined) {
    return { type, status: 'False', reason: 'SpecInvalid', message: specRejection };
  }
  if (status.failedTemplate === templateHash) {
    const message = 'the last change failed and was rolled back';
    return { type, status: 'False', reason: 'RolledBack', message };
  }
  const revision = statefulSet?.updateRevision;
  if (revision === undefined) {
    const message = 'the StatefulSet controller has not observed the StatefulSet yet';
    return { type, status: 'Unknown', reason: 'Unknown', message };
  }
  if (statefulSet?.templateHash !== templateHash || hostSpreadDeferred === true) {
    const message = 'the new pod template has not been applied yet';
    return { type, status: 'False', reason: 'Outdated', message };
  }
  const updated = pods.filter((pod) => pod.revision === revision).length;
  const desired = Math.max(pods.length, statefulSet.replicas);
  if (updated < desired) {
    const message = `${updated} of ${desired} pods have the current template`;
    return { type, status: 'False', reason: 'Outdated', message };
  }
  return { type, status: 'True', reason: 'UpToDate', message: `revision ${revision}` };
}

function storageReady(observed: Observed, plan: Plan): ConditionState {
  const no = falseCondition('StorageReady');
  const sizes = volumeSizes(observed, plan);
  // The remedy for a full disk is an expansion, so its rejection matters more.
  if (sizes.reason === 'ExpansionRejected') return sizes;
  const full = fullDisks(observed);
  if (full !== undefined) return no('DiskFull', full);
  const stalledSync = stalledSyncs(observed);
  if (stalledSync !== undefined) return no('SyncStalled', stalledSync);
  const { claims, pods, name } = observed;
  const lost = claims.find(({ lost, quarantinedAt }) => lost && quarantinedAt === undefined);
  if (lost !== undefined) {
    return no('Lost', `the volume of ${claimName(name, lost.ordinal)}, or its node, is gone`);
  }
  const corrupt = pods.filter(({ corruption }) => corruption !== undefined);
  return corrupt.length === 0 ? sizes : no('Corrupt', problemsOf(observed, corrupt).join('; '));
}

function volumeSizes(observed: Observed, { operation }: Plan): ConditionState {
  const { claims, spec, name, expansionRejection } = observed;
  const type = 'StorageReady';
  const used = claims.filter(({ ordinal }) => ordinal < spec.replicas);
  const undersized = undersizedClaims({ claims, spec }).map(({ ordinal }) =>
    claimName(name, ordinal),
  );
  if (used.length === 0) {
    return { type, status: 'Unknown', reason: 'Unknown', message: 'there are no volumes yet' };
  }
  const waiting = used.filter(({ bound }) => !bound).length;
  if (waiting === 0 && undersized.length > 0) {
    const { size } = spec.storage;
    if (expansionRejection !== undefined) {
      const message = `cannot expand ${undersized.join(', ')} to ${size}: ${expansionRejection}`;
      return { type, status: 'False', reason: 'ExpansionRejected', message };
    }
    const message =
      `${undersized.join(', ')} are smaller than ${size}: ` +
      (operation?.message ?? 'they are expanded after all other operations');
    return { type, status: 'False', reason: 'Growing', message };
  }
  if (waiting === 0) {
    return { type, status: 'True', reason: 'Bound', message: `${used.length} volumes` };
  }
  const { storageClassName } = spec.storage;
  const storageClass = storageClassName === undefined ? '(default)' : `"${storageClassName}"`;
  const message =
    `${waiting} volumes of storage class ${storageClass} are not bound: check the ` +
    'events of the claims';
  return { type, status: 'False', reason: 'Pending', message };
}

function outOfResources(observed: Observed): ConditionState {
  const type = 'OutOfResources';
  const members = observed.status.members?.map(({ name }) => ordinalOf(observed.name, name)) ?? [];
  const ordinals = new Set([...observed.pods.map(({ ordinal }) => ordinal), ...members]);
  const terminations = [...ordinals]
    .filter((ordinal) => ordinal !== undefined)
    .flatMap((ordinal) => {
      const termination = recentTermination(observed, ordinal);
      return termination ? [{ ...termination, pod: podName(observed.name, ordinal) }] : [];
    })
    .sort((a, b) => b.time.localeCompare(a.time));
  const [latest] = terminations;
  if (latest === undefined) {
    const message = 'no member was recently terminated for lack of resources';
    return { type, status: 'False', reason: 'NoTermination', message };
  }
  const message = terminations.map((one) => `${one.pod} at ${one.time}: ${one.message}`).join('; ');
  return { type, status: 'True', reason: latest.reason, message };
}

function tlsReady({ spec, certificate }: Observed): ConditionState {
  const type = 'TLSReady';
  if (spec.tls === undefined) {
    const message = 'spec.tls is not set: nothing is encrypted';
    return { type, status: 'False', reason: 'Disabled', message };
  }
  if (certificate === undefined) {
    const message = 'the certificates have not been checked yet';
    return { type, status: 'Unknown', reason: 'Unknown', message };
  }
  const { reason, message } = certificate;
  return { type, status: reason === 'CertificateActive' ? 'True' : 'False', reason, message };
}

function backedUp({ backup }: Observed): ConditionState {
  const type = 'BackedUp';
  if (backup === undefined) {
    return { type, status: 'Unknown', reason: 'Unknown', message: 'the backups were not observed' };
  }
  const { reason, message } = backup;
  return { type, status: reason === 'Complete' ? 'True' : 'False', reason, message };
}

function monitored({ spec, monitored: known }: Observed): ConditionState {
  const type = 'Monitored';
  if (spec.monitoring.serviceMonitor === 'Disabled') {
    const message = 'spec.monitoring.serviceMonitor is Disabled';
    return { type, status: 'False', reason: 'Disabled', message };
  }
  if (known === undefined) {
    const message = 'the ServiceMonitor has not been checked yet';
    return { type, status: 'Unknown', reason: 'Unknown', message };
  }
  const { reason, message } = known;
  return { type, status: reason === 'Created' ? 'True' : 'False', reason, message };
}

function paused({ spec }: Observed): ConditionState {
  if (!spec.paused)
    return falseCondition('Paused')('Active', 'the operator is reconciling the cluster');
  return { type: 'Paused', status: 'True', reason: 'Paused', message: 'spec.paused is set' };
}

function hibernated(observed: Observed): ConditionState {
  const no = falseCondition('Hibernated');
  if (!observed.spec.hibernate) return no('Awake', 'spec.hibernate is not set');
  const remaining = remainingPods(observed);
  if (remaining !== undefined) return no('Hibernating', remaining);
  return {
    type: 'Hibernated',
    status: 'True',
    reason: 'Hibernated',
    message: 'the pods are stopped',
  };
}
