import { assert } from './assert.ts';
import {
  ConfigurationHistory,
  initialRecord,
  resetRecord,
  isBoundTo,
  isVoter,
  membersOf,
} from './configuration.ts';
import type { HardState, OfferedSnapshot, Ticket } from './event.ts';
import {
  compareLogIds,
  LogIndex,
  MonotonicMs,
  type Incarnation,
  type LogId,
  type PeerId,
  type Term,
} from '../../../proto/model/ids.ts';
import { RaftLog } from './log.ts';
import type { Configuration, ConfigurationOperation, IndexedConfiguration } from './membership.ts';
import type { DisruptedLeader, ReadIndexRequest, SnapshotMeta } from './message.ts';
import type { CoreOptions } from './options.ts';
import { createPrng, type Prng } from './prng.ts';
import type { Progress } from './progress.ts';
import type { Recovered } from './recovered.ts';

/** Votes for one campaign: who granted it and from which disk. */
export type Tally = {
  readonly granted: Map<PeerId, Incarnation>;
  /** Refused only for hearing a leader; these count once that leader has given up. */
  readonly leaseRejected: Map<PeerId, Incarnation>;
};

export type PreCandidate = {
  readonly type: 'preCandidate';
  readonly tally: Tally;
  /** A person asked for it: vote(). */
  readonly triggered: boolean;
  /** When to ask again those who have not granted. */
  retryAt: MonotonicMs;
  disrupted: DisruptedLeader | undefined;
};

export type Candidate = { readonly type: 'candidate'; readonly tally: Tally };

/** Who waits for a read index: a caller of this node, or a member that has asked. */
export type Reader = Ticket | ReadIndexRequest;

/** A read at a member that does not lead, from its question to its leader on. */
export type MemberRead = {
  readonly since: MonotonicMs;
  askedAt: MonotonicMs;
  /** What the leader answered: the read may see no less than this. */
  index: LogIndex | undefined;
};

/** A read round under way (dissertation §6.4). */
export type ReadRound = {
  readonly round: number;
  readonly sentAt: MonotonicMs;
  /** What a read answered by this round must see applied. */
  readonly readIndex: LogIndex;
  readonly readers: readonly Reader[];
};

/** A leadership transfer under way (dissertation §3.10). */
export type Transfer = {
  readonly target: PeerId;
  readonly deadline: MonotonicMs;
  sent: boolean;
};

/** A membership change under way (braft's stages). */
export type Change = {
  stage: 'catchingUp' | 'joint' | 'stable';
  /** Callers to be told; empty when a new leader finishes what an old one began. */
  readonly tickets: Ticket[];
  readonly target: Pick<Configuration, 'voters' | 'learners'>;
  /** Members to be caught up before anything is written to the log. */
  readonly added: ReadonlySet<PeerId>;
  readonly fence: number;
  readonly operation: ConfigurationOperation | undefined;
  readonly oldVoters: readonly PeerId[];
  readonly startedAt: MonotonicMs;
};

export type Leader = {
  readonly type: 'leader';
  /** The entry of the leader's own term; nothing is served before it is committed (§8). */
  readonly startIndex: LogIndex;
  readonly progress: Map<PeerId, Progress>;
  /** What this node's own disk holds. */
  selfMatch: LogIndex;
  nextHeartbeatAt: MonotonicMs;
  /** Id of the newest round; never reused within the term. */
  round: number;
  rounds: ReadRound[];
  /** Reads that wait for a place among the rounds under way. */
  waitingReads: Reader[];
  /** Send time of the newest confirmed round: the lease runs from here. */
  leaseStart: MonotonicMs;
  /** For how long the voters that confirmed it elect nobody else. */
  leaseMs: number;
  leaseEpoch: number;
  /** After failed transfers the lease needs these peers to void their old TimeoutNow first. */
  readonly leaseBlockedBy: Map<PeerId, number>;
  transferId: number;
  transfer: Transfer | undefined;
  change: Change | undefined;
  majorityReadonly: boolean;
};

export type RoleState = { readonly type: 'follower' } | PreCandidate | Candidate | Leader;

/** Everything one node knows, grouped as in the paper's figure 2. Mutated in place by `step`. */
export type RaftState = {
  readonly options: CoreOptions;
  readonly prng: Prng;
  timing: { electionTimeoutMs: number; clockDriftMaxMs: number };
  now: MonotonicMs;
  hardState: HardState;
  /** What `persisted` events have reported: the vote on disk counts, the one in memory does not. */
  durableHardState: HardState;
  durableIndex: LogIndex;
  readonly log: RaftLog;
  readonly configurations: ConfigurationHistory;
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  snapshot: SnapshotMeta | undefined;
  /** False: an empty disk that no leader has addressed yet. */
  joined: boolean;
  readonly: boolean;
  /** Its disk has room for more entries, as far as is known. */
  hasSpace: boolean;
  role: RoleState;
  leader: PeerId | undefined;
  /** When a leader was last heard; -Infinity: never. Carries stickiness (dissertation §4.2.3). */
  lastLeaderContact: MonotonicMs;
  /** When its connection to this node broke; undefined: never, or it was heard again. */
  leaderHungUpAt: MonotonicMs | undefined;
  /** Until when a leader was promised loyalty under timeouts that are not in force any more. */
  loyalUntil: MonotonicMs;
  electionDeadline: MonotonicMs;
  /** Highest transfer id seen in heartbeats, and the term of that leader. */
  transferSeen: { term: Term; id: number };
  /** The snapshot whose files are being fetched, and from whom. */
  downloading: (OfferedSnapshot & { readonly from: PeerId }) | undefined;
  /** Reads of this member's own; `epoch` is drawn with the first one. */
  readonly memberReads: {
    epoch: number | undefined;
    readonly byTicket: Map<Ticket, MemberRead>;
  };
  /** Newest format version each peer has announced, by disk. */
  readonly announcedFormats: Map<PeerId, number>;
  leaseEpochs: number;
};

/** A node as it starts: always a follower (§5.2). */
export function createState(options: CoreOptions, recovered: Recovered): RaftState {
  const { now, hardState, log, snapshot } = recovered;
  const base: IndexedConfiguration =
    snapshot === undefined
      ? { ...initialRecord(recovered.initialVoters), index: LogIndex(0) }
      : { ...snapshot.configuration, index: snapshot.configurationIndex };
  const applied = snapshot?.lastIncluded.index ?? LogIndex(log.firstIndex - 1);
  assert(log.lastIndex >= applied, 'the snapshot lies beyond the log');
  assert(options.checkQuorum || !options.leaderLease, 'a leader lease without check quorum');
  const prng = createPrng(options.seed);
  const { electionTimeoutMs, clockDriftMaxMs } = options;
  const never = MonotonicMs(Number.NEGATIVE_INFINITY);
  // Whoever holds a lease may count on what this voter promised before it stopped.
  const { loyalMs: promisedMs = 0 } = recovered;
  // Otherwise it waits for no more than a live leader's heartbeats: the whole group may have been off.
  const timing = { electionTimeoutMs, clockDriftMaxMs };
  const firstWaitMs = Math.max(promisedMs, 2 * heartbeatIntervalMs({ timing }));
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
    appliedIndex: applied,
    snapshot,
    joined: recovered.joined,
    readonly: false,
    hasSpace: true,
    role: { type: 'follower' },
    leader: undefined,
    lastLeaderContact: never,
    leaderHungUpAt: undefined,
    loyalUntil: MonotonicMs(now + promisedMs),
    electionDeadline: MonotonicMs(now + firstWaitMs + prng.next() * (electionTimeoutMs / 2)),
    transferSeen: { term: hardState.term, id: TRANSFER_FORGOTTEN },
    downloading: undefined,
    memberReads: { epoch: undefined, byTicket: new Map() },
    announcedFormats: new Map(),
    leaseEpochs: 0,
  };
}

/** The configurations of log and snapshot, and what a reset put in their place. */
function configurationsOf(
  options: CoreOptions,
  { log, reset, snapshot }: Recovered,
  base: IndexedConfiguration,
): ConfigurationHistory {
  const history = new ConfigurationHistory(base, log.configurations);
  if (reset === undefined) return history;
  const termOf = (index: LogIndex): Term | undefined =>
    log.termRuns.findLast(({ first }) => first <= index)?.term;
  const since = (term: Term | undefined): boolean => term !== undefined && term >= reset.term;
  // Of whichever term a leader writes, its first entry is the configuration.
  const resumed =
    since(snapshot?.lastIncluded.term) ||
    log.configurations.some(({ index }) => since(termOf(index)));
  if (resumed) return history;
  const { voters, term: sinceTerm, lastLog } = reset;
  history.override({ record: resetRecord(history.latest(), voters, options), sinceTerm, lastLog });
  return history;
}

/** The configuration in force: the newest in the log, committed or not (§6). */
export function configurationOfState(state: RaftState): Configuration {
  return state.configurations.latest().configuration;
}

/**
 * Whether an answer from this disk counts. A voter whose disk is not bound yet counts with the disk
 * that was heard first in this leadership.
 */
export function counts(state: RaftState, peer: PeerId, incarnation: Incarnation): boolean {
  return isBoundTo(configurationOfState(state), peer, incarnation);
}

/** Whether this node, with the disk it has, votes in the configuration in force. */
export function selfIsVoter(state: RaftState): boolean {
  const { id, incarnation } = state.options;
  return isVoter(configurationOfState(state), id) && counts(state, id, incarnation);
}

/**
 * Whether this node is left out of a configuration that it does not know to be committed. It must
 * go on campaigning: the entry may be on no other disk, and then nobody else can be elected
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

/** May this node campaign? Not as a learner, a stranger, an empty disk or half a snapshot. */
export function mayCampaign(state: RaftState): boolean {
  const eligible = selfIsVoter(state) || selfIsLeaving(state);
  const isWhole = state.downloading === undefined && isUpToDate(state, state.log.lastId());
  return state.joined && eligible && isWhole;
}

/**
 * Whether a log that ends at `lastLog` may lead as far as this node knows (§5.4.1): it holds what this
 * one does, and what a planned reset of the peers has promised to keep.
 */
export function isUpToDate({ log, configurations }: RaftState, lastLog: LogId): boolean {
  const min = configurations.leaderLogMin();
  const isKept = min === undefined || compareLogIds(lastLog, min) >= 0;
  return isKept && compareLogIds(lastLog, log.lastId()) >= 0;
}

/** How long a voter stays loyal to a leader it has heard (dissertation §4.2.3, §6.4.1). */
export function patienceMs(state: RaftState): number {
  const { electionTimeoutMs, clockDriftMaxMs } = state.timing;
  return electionTimeoutMs + (state.options.leaderLease ? clockDriftMaxMs : 0);
}

/**
 * What a voter tells its leader: for so long after this answer's round was sent nobody else is elected
 * with its vote. 0: a lease may not count on it. The clock drift is left out, as a margin.
 */
export function loyalMs(state: RaftState): number {
  const { leaderLease, electionTimeoutMs } = state.options;
  // No more than what a restart would find on the disk.
  return leaderLease ? Math.min(electionTimeoutMs, state.timing.electionTimeoutMs) : 0;
}

/** How long a leader that has hung up may take to be heard again. */
export function hungUpPatienceMs(state: RaftState): number {
  return Math.max(2 * heartbeatIntervalMs(state), RECONNECT_MS);
}

/** Until when this node is loyal to the leader it follows. */
function loyaltyEnd(state: RaftState): number {
  const { lastLeaderContact, leaderHungUpAt = Infinity } = state;
  const patient = lastLeaderContact + patienceMs(state);
  return Math.max(state.loyalUntil, Math.min(patient, leaderHungUpAt + hungUpPatienceMs(state)));
}

/** Whether a leader was heard so recently that votes against it are refused. */
export function isSticky(state: RaftState): boolean {
  if (!state.options.checkQuorum) return false;
  return state.role.type === 'leader' || state.now < loyaltyEnd(state);
}

/** Other timeouts from now on; what a leader was promised before still holds. */
export function setTiming(state: RaftState, timing: RaftState['timing']): void {
  state.loyalUntil = MonotonicMs(loyaltyEnd(state));
  state.timing = timing;
}

export function heartbeatIntervalMs({ timing }: Pick<RaftState, 'timing'>): number {
  return Math.max(1, Math.floor(timing.electionTimeoutMs / HEARTBEATS_PER_ELECTION_TIMEOUT));
}

/** A new randomised election deadline: between one and one and a half patiences (§5.2). */
export function resetElectionDeadline(state: RaftState): void {
  const patience = patienceMs(state);
  const random = state.prng.next() * (state.timing.electionTimeoutMs / 2);
  state.electionDeadline = MonotonicMs(state.now + patience + random);
}

/** Everything a leader knows of its own and its followers' logs, as one lookup. */
export function matchIndexOf(state: RaftState, leader: Leader, peer: PeerId): LogIndex {
  return peer === state.options.id ? leader.selfMatch : progressOf(leader, peer).matchIndex;
}

/** What a leader knows of a member, or of a peer that it catches up: there always is one. */
export function progressOf(leader: Leader, peer: PeerId): Progress {
  const progress = leader.progress.get(peer);
  assert(progress !== undefined, 'a leader has no progress of a member');
  return progress;
}

/**
 * After a restart nobody knows which transfers of that term were given up: none is obeyed until a
 * heartbeat says where they stand.
 */
export const TRANSFER_FORGOTTEN = Number.POSITIVE_INFINITY;

/** A living leader may need as long to connect again, however short the timeouts are. */
const RECONNECT_MS = 100;

/** braft raft_election_heartbeat_factor. */
const HEARTBEATS_PER_ELECTION_TIMEOUT = 10;
