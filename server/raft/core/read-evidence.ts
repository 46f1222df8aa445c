// What the messages of a follower's read prove without a heartbeat. This extends ReadIndex
// (dissertation §6.4); see docs/design/raft.md#reads.
import type { FollowerEvidence } from '../../../common/model/follower-evidence.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import type { ReadIndexResponse } from './message.ts';
import { hasQuorum } from './quorum.ts';
import { configurationOfState, counts, type RaftState } from './state.ts';

/** Returns this member's evidence for calls that have already begun, if `leader` can use it. */
export function evidenceFor(state: RaftState, leader: PeerId): FollowerEvidence | undefined {
  const isFollowing = state.leader === leader && !state.hasConflict;
  if (!isFollowing || !isQuorumWith(state, leader)) return undefined;
  const { id: peer, incarnation } = state.options;
  return { peer, incarnation, term: state.hardState.term };
}

/**
 * Whether the commit index is a read index for the calls that `evidence` came with. The evidence may
 * be of any age, so it must not extend the lease or count as contact with the follower.
 */
export function isConfirmedBy(state: RaftState, evidence: FollowerEvidence): boolean {
  const { role: leader } = state;
  if (leader.type !== 'leader') return false;
  const follower = [...leader.progress.values()].find(({ peer }) => peer === evidence.peer);
  if (follower?.incarnation === undefined) return false;
  return (
    evidence.term === state.hardState.term &&
    state.commitIndex >= leader.startIndex &&
    evidence.incarnation === follower.incarnation &&
    counts(state, follower.peer, follower.incarnation) &&
    follower.conflict === undefined &&
    isQuorumWith(state, follower.peer)
  );
}

/**
 * Whether a follower may commit its log up to a read index. That is the leader's commit index or its
 * first entry, which is committed if any entry of the term is.
 */
export function isCommittedReadIndex(state: RaftState, response: ReadIndexResponse): boolean {
  const { from, term, index } = response;
  return (
    from === state.leader &&
    term === state.hardState.term &&
    !state.hasConflict &&
    state.log.termAt(state.commitIndex) === term &&
    state.log.holds({ term, index })
  );
}

function isQuorumWith(state: RaftState, other: PeerId): boolean {
  const configuration = configurationOfState(state);
  // A new member follows a leader before it has a configuration.
  if (configuration.voters.size === 0) return false;
  return hasQuorum(configuration, (peer) => peer === other || peer === state.options.id);
}
