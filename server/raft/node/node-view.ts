import { changeStage, deadlines, followersOf, isReadonly, leaseState } from '../core/observe.ts';
import { LogIndex, Term } from '../../../common/model/ids.ts';
import { isRegressed, type Progress } from '../core/progress.ts';
import { leaderTimeoutMs, type RaftState } from '../core/state.ts';
import { roleName } from '../core/step-down.ts';
import type { Identity } from '../storage/meta/identity-storage.ts';
import type {
  LeaderLeaseStatus,
  NodeState,
  NodeStatus,
  PeerStatus,
  ResetStatus,
} from './node-status.ts';

/** What a status needs beyond the core's state. */
export type NodeFacts = Pick<
  NodeStatus,
  | 'applyingIndex'
  | 'pendingIndex'
  | 'pendingTasks'
  | 'diskIndex'
  | 'diskFull'
  | 'snapshotActivity'
  | 'rejectedMessages'
  | 'problems'
> & {
  /** Overrides the role while the node is starting, stopping or failed. */
  readonly lifecycle:
    | 'active'
    | Extract<NodeState, 'error' | 'shutting' | 'shutdown' | 'superseded' | 'closed' | 'conflict'>;
  readonly identity: Identity;
  readonly snapshotTimerMs: number | undefined;
  readonly snapshotIntervalMs: number;
  readonly now: number;
};

/** Returns the node's state by braft's names, in which a pre-candidate is a follower. */
export function nodeState(state: RaftState, lifecycle: NodeFacts['lifecycle']): NodeState {
  if (lifecycle !== 'active') return lifecycle;
  const role = roleName(state.role);
  return role === 'preCandidate' ? 'follower' : role;
}

/** Builds the node's status from the core's state and `facts` (braft get_status). */
export function nodeStatus(state: RaftState, facts: NodeFacts): NodeStatus {
  const { members, catchingUp } = followersOf(state);
  const { identity, lifecycle, now, snapshotTimerMs, snapshotIntervalMs, ...reported } = facts;
  const { clusterId, incarnation, lineage, joined, supersededBy } = identity;
  const last = state.log.lastId();
  const isFollower = state.role.type === 'follower' && state.leader !== undefined;
  const { incarnations } = state.configurations.latest().configuration;
  // If the peer has not responded in this term, use the incarnation from the configuration.
  const memberStatus = (one: Progress): PeerStatus => ({
    ...peerStatus(one, now),
    incarnation: one.incarnation ?? incarnations.get(one.peer),
  });
  return {
    ...reported,
    state: nodeState(state, lifecycle),
    peer: state.options.id,
    leader: state.leader,
    readonly: isReadonly(state),
    impaired: state.impaired,
    term: state.hardState.term,
    committedIndex: committedIndexOf(state, identity),
    knownAppliedIndex: state.appliedIndex,
    firstIndex: state.log.firstIndex(),
    lastIndex: last.index,
    lastTerm: last.term,
    snapshotIndex: state.snapshot?.lastIncluded.index ?? LogIndex(0),
    snapshotTerm: state.snapshot?.lastIncluded.term ?? Term(0),
    configuration: state.configurations.latest(),
    committedConfigurationIndex: state.configurations.committedStable(state.commitIndex).index,
    changeStage: changeStage(state),
    stableFollowers: new Map(members.map((one) => [one.peer, memberStatus(one)])),
    unstableFollowers: new Map(catchingUp.map((one) => [one.peer, peerStatus(one, now)])),
    identity: {
      clusterId,
      incarnation,
      lineage,
      joined,
      supersededBy,
      reset: resetStatus(identity),
    },
    votedFor: state.hardState.votedFor,
    timers: timersOf(state, now, snapshotTimerMs),
    timeouts: {
      electionMs: leaderTimeoutMs(state),
      voteMs: leaderTimeoutMs(state),
      stepDownMs: state.timing.electionTimeoutMs,
      snapshotMs: snapshotIntervalMs,
    },
    electionTimeoutMs: state.timing.electionTimeoutMs,
    lastLeaderContactMs: isFollower ? Math.max(0, now - state.lastLeaderContact) : undefined,
  };
}

/** No leader restores the commit index of a member in conflict, so it reports the one on its disk. */
function committedIndexOf(state: RaftState, { conflict }: Identity): LogIndex {
  if (conflict === undefined) return state.commitIndex;
  return LogIndex(Math.max(state.commitIndex, state.recoveredCommitIndex));
}

function resetStatus({ prepared, reset }: Identity): ResetStatus | undefined {
  if (prepared !== undefined) return { planHash: prepared.planHash, phase: 'prepared' };
  const { planHash, phase } = reset?.planned ?? {};
  if (planHash === undefined || phase === undefined || phase === 'reopened') return undefined;
  return { planHash, phase };
}

/** braft get_leader_lease_status. */
export function leaseStatus(state: RaftState, now: RaftState['now']): LeaderLeaseStatus {
  const { role } = state;
  const epoch = role.type === 'leader' ? role.leaseEpoch : 0;
  return { state: leaseState(state, now), term: state.hardState.term, leaseEpoch: epoch };
}

function timersOf(
  state: RaftState,
  now: number,
  snapshotTimerMs: number | undefined,
): NodeStatus['timers'] {
  const { election, vote, stepDown } = deadlines(state);
  const until = (at: number | undefined): number | undefined =>
    at === undefined ? undefined : Math.max(0, at - now);
  return {
    electionMs: until(election),
    voteMs: until(vote),
    stepDownMs: until(stepDown),
    snapshotMs: snapshotTimerMs,
  };
}

function peerStatus(progress: Progress, now: number): PeerStatus {
  return {
    incarnation: progress.incarnation,
    valid: progress.responded,
    installingSnapshot: progress.mode === 'snapshot',
    blocking: progress.mode === 'probe' && progress.consecutiveErrors > 0,
    matchIndex: progress.matchIndex,
    nextIndex: progress.nextIndex,
    lastContactMs: progress.responded ? Math.max(0, now - progress.lastContact) : undefined,
    inFlightEntries: progress.inFlight.entries(),
    readonlyIndex: progress.readonlyIndex,
    consecutiveErrors: progress.consecutiveErrors,
    impaired: progress.impaired,
    unreachableVoters: progress.unreachableVoters,
    keepsUp: progress.keepsUp && !isRegressed(progress) && progress.conflict === undefined,
  };
}
