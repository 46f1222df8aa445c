import { quantityBytes } from '../../api/quantity.ts';
import {
  isRestoreAction,
  type Action,
  type MembershipAction,
  type RestoreAction,
} from '../../cluster/plan/action.ts';
import { newClaimSize } from '../../observation/pods/claim-state.ts';
import type {
  ClaimView,
  GroupView,
  MemberReport,
  Observed,
  PodView,
  VoterView,
} from '../../observation/observed.ts';

/** Placeholder for a revision, node or disk that does not exist yet. */
const PLANNED = 'planned';

type ObjectAction = Extract<
  Exclude<Action, RestoreAction>,
  { readonly ordinal: number; readonly uid: string }
>;

/**
 * Returns the observed state after an action and its consequences, assuming that nothing fails:
 * requested pods run, restarted members participate and new members have caught up. Pure.
 */
export function apply(action: Action, observed: Observed): Observed {
  // Restore actions need objects that only the operator observes, so they are never planned here.
  if (isRestoreAction(action)) return observed;
  if ('ordinal' in action && 'uid' in action) return applyToObject(action, observed);
  if ('voters' in action) return withVoters(observed, action.voters);
  return applyToCluster(action, observed);
}

function applyToCluster(
  action: Exclude<Action, ObjectAction | MembershipAction | RestoreAction>,
  observed: Observed,
): Observed {
  switch (action.type) {
    case 'recordClusterId':
      return withClusterId(observed, action.clusterId);
    case 'createStatefulSet':
      return withReplicas(withStatefulSet(observed), action.replicas);
    case 'setReplicas':
      return withReplicas(observed, action.replicas);
    case 'bootstrap':
      return withFirstMember(observed, action.clusterId);
    case 'claimFence':
      return withGroup({ ...observed, fence: action.fence }, { fence: action.fence });
    case 'joinFresh':
      return withPod(observed, action.ordinal, {
        report: emptyReport(action.ordinal),
        corruption: undefined,
        problem: undefined,
      });
    case 'transferLeader':
      return withLeader(observed, action.to);
    case 'applyTemplate':
      return withTemplate(observed, PLANNED, observed.templateHash);
    case 'rollBack': {
      const { revision, failedTemplate } = action;
      const recorded = { ...observed, status: { ...observed.status, failedTemplate } };
      return withTemplate(recorded, revision, `rolled-back-to-${revision}`);
    }
    case 'orphanPods':
      return { ...observed, statefulSet: undefined };
  }
}

function applyToObject(action: ObjectAction, observed: Observed): Observed {
  const { ordinal } = action;
  switch (action.type) {
    case 'evictPod':
    case 'deletePod':
      return withRestarted(observed, ordinal);
    case 'quarantineClaim':
      return withClaim(observed, ordinal, { quarantinedAt: observed.now });
    case 'releaseClaim':
      return withClaim(observed, ordinal, { quarantinedAt: undefined });
    case 'deleteClaim':
      return withoutClaim(observed, ordinal);
    case 'growClaim': {
      const bytes = quantityBytes(action.size);
      return withClaim(observed, ordinal, { requestedBytes: bytes, capacityBytes: bytes });
    }
  }
}

/** Equal templates get the same revision, so orphaned pods match the new StatefulSet. */
function withStatefulSet(observed: Observed): Observed {
  const { templateHash, spec, pods } = observed;
  const updateRevision = pods[0]?.revision ?? PLANNED;
  const claims = { claimSize: newClaimSize(observed), storageClass: spec.storage.storageClassName };
  const created = { uid: PLANNED, replicas: 0, deleting: false, ...claims };
  return { ...observed, statefulSet: { ...created, templateHash, updateRevision } };
}

function withTemplate(observed: Observed, updateRevision: string, templateHash: string): Observed {
  const { statefulSet } = observed;
  return {
    ...observed,
    statefulSet: statefulSet && { ...statefulSet, updateRevision, templateHash },
  };
}

/** Creates the missing pods below `replicas` and removes the pods at or above it. */
function withReplicas(observed: Observed, replicas: number): Observed {
  const { statefulSet, pods, claims, group } = observed;
  const ordinals = Array.from({ length: replicas }, (_, ordinal) => ordinal);
  const started = ordinals.filter((ordinal) => !pods.some((pod) => pod.ordinal === ordinal));
  const unclaimed = started.filter((ordinal) => !claims.some((one) => one.ordinal === ordinal));
  return {
    ...observed,
    statefulSet: statefulSet && { ...statefulSet, replicas },
    pods: [
      ...pods.filter(({ ordinal }) => ordinal < replicas),
      ...started.map((ordinal) => newPod(observed, ordinal)),
    ],
    claims: [...claims, ...unclaimed.map((ordinal) => newClaim(observed, ordinal))],
    group: group && withParticipants(group, started),
  };
}

function newPod(observed: Observed, ordinal: number): PodView {
  return {
    ordinal,
    uid: `${PLANNED}-${ordinal}`,
    node: PLANNED,
    problem: undefined,
    ready: true,
    deleting: false,
    report: reportOf(observed, ordinal),
    corruption: undefined,
    revision: observed.statefulSet?.updateRevision ?? PLANNED,
  };
}

function newClaim({ spec }: Observed, ordinal: number): ClaimView {
  const bytes = quantityBytes(spec.storage.size);
  return {
    ordinal,
    uid: `${PLANNED}-${ordinal}`,
    bound: true,
    storageClass: spec.storage.storageClassName,
    deleting: false,
    clusterId: undefined,
    quarantinedAt: undefined,
    lost: false,
    growth: undefined,
    requestedBytes: bytes,
    capacityBytes: bytes,
  };
}

/** Returns what a pod's server finds on its volume: a member's data, a former member's, or none. */
function reportOf({ group, claims }: Observed, ordinal: number): MemberReport {
  const voter = group?.voters.find((one) => one.ordinal === ordinal);
  if (group !== undefined && voter !== undefined) return joinedReport(group, voter);
  const claim = claims.find((one) => one.ordinal === ordinal);
  if (claim?.clusterId === undefined) return emptyReport(ordinal);
  const { clusterId } = claim;
  const former = { clusterId, lineage: group?.lineage ?? '', joined: true, lastIndex: 1 };
  return { ...emptyReport(ordinal), ...former, incarnation: `former-${ordinal}` };
}

function emptyReport(ordinal: number): MemberReport {
  return {
    incarnation: `${PLANNED}-${ordinal}`,
    clusterId: '',
    lineage: '',
    joined: false,
    lastIndex: 0,
    committedIndex: 0,
    configurationIndex: 0,
    voters: [],
    version: '',
  };
}

function joinedReport(group: GroupView, { incarnation, matchIndex }: VoterView): MemberReport {
  const { clusterId, lineage, commitIndex, configurationIndex, voters } = group;
  return {
    incarnation,
    clusterId,
    lineage,
    joined: true,
    configurationIndex,
    version: '',
    lastIndex: matchIndex,
    committedIndex: commitIndex,
    voters: voters.map(({ ordinal }) => ordinal),
  };
}

function withParticipants(group: GroupView, ordinals: readonly number[]): GroupView {
  const voters = group.voters.map((voter) =>
    ordinals.includes(voter.ordinal) ? { ...voter, participating: true } : voter,
  );
  return { ...group, voters };
}

function withFirstMember(observed: Observed, clusterId: string): Observed {
  const voter = { ordinal: 0, incarnation: `${PLANNED}-0`, matchIndex: 1, participating: true };
  const group: GroupView = {
    clusterId,
    lineage: PLANNED,
    term: 1,
    leader: 0,
    commitIndex: 1,
    configurationIndex: 1,
    stable: true,
    fence: observed.fence ?? 0,
    voters: [voter],
    learners: [],
  };
  const status = { ...observed.status, lineage: { id: PLANNED, sequence: 0 } };
  const bootstrapped = { ...observed, status, group };
  return withClaim(withPod(bootstrapped, 0, { report: joinedReport(group, voter) }), 0, {
    clusterId,
  });
}

/** Makes exactly `ordinals` the voters, with new members fully caught up. */
function withVoters(observed: Observed, ordinals: readonly number[]): Observed {
  const { group } = observed;
  if (group === undefined) return observed;
  const voters = ordinals.map((ordinal) => {
    const incarnation = observed.pods.find((pod) => pod.ordinal === ordinal)?.report?.incarnation;
    const newMember = { ordinal, incarnation: incarnation ?? '', participating: true };
    return (
      group.voters.find((voter) => voter.ordinal === ordinal) ?? {
        ...newMember,
        matchIndex: group.commitIndex,
      }
    );
  });
  const configurationIndex = group.configurationIndex + 1;
  const changed = { ...group, voters, configurationIndex, stable: true };
  return voters.reduce<Observed>(
    (state, voter) => {
      const { clusterId } = changed;
      const joined = withPod(state, voter.ordinal, { report: joinedReport(changed, voter) });
      return withClaim(joined, voter.ordinal, { clusterId });
    },
    { ...observed, group: changed },
  );
}

/** Restarts a pod with the current template and the same volume; it participates unless corrupt. */
function withRestarted(observed: Observed, ordinal: number): Observed {
  const { group } = observed;
  const pod = restartedPod(observed, ordinal);
  const restarted = withPod(observed, ordinal, pod);
  if (group === undefined || pod.corruption !== undefined) return restarted;
  const term = group.leader === ordinal ? group.term + 1 : group.term;
  return { ...restarted, group: { ...withParticipants(group, [ordinal]), term } };
}

function restartedPod(observed: Observed, ordinal: number): Partial<PodView> {
  const { statefulSet, pods } = observed;
  const before = pods.find((pod) => pod.ordinal === ordinal);
  const pod = {
    ...before,
    uid: `${before?.uid ?? ''}-${PLANNED}`,
    deleting: false,
    revision: statefulSet?.updateRevision ?? PLANNED,
    node: before?.node ?? PLANNED,
  };
  if (pod.corruption !== undefined) return pod;
  const report = before?.report ?? reportOf(observed, ordinal);
  return { ...pod, ready: true, problem: undefined, report };
}

/** Deletes a volume claim. If its pod exists, the pod gets a new, empty volume. */
function withoutClaim(observed: Observed, ordinal: number): Observed {
  const claims = observed.claims.filter((claim) => claim.ordinal !== ordinal);
  if (!observed.pods.some((pod) => pod.ordinal === ordinal)) return { ...observed, claims };
  const renewed = { ...observed, claims: [...claims, newClaim(observed, ordinal)] };
  return withPod(renewed, ordinal, newPod(renewed, ordinal));
}

function withClusterId(observed: Observed, clusterID = PLANNED): Observed {
  return { ...observed, status: { ...observed.status, clusterID } };
}

function withLeader(observed: Observed, leader: number): Observed {
  return withGroup(observed, { leader, term: (observed.group?.term ?? 0) + 1 });
}

function withGroup(observed: Observed, change: Partial<GroupView>): Observed {
  const { group } = observed;
  return { ...observed, group: group && { ...group, ...change } };
}

function withPod(observed: Observed, ordinal: number, change: Partial<PodView>): Observed {
  const pods = observed.pods.map((pod) => (pod.ordinal === ordinal ? { ...pod, ...change } : pod));
  return { ...observed, pods };
}

function withClaim(observed: Observed, ordinal: number, change: Partial<ClaimView>): Observed {
  const claims = observed.claims.map((claim) =>
    claim.ordinal === ordinal ? { ...claim, ...change } : claim,
  );
  return { ...observed, claims };
}
