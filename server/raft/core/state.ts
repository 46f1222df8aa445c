import { assert, fail } from './assert.ts';
import {
  ConfigurationManager,
  initialRecord,
  resetRecord,
  isBoundTo,
  isVoter,
  membersOf,
} from './configuration.ts';
import type { HardState, OfferedSnapshot, RequestId } from './event.ts';
import {
  compareLogIds,
  LogIndex,
  MonotonicMs,
  type Incarnation,
  type LogId,
  type PeerId,
  type Term,
} from '../../../common/model/ids.ts';
import { RaftLog } from './log.ts';
import type { Configuration, ConfigurationOperation, IndexedConfiguration } from './membership.ts';
import type { DisruptedLeader, ReadIndexRequest, SnapshotMeta } from './message.ts';
import type { AnnouncedFormats, CoreOptions } from './options.ts';
import { createPrng, type Prng } from './prng.ts';
import type { Progress } from './progress.ts';
import type { Recovered } from './recovered.ts';

/** The votes of one campaign, with the incarnation of each voter. */
export type Tally = {
  readonly granted: Map<PeerId, Incarnation>;
  /**
   * Voters that rejected only because of their follower lease. Counted if the leader steps down.
   */
  readonly leaseRejected: Map<PeerId, Incarnation>;
};

export type PreCandidate = {
  readonly type: 'preCandidate';
  readonly tally: Tally;
  /** Whether vote() started this campaign. */
  readonly triggered: boolean;
  /** When to resend the request to the voters that have not granted it. */
  retryAt: MonotonicMs;
  /** While `waiting`, the tally can hold outdated grants, which are then requested once more. */
  stage: 'asking' | 'waiting' | 'confirming';
  disrupted: DisruptedLeader | undefined;
  /** The votes of the current term, if this node was its candidate. A late vote can still elect it. */
  readonly votes: Tally | undefined;
};

export type Candidate = {
  readonly type: 'candidate';
  readonly tally: Tally;
  /** When it began to save its term and its own vote. */
  readonly since: MonotonicMs;
  readonly disrupted: DisruptedLeader | undefined;
  /** When to resend its requests. Only a candidate whose save was slow does so. */
  retryAt?: MonotonicMs;
};

/** A read that waits for its read index: a local request, or a request from another member. */
export type Reader = RequestId | ReadIndexRequest;

/** A pending read on a member that is not the leader. */
export type MemberRead = {
  readonly since: MonotonicMs;
  requestedAt: MonotonicMs;
  /** The read index from the leader; undefined until the leader has responded. */
  index: LogIndex | undefined;
};

/** A heartbeat round that a quorum has not acknowledged yet (dissertation §6.4). */
export type ReadRound = {
  readonly round: number;
  readonly sentAt: MonotonicMs;
  /** The index that must be applied before the reads of this round are served. */
  readonly readIndex: LogIndex;
  readonly readers: readonly Reader[];
};

/** A leadership transfer in progress (dissertation §3.10). */
export type Transfer = {
  readonly target: PeerId;
  readonly startedAt: MonotonicMs;
  /** When TimeoutNow was sent; undefined until the target holds the whole log. */
  sentAt: MonotonicMs | undefined;
};

/** A membership change in progress, with braft's stages. */
export type Change = {
  stage: 'catchingUp' | 'joint' | 'stable';
  /** The requests that wait for the result. Empty if inherited from an earlier leader. */
  readonly requestIds: RequestId[];
  readonly target: Pick<Configuration, 'voters' | 'learners'>;
  /** The peers that must catch up (voters) or respond (learners) before the change is written. */
  readonly added: ReadonlySet<PeerId>;
  readonly fence: number;
  readonly operation: ConfigurationOperation | undefined;
  readonly oldVoters: readonly PeerId[];
  readonly startedAt: MonotonicMs;
};

export type Leader = {
  readonly type: 'leader';
  /** Index of the first entry of this term. No read is served before it is applied (§8). */
  readonly startIndex: LogIndex;
  readonly electedAt: MonotonicMs;
  readonly electedIn: Configuration;
  /** One entry per other member and per peer that is catching up; none for the leader itself. */
  readonly progress: Map<PeerId, Progress>;
  /** The leader's own match index: the last durable entry. Never above the last log index. */
  selfMatch: LogIndex;
  nextHeartbeatAt: MonotonicMs;
  /** Id of the latest round. Increases by one per round and is never reused within the term. */
  round: number;
  /** The unconfirmed rounds, oldest first. */
  rounds: ReadRound[];
  /** Reads that wait for the next round, because too many rounds are outstanding. */
  waitingReads: Reader[];
  /** Send time of the latest confirmed round, at which the lease starts. */
  leaseStart: MonotonicMs;
  /** The shortest follower lease among the peers that acknowledged that round. */
  leaseMs: number;
  /** Changes with each new leadership and each aborted transfer (braft lease_epoch). */
  leaseEpoch: number;
  /**
   * The transfer id that the target of each failed transfer must acknowledge, which invalidates its
   * TimeoutNow. The lease is not valid until all have done so.
   */
  readonly leaseBlockedBy: Map<PeerId, number>;
  /** Increases whenever a transfer starts or is aborted. */
  transferId: number;
  transfer: Transfer | undefined;
  change: Change | undefined;
  majorityReadonly: boolean;
};

export type RoleState = { readonly type: 'follower' } | PreCandidate | Candidate | Leader;

/** The complete state of one node (Raft paper, figure 2). `step` mutates it in place. */
export type RaftState = {
  readonly options: CoreOptions;
  readonly prng: Prng;
  timing: { electionTimeoutMs: number; clockDriftMaxMs: number };
  /** The latest time of any event. Never decreases. */
  now: MonotonicMs;
  /** The term never decreases, and the vote is set at most once per term. */
  hardState: HardState;
  /** The term and vote that are known to be on disk, from the last `persisted` event. Its term is never above `hardState.term`. */
  durableHardState: HardState;
  /** The last log entry known to be durable. Decreases only when the log is truncated or reset. */
  durableIndex: LogIndex;
  readonly log: RaftLog;
  readonly configurations: ConfigurationManager;
  /** The highest index known to be committed. Never decreases and never exceeds the last index. */
  commitIndex: LogIndex;
  /**
   * The commit index before the last restart. It only protects entries against a conflicting
   * leader; nothing is applied until a leader confirms it. Never exceeds the last index.
   */
  recoveredCommitIndex: LogIndex;
  /** The highest index that the state machine has applied. Never above `commitIndex`. */
  appliedIndex: LogIndex;
  snapshot: SnapshotMeta | undefined;
  /** False for an empty disk that no leader has addressed yet. Such a node never votes. */
  joined: boolean;
  readonly: boolean;
  /** Whether the disk had free space at the last `setSpace` event. */
  hasSpace: boolean;
  /** The value of the last `setImpaired` event. */
  impaired: boolean;
  /** The value of the last `setUnreachable` event. */
  unreachableVoters: readonly PeerId[];
  /**
   * A committed entry that this node had acknowledged and then lost, until it has committed it
   * again. The node votes as if it still had the entry, and so does not campaign.
   */
  lostEntry: LogId | undefined;
  /** Whether a leader has contradicted this node's history. Only a reset clears it. */
  hasConflict: boolean;
  role: RoleState;
  /** The leader of the current term, if known. This node's own id while it is the leader. */
  leader: PeerId | undefined;
  /**
   * Time of the last message from a leader, or -Infinity. Starts the follower lease (leader
   * stickiness, dissertation §4.2.3).
   */
  lastLeaderContact: MonotonicMs;
  /** When the leader's connection closed. Cleared by the next message from a leader. */
  leaderDisconnectedAt: MonotonicMs | undefined;
  /** End of a follower lease granted before a restart or before the timeouts changed. */
  followerLeaseUntil: MonotonicMs;
  electionDeadline: MonotonicMs;
  /** The highest transfer id seen in heartbeats, and the term of those heartbeats. */
  transferSeen: { term: Term; id: number };
  /** The snapshot being downloaded and its sender. The node does not campaign while it is set. */
  downloading: (OfferedSnapshot & { readonly from: PeerId }) | undefined;
  /** Pending reads that this node serves as a non-leader. The first read picks a random `epoch`. */
  readonly memberReads: {
    epoch: number | undefined;
    readonly byRequestId: Map<RequestId, MemberRead>;
  };
  /** The format versions that each peer has announced. */
  readonly announcedFormats: Map<PeerId, AnnouncedFormats>;
  /** The last `leaseEpoch` assigned. Only increases. */
  leaseEpochs: number;
  /** See `LogContinuity.breaks`. */
  logBreaks: number;
  /** The two highest terms in which this process has seen the voters change, in ascending order. */
  voterChangeTerms: readonly Term[];
};

/** Creates the state of a starting node, which is always a follower (§5.2). */
export function createState(options: CoreOptions, recovered: Recovered): RaftState {
  const { now, hardState, log, snapshot } = recovered;
  const base: IndexedConfiguration =
    snapshot === undefined
      ? { ...initialRecord(recovered.initialVoters), index: LogIndex(0) }
      : { ...snapshot.configuration, index: snapshot.configurationIndex };
  const applied = snapshot?.lastIncluded.index ?? LogIndex(log.firstIndex - 1);
  assert(
    log.lastIndex >= applied,
    () => `the snapshot ends at ${applied}, after the last log index ${log.lastIndex}`,
  );
  assert(options.checkQuorum || !options.leaderLease, 'leaderLease requires checkQuorum');
  const prng = createPrng(options.seed);
  const { electionTimeoutMs, clockDriftMaxMs } = options;
  const never = MonotonicMs(Number.NEGATIVE_INFINITY);
  // A leader lease may still rely on a follower lease that this node granted before it stopped.
  const { followerLeaseMs: grantedMs = 0 } = recovered;
  // Otherwise wait only long enough to hear a live leader, as the whole group may be restarting.
  const timing = { electionTimeoutMs, clockDriftMaxMs };
  const firstWaitMs = Math.max(grantedMs, 2 * heartbeatIntervalMs({ timing }));
  return {
    options,
    prng,
    timing,
    now,
    hardState,
    durableHardState: hardState,
    durableIndex: log.lastIndex,
    log: new RaftLog(log, snapshot?.lastIncluded),
    configurations: configurationsOf(options, recovered, base),
    commitIndex: applied,
    recoveredCommitIndex: log.committedIndex ?? LogIndex(0),
    appliedIndex: applied,
    snapshot,
    joined: recovered.joined,
    readonly: false,
    hasSpace: true,
    impaired: false,
    unreachableVoters: [],
    lostEntry: undefined,
    hasConflict: recovered.hasConflict ?? false,
    role: { type: 'follower' },
    leader: undefined,
    lastLeaderContact: never,
    leaderDisconnectedAt: undefined,
    followerLeaseUntil: MonotonicMs(now + grantedMs),
    electionDeadline: MonotonicMs(now + firstWaitMs + prng.next() * (electionTimeoutMs / 2)),
    transferSeen: { term: hardState.term, id: TRANSFER_FORGOTTEN },
    downloading: undefined,
    memberReads: { epoch: undefined, byRequestId: new Map() },
    announcedFormats: new Map(),
    leaseEpochs: 0,
    logBreaks: 0,
    voterChangeTerms: [],
  };
}

/** Rebuilds the configurations from the snapshot, the log and a recorded reset. */
function configurationsOf(
  options: CoreOptions,
  { log, reset, snapshot }: Recovered,
  base: IndexedConfiguration,
): ConfigurationManager {
  const manager = new ConfigurationManager(base, log.configurations);
  if (reset === undefined) return manager;
  const termOf = (index: LogIndex): Term | undefined =>
    log.termRuns.findLast(({ first }) => first <= index)?.term;
  const since = (term: Term | undefined): boolean => term !== undefined && term >= reset.term;
  // Every leader's first entry is a configuration, so checking configuration entries is enough.
  const resumed =
    since(snapshot?.lastIncluded.term) ||
    log.configurations.some(({ index }) => since(termOf(index)));
  if (resumed) return manager;
  const { voters, term: sinceTerm, lastLog } = reset;
  manager.override({ record: resetRecord(manager.latest(), voters, options), sinceTerm, lastLog });
  return manager;
}

/** Returns the active configuration: the latest one in the log, committed or not (§6). */
export function configurationOfState(state: RaftState): Configuration {
  return state.configurations.latest().configuration;
}

/** Whether the active configuration binds `peer` to this incarnation, or does not bind it yet. */
export function counts(state: RaftState, peer: PeerId, incarnation: Incarnation): boolean {
  return isBoundTo(configurationOfState(state), peer, incarnation);
}

/** Whether this node, with its current incarnation, is a voter in the active configuration. */
export function selfIsVoter(state: RaftState): boolean {
  const { id, incarnation } = state.options;
  return isVoter(configurationOfState(state), id) && counts(state, id, incarnation);
}

/**
 * Whether this node was removed by a configuration that it does not know to be committed. It must
 * continue to campaign: if the entry is only in its own log, it may be the only electable node
 * (dissertation §4.2.2).
 */
function selfIsLeaving(state: RaftState): boolean {
  const { id, incarnation } = state.options;
  const { configurations, commitIndex } = state;
  if (membersOf(configurationOfState(state)).has(id)) return false;
  return configurations
    .since(commitIndex)
    .some((one) => isVoter(one.configuration, id) && isBoundTo(one.configuration, id, incarnation));
}

/**
 * Whether this node may campaign. Learners, non-members, nodes that have not joined and nodes that
 * are downloading a snapshot or have a history conflict may not.
 */
export function mayCampaign(state: RaftState): boolean {
  const eligible = selfIsVoter(state) || selfIsLeaving(state);
  const isWhole = state.downloading === undefined && isUpToDate(state, state.log.lastId());
  return state.joined && !state.hasConflict && eligible && isWhole;
}

/**
 * Whether a log that ends at `lastLog` is at least as up to date as this node's log (§5.4.1) and as
 * the log that a planned reset must preserve or that this node has lost.
 */
export function isUpToDate({ log, configurations, lostEntry }: RaftState, lastLog: LogId): boolean {
  const required = [log.lastId(), configurations.leaderLogMin(), lostEntry];
  return required.every((id) => id === undefined || compareLogIds(lastLog, id) >= 0);
}

/** Whether the term or the vote has changed and is not on disk yet. */
export function isSavingHardState({ hardState, durableHardState: durable }: RaftState): boolean {
  return durable.term < hardState.term || durable.votedFor !== hardState.votedFor;
}

/** Returns how long a voter rejects votes after hearing a leader (dissertation §4.2.3, §6.4.1). */
export function leaderTimeoutMs(state: RaftState): number {
  const { electionTimeoutMs, clockDriftMaxMs } = state.timing;
  return electionTimeoutMs + (state.options.leaderLease ? clockDriftMaxMs : 0);
}

/**
 * Returns the follower lease to report to the leader: how long after a round was sent this node
 * will not vote for another candidate. It is 0 if leases are disabled, and excludes the clock drift
 * as a safety margin.
 */
export function followerLeaseMs(state: RaftState): number {
  const { leaderLease, electionTimeoutMs } = state.options;
  // Never more than the configured timeout, which is the value that survives a restart.
  return leaderLease ? Math.min(electionTimeoutMs, state.timing.electionTimeoutMs) : 0;
}

/** Returns how long a follower waits for a disconnected leader to reconnect. */
export function reconnectTimeoutMs(state: RaftState): number {
  return Math.max(2 * heartbeatIntervalMs(state), RECONNECT_MS);
}

/** Returns the time at which this node's follower lease expires. */
function followerLeaseEnd(state: RaftState): number {
  const { lastLeaderContact, leaderDisconnectedAt = Infinity } = state;
  const timeoutAt = lastLeaderContact + leaderTimeoutMs(state);
  return Math.max(
    state.followerLeaseUntil,
    Math.min(timeoutAt, leaderDisconnectedAt + reconnectTimeoutMs(state)),
  );
}

/** Whether this node rejects votes because it is the leader or recently heard from one. */
export function isSticky(state: RaftState): boolean {
  if (!state.options.checkQuorum) return false;
  return state.role.type === 'leader' || state.now < followerLeaseEnd(state);
}

/** Changes the timeouts without shortening a follower lease that was already granted. */
export function setTiming(state: RaftState, timing: RaftState['timing']): void {
  state.followerLeaseUntil = MonotonicMs(followerLeaseEnd(state));
  state.timing = timing;
}

export function heartbeatIntervalMs({ timing }: Pick<RaftState, 'timing'>): number {
  return Math.max(1, Math.floor(timing.electionTimeoutMs / HEARTBEATS_PER_ELECTION_TIMEOUT));
}

/** Returns how long a sync, the state machine or a follower may take before it counts as stalled. */
export function stallTimeoutMs({ timing }: Pick<RaftState, 'timing'>): number {
  return Math.max(timing.electionTimeoutMs, STALL_TIMEOUT_MS_MIN);
}

/** Sets the election deadline to the leader timeout plus up to half an election timeout (§5.2). */
export function resetElectionDeadline(state: RaftState): void {
  const timeoutMs = leaderTimeoutMs(state);
  const random = state.prng.next() * (state.timing.electionTimeoutMs / 2);
  state.electionDeadline = MonotonicMs(state.now + timeoutMs + random);
}

/** Returns the match index of a follower or of the leader itself. */
export function matchIndexOf(state: RaftState, leader: Leader, peer: PeerId): LogIndex {
  return peer === state.options.id ? leader.selfMatch : progressOf(leader, peer).matchIndex;
}

/** Returns the progress of a member or of a peer that is catching up, which always exists. */
export function progressOf(leader: Leader, peer: PeerId): Progress {
  const progress = leader.progress.get(peer);
  if (progress === undefined) fail(`the leader has no progress for ${peer}`);
  return progress;
}

/**
 * The transfer id after a restart. The node cannot know which transfers of the term were aborted,
 * so it ignores TimeoutNow until a heartbeat reports the current id.
 */
export const TRANSFER_FORGOTTEN = Number.POSITIVE_INFINITY;

/** Minimum time allowed for a live leader to reconnect, however short the timeouts are. */
const RECONNECT_MS = 100;

/** A busy but healthy disk can take a second or two for one sync. */
const STALL_TIMEOUT_MS_MIN = 3_000;

/** braft raft_election_heartbeat_factor. */
const HEARTBEATS_PER_ELECTION_TIMEOUT = 10;
