import type { ReplicaStatus } from '../../../client/admin/index.ts';
import { ordinalOfPeer, type ClusterName } from '../../api/names.ts';
import type { GroupView, MemberReport, VoterView } from '../observed.ts';

/** A member that has not responded to its leader for this long is not participating. */
const CONTACT_MAX_MS = 3_000;
/** Maximum number of entries by which a participating member may lag behind the commit index. */
const LAG_MAX_ENTRIES = 1_000;

/** Extracts a server's report about its own disk from its status. */
export function memberReport(cluster: ClusterName, status: ReplicaStatus): MemberReport {
  return {
    incarnation: status.incarnation,
    clusterId: status.clusterId,
    lineage: status.lineage,
    joined: status.joined,
    lastIndex: status.lastIndex,
    committedIndex: status.committedIndex,
    configurationIndex: status.configurationIndex,
    voters: [...new Set([...status.peers, ...status.outgoingPeers])].flatMap(
      (peer) => ordinalOfPeer(cluster, peer) ?? [],
    ),
    version: status.version,
    usersRevision: status.usersRevision,
    memoryBudgetBytes: status.memoryBudgetBytes,
  };
}

/** Builds the view of the group from the status of its confirmed leader. */
export function groupView(cluster: ClusterName, status: ReplicaStatus): GroupView {
  const committed = status.configurationIndex === status.committedConfigurationIndex;
  const { followers, peers } = status;
  return {
    clusterId: status.clusterId,
    lineage: status.lineage,
    term: status.term,
    leader: ordinalOfPeer(cluster, status.peerId),
    commitIndex: status.committedIndex,
    commitPosition: status.commitPosition,
    lacksWatermark: status.lacksPosition,
    configurationIndex: status.committedConfigurationIndex,
    dataFormat: status.formatVersion,
    stable: committed && status.outgoingPeers.length === 0,
    readOnly: status.readonly,
    sendsSnapshot: followers.some((one) => one.installingSnapshot && hasResponded(one)),
    fence: status.fence,
    voters: peers.map((peer) => voterView(cluster, status, peer)),
    learners: followers
      .filter(({ peerId }) => !peers.includes(peerId))
      .map((follower) => ({
        incarnation: follower.incarnation,
        responsive: hasResponded(follower),
      })),
  };
}

/** @throws RangeError if the voter is not one of this cluster's pods. */
function voterView(cluster: ClusterName, status: ReplicaStatus, peer: string): VoterView {
  const ordinal = ordinalOfPeer(cluster, peer);
  if (ordinal === undefined) {
    throw new RangeError(`voter ${peer} of the group is not a pod of this cluster`);
  }
  const isAvailable = !status.unavailableVoters.includes(peer);
  if (peer === status.peerId) {
    const { incarnation, lastIndex } = status;
    return { ordinal, incarnation, matchIndex: lastIndex, participating: isAvailable };
  }
  const follower = status.followers.find(({ peerId }) => peerId === peer);
  if (follower === undefined)
    return { ordinal, incarnation: '', matchIndex: 0, participating: false };
  const { incarnation, matchIndex } = follower;
  // What the leader reports depends on its election timeout, so the operator also has its own limits.
  const participating = isAvailable && participates(follower, status.committedIndex);
  return { ordinal, incarnation, matchIndex, participating };
}

type Follower = ReplicaStatus['followers'][number];

function participates(follower: Follower, commitIndex: number): boolean {
  const { matchIndex, installingSnapshot } = follower;
  const isClose = !installingSnapshot && commitIndex - matchIndex <= LAG_MAX_ENTRIES;
  return isClose && hasResponded(follower);
}

/** Returns whether the follower has responded to its leader recently. */
export function hasResponded({ lastContactMs }: Pick<Follower, 'lastContactMs'>): boolean {
  return lastContactMs >= 0 && lastContactMs <= CONTACT_MAX_MS;
}
