import type { RecoveryState } from '../../api/atomic-cluster-recovery.ts';
import type { ConditionType, ReasonOf } from '../../api/condition-reasons.ts';
import { claimName } from '../../resources/names.ts';
import type { OperationType, Plan } from '../plan/action.ts';
import type { GroupView, Observed } from '../../observation/observed.ts';
import { faultTolerance, participating, quorumOf } from '../../observation/membership.ts';
import { undersizedClaims } from '../plan/volumes.ts';

/** Messages copied from a recovery are truncated to this length to fit in a condition. */
const MESSAGE_LENGTH_MAX = 2_048;

/** A condition without its transition time. */
export type ConditionState = {
  readonly [T in ConditionType]: {
    readonly type: T;
    readonly status: 'True' | 'False' | 'Unknown';
    readonly reason: ReasonOf<T>;
    readonly message: string;
  };
}[ConditionType];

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
    lineageConsistent(observed, plan),
    membersUpToDate(observed),
    storageReady(observed, plan),
    spreadDegraded(observed),
    tlsReady(observed),
    monitored(observed),
    paused(observed),
    hibernated(observed),
  ];
}

/** Returns the conditions for a cluster that could not be observed, which must not stay Ready. */
export function unknownConditions(message: string): readonly ConditionState[] {
  return [
    { type: 'Ready', status: 'Unknown', reason: 'Unknown', message },
    { type: 'Available', status: 'Unknown', reason: 'Unknown', message },
    { type: 'Degraded', status: 'Unknown', reason: 'Unknown', message },
  ];
}

/** Reason of Ready=False during each operation. Members stay ready while volumes expand. */
const READY_DURING: Readonly<Record<Exclude<OperationType, 'Grow'>, ReasonOf<'Ready'>>> = {
  Bootstrap: 'Creating',
  ScaleUp: 'Scaling',
  ScaleDown: 'Scaling',
  Replace: 'Replacing',
  Roll: 'Rolling',
  RollBack: 'Rolling',
  Repair: 'MembersMissing',
  Hibernate: 'Hibernated',
  Recover: 'Recovering',
};

function ready(observed: Observed, plan: Plan): ConditionState {
  const { group, spec } = observed;
  const no = falseCondition('Ready');
  if (isHibernated(observed)) {
    return no('Hibernated', 'the pods are stopped: to start them, set spec.hibernate: false');
  }
  if (plan.stalled?.reason === 'QuorumLost') return no('QuorumLost', plan.stalled.message);
  if (plan.stalled !== undefined) return no('Stalled', plan.stalled.message);
  if (plan.operation !== undefined && plan.operation.type !== 'Grow') {
    const { type, message } = plan.operation;
    return no(group === undefined ? withoutLeader(observed) : READY_DURING[type], message);
  }
  if (group === undefined) return no(withoutLeader(observed), 'no leader is confirmed by a quorum');
  const shortfall = shortfallOf(group, spec);
  if (shortfall !== undefined) return no(...shortfall);
  const message = `${group.voters.length} members are participating`;
  return { type: 'Ready', status: 'True', reason: spec.paused ? 'Paused' : 'Running', message };
}

/**
 * Returns how the group differs from the spec while it has a leader and no operation is running.
 */
function shortfallOf(
  group: GroupView,
  { replicas, paused }: Observed['spec'],
): readonly [ReasonOf<'Ready'>, string] | undefined {
  const voters = group.voters.length;
  const present = participating(group).length;
  if (present < voters) {
    return ['MembersMissing', `${present} of ${voters} members are participating`];
  }
  if (voters === replicas) return undefined;
  const text = `${voters} members are participating, ${replicas} are desired`;
  return [paused ? 'Paused' : 'Scaling', text];
}

/** Also checks for a leader, because a paused operator does not stop the pods. */
function isHibernated({ spec, group }: Observed): boolean {
  return spec.hibernate && group === undefined;
}

function withoutLeader({ status }: Observed): 'Creating' | 'NoLeader' {
  return status.lineage === undefined ? 'Creating' : 'NoLeader';
}

function available(observed: Observed): ConditionState {
  const { group, spec, name } = observed;
  if (group !== undefined) {
    const message = `${name}-${group.leader ?? '?'} is the leader in term ${group.term}`;
    return { type: 'Available', status: 'True', reason: 'Leader', message };
  }
  const reason = spec.hibernate ? 'Hibernated' : withoutLeader(observed);
  const message = spec.hibernate ? 'the pods are stopped' : 'no leader is confirmed by a quorum';
  return { type: 'Available', status: 'False', reason, message };
}

function degraded(observed: Observed): ConditionState {
  const { group, spec } = observed;
  if (group === undefined) {
    const reason = spec.hibernate ? 'Hibernated' : withoutLeader(observed);
    const message = spec.hibernate ? 'the pods are stopped' : 'no leader is confirmed by a quorum';
    return { type: 'Degraded', status: spec.hibernate ? 'False' : 'True', reason, message };
  }
  const tolerance = faultTolerance(group);
  const message = `${tolerance} more members may fail`;
  const designed = spec.replicas - quorumOf(spec.replicas);
  if (tolerance < designed) {
    return { type: 'Degraded', status: 'True', reason: 'MembersMissing', message };
  }
  const reason = designed === 0 ? 'ToleranceZero' : 'AllMembersParticipate';
  return { type: 'Degraded', status: 'False', reason, message };
}

function reconciling({ spec }: Observed, { operation, stalled, action }: Plan): ConditionState {
  const no = falseCondition('Reconciling');
  if (spec.paused) return no('Paused', 'spec.paused is set');
  if (stalled !== undefined) return no('Stalled', stalled.message);
  if (operation === undefined) return no('Converged', 'the cluster matches its spec');
  const reason = action === undefined ? 'Waiting' : 'Operation';
  const message = `${operation.type}: ${operation.message}`;
  return { type: 'Reconciling', status: 'True', reason, message };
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
  if (spec.hibernate) return no('Hibernated', 'the pods are stopped');
  if (status.lineage === undefined) return no('Creating', 'the group does not exist yet');
  if (plan.stalled?.reason !== 'QuorumLost')
    return no('WithinGracePeriod', 'no leader is known at present');
  const { message } = plan.stalled;
  return { type: 'QuorumLost', status: 'True', reason: 'MajorityMissing', message };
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

function recoveryRequired({ recovery, name, namespace }: Observed, plan: Plan): ConditionState {
  const type = 'RecoveryRequired';
  const recoveryMessage =
    recovery === undefined ? '' : `${recovery.name} is ${recovery.state}: ${recovery.message}`;
  const reason = recovery === undefined ? undefined : REQUIRED_DURING[recovery.state];
  if (reason !== undefined) {
    return { type, status: 'True', reason, message: recoveryMessage.slice(0, MESSAGE_LENGTH_MAX) };
  }
  if (plan.stalled?.reason !== 'QuorumLost') {
    const message = 'a majority is participating, or is not known to be lost';
    return { type, status: 'False', reason: 'NotNeeded', message };
  }
  const advice = `restore members, or create a plan: kubectl atomic recover plan ${name} -n ${namespace}`;
  const message = (recoveryMessage === '' ? advice : `${advice}; ${recoveryMessage}`).slice(
    0,
    MESSAGE_LENGTH_MAX,
  );
  return { type, status: 'True', reason: 'MajorityLost', message };
}

function lineageConsistent({ pods }: Observed, { stalled: why }: Plan): ConditionState {
  const type = 'LineageConsistent';
  if (why?.reason === 'LineageInconsistent') {
    return { type, status: 'False', reason: 'MultipleLineages', message: why.message };
  }
  if (!pods.some(({ report }) => report !== undefined)) {
    return { type, status: 'Unknown', reason: 'Unknown', message: 'no server responds' };
  }
  const message = 'all observed disks belong to the same lineage';
  return { type, status: 'True', reason: 'SingleLineage', message };
}

function membersUpToDate(observed: Observed): ConditionState {
  const { statefulSet, pods, status, templateHash, specRejection } = observed;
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
  const outdated = pods.filter((pod) => pod.revision !== revision).length;
  if (outdated > 0 || statefulSet?.templateHash !== templateHash) {
    const message = `${outdated} of ${pods.length} pods have an older template`;
    return { type, status: 'False', reason: 'Outdated', message };
  }
  return { type, status: 'True', reason: 'UpToDate', message: `revision ${revision}` };
}

function storageReady(observed: Observed, { operation }: Plan): ConditionState {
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

function spreadDegraded({ group, pods }: Observed): ConditionState {
  const type = 'SpreadDegraded';
  const crowded = group === undefined ? undefined : crowdedNode(group, pods);
  if (crowded === undefined) {
    const message = 'no single node failure would break the quorum';
    return { type, status: 'False', reason: 'Spread', message };
  }
  const message = `the failure of node ${crowded} would break the quorum`;
  return { type, status: 'True', reason: 'OneNode', message };
}

function crowdedNode(group: GroupView, pods: Observed['pods']): string | undefined {
  const voters = new Map<string, number>();
  for (const { ordinal } of group.voters) {
    const node = pods.find((pod) => pod.ordinal === ordinal)?.node;
    if (node !== undefined) voters.set(node, (voters.get(node) ?? 0) + 1);
  }
  const tolerated = group.voters.length - quorumOf(group.voters.length);
  // The Degraded condition already reports a group that tolerates no failure.
  if (tolerated === 0) return undefined;
  return [...voters].find(([, count]) => count > tolerated)?.[0];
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

function hibernated({ spec, pods }: Observed): ConditionState {
  const type = 'Hibernated';
  if (!spec.hibernate)
    return { type, status: 'False', reason: 'Awake', message: 'the cluster is running' };
  if (pods.length > 0) {
    const message = `${pods.length} pods are terminating`;
    return { type, status: 'False', reason: 'Hibernating', message };
  }
  return { type, status: 'True', reason: 'Hibernated', message: 'the pods are stopped' };
}

/** Returns a function that builds the condition `type` with the status False. */
function falseCondition<T extends ConditionType>(type: T) {
  return (reason: ReasonOf<T>, message: string) =>
    ({ type, status: 'False', reason, message }) as const;
}
