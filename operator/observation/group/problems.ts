import type { ReplicaStatus } from '../../../client/admin/index.ts';
import { PROBLEM_KINDS, type ProblemKind } from '../../../common/model/problem.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import { ordinalOfPeer, podName, type ClusterName } from '../../api/names.ts';
import { participating, podOf } from './membership.ts';
import type { GroupView, Observed, PodView, ProblemView, VoterView } from '../observed.ts';

/** Problems that make a member's copy of the data untrustworthy, most serious first. */
export const DATA_PROBLEMS = [
  'HistoryConflict',
  'StateCorrupt',
  'StorageCorrupt',
  'LogRegressed',
] as const satisfies readonly ProblemKind[];

/** The problems that one server reports about itself and its followers. */
export type ProblemReport = Pick<ReplicaStatus, 'peerId' | 'problems'>;

/**
 * Returns the problems of one member, whichever server reports them: one per kind, an active one if
 * there is any. Kinds that this version does not know are left out.
 */
export function problemViews(
  cluster: ClusterName,
  ordinal: number,
  reports: readonly ProblemReport[],
): readonly ProblemView[] {
  const reported = reports
    .toSorted((a, b) => a.peerId.localeCompare(b.peerId))
    .flatMap(({ peerId, problems }) =>
      problems.filter(({ peer }) => ordinalOfPeer(cluster, peer || peerId) === ordinal),
    );
  return PROBLEM_KINDS.flatMap((kind) => {
    const ofKind = reported.filter((problem) => problem.kind === kind);
    const found = ofKind.find(({ active }) => active) ?? ofKind[0];
    if (found === undefined) return [];
    return [{ kind, message: withPluginCommand(cluster, found.message), active: found.active }];
  });
}

/** Replaces the command that a server suggests for SlowLeader with the one for Kubernetes. */
function withPluginCommand(cluster: ClusterName, message: string): string {
  const { name, namespace } = cluster;
  return message.replace(
    /atomic admin transfer_leader [^`]*--peer=([^`]+)/,
    (command, peer: string) => {
      const ordinal = ordinalOfPeer(cluster, peer);
      if (ordinal === undefined) return command;
      return `kubectl atomic transfer-leader ${name} -n ${namespace} --to ${podName(name, ordinal)}`;
    },
  );
}

/** Returns the pod's active problem of the first of `kinds` that it has. */
export function activeProblem(
  pod: PodView | undefined,
  kinds: readonly ProblemKind[],
): ProblemView | undefined {
  const active = (pod?.detected ?? []).filter((problem) => problem.active);
  return kinds.flatMap((kind) => active.filter((problem) => problem.kind === kind))[0];
}

/** Returns whether the pod's server has stopped in order to keep its committed entries. */
export function isInConflict(pod: PodView | undefined): boolean {
  return activeProblem(pod, ['HistoryConflict']) !== undefined;
}

/**
 * Returns whether a quorum of the voters participates and reports no problem with its data. Only
 * then is the data on another member's disk known to be redundant.
 */
export function hasIntactQuorum(observed: Pick<Observed, 'pods'>, group: GroupView): boolean {
  return intactVoters(observed, group).length >= quorumOf(group.voters.length);
}

/** Like `hasIntactQuorum`, but does not count the voters whose claims are being deleted. */
export function hasLastingQuorum(
  observed: Pick<Observed, 'pods' | 'claims'>,
  group: GroupView | undefined,
): boolean {
  // During a joint change, an election also needs the outgoing voters.
  if (group?.stable !== true) return false;
  const lasting = intactVoters(observed, group).filter(
    ({ ordinal, incarnation }) =>
      // For a few seconds, the leader still counts a member whose claim has just been replaced.
      podOf(observed, ordinal)?.report?.incarnation === incarnation &&
      observed.claims.some((claim) => claim.ordinal === ordinal && !claim.deleting),
  );
  return lasting.length >= quorumOf(group.voters.length);
}

function intactVoters(observed: Pick<Observed, 'pods'>, group: GroupView): readonly VoterView[] {
  return participating(group).filter(({ ordinal }) => {
    const pod = podOf(observed, ordinal);
    return pod?.corruption === undefined && activeProblem(pod, DATA_PROBLEMS) === undefined;
  });
}
