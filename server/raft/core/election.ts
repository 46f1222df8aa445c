import { assert } from './assert.ts';
import { firstConfiguration } from './change.ts';
import { membersOf } from './configuration.ts';
import { LogIndex, MonotonicMs, next, Term } from '../../../common/model/ids.ts';
import type { Incarnation, PeerId } from '../../../common/model/ids.ts';
import type { DisruptedLeader, TimeoutNow, VoteRequest, VoteResponse } from './message.ts';
import { envelope, replyEnvelope, type Outbox } from './outbox.ts';
import { hasQuorum } from './quorum.ts';
import { startRound } from './reads.ts';
import type { Rejection } from '../../../common/model/rejection.ts';
import { appendAsLeader, syncProgress } from './replication.ts';
import {
  configurationOfState,
  counts,
  heartbeatIntervalMs,
  reconnectTimeoutMs,
  isSavingHardState,
  isSticky,
  isUpToDate,
  leaderTimeoutMs,
  mayCampaign,
  resetElectionDeadline,
  stallTimeoutMs,
} from './state.ts';
import type { Candidate, Leader, PreCandidate, RaftState, RoleState, Tally } from './state.ts';
import { becomeFollower, reasonOf, setRole } from './step-down.ts';

/**
 * Advances the time. The election timer stops while a node without a leader saves its term or vote,
 * because its requests or its vote leave only afterwards. See docs/design/raft.md#slow-members.
 */
export function advanceTime(state: RaftState, now: MonotonicMs): void {
  if (state.leader === undefined && isSavingHardState(state)) {
    state.electionDeadline = MonotonicMs(state.electionDeadline + now - state.now);
  }
  state.now = now;
}

/** Excludes the time for which this process was paused from the election timeout. */
export function discountPause(state: RaftState, pausedMs: number): void {
  // The timer may have been stopped or restarted during the pause, which must not count twice.
  const latest = state.now + leaderTimeoutMs(state) + state.timing.electionTimeoutMs / 2;
  const deadline = Math.min(state.electionDeadline + pausedMs, latest);
  state.electionDeadline = MonotonicMs(Math.max(state.electionDeadline, deadline));
}

/**
 * Starts a campaign. With pre-vote, the node increments its term only after a quorum has indicated
 * that it would vote for it, so a partitioned node does not disrupt the group when it rejoins
 * (dissertation §9.6).
 */
export function startCampaign(
  state: RaftState,
  out: Outbox,
  options: { readonly triggered: boolean; readonly reason: Rejection },
): void {
  assert(
    state.role.type !== 'leader',
    () => `cannot campaign: already the leader of term ${state.hardState.term}`,
  );
  resetElectionDeadline(state);
  if (!mayCampaign(state)) {
    setRole(state, out, { role: { type: 'follower' }, leader: undefined, reason: options.reason });
    return;
  }
  // vote() always sends pre-votes, because only they make the leader step down and release its
  // followers from their leases.
  if (!state.options.preVote && !options.triggered) return becomeCandidate(state, out);
  const role: PreCandidate = {
    type: 'preCandidate',
    tally: emptyTally(),
    triggered: options.triggered,
    retryAt: MonotonicMs(state.now + heartbeatIntervalMs(state)),
    stage: 'asking',
    disrupted: undefined,
    votes: votesOf(state.role),
  };
  setRole(state, out, { role, leader: undefined, reason: options.reason });
  requestPreVotes(state, out, role);
}

/** Asks again, since a voter may have been down, saving its vote, or bound by its lease on a failed leader. */
export function retryPreVotes(state: RaftState, out: Outbox, role: PreCandidate): void {
  if (role.stage === 'asking') role.stage = 'waiting';
  requestPreVotes(state, out, role);
}

/** Sends pre-vote requests to the voters that have not granted one. */
function requestPreVotes(state: RaftState, out: Outbox, role: PreCandidate): void {
  role.retryAt = MonotonicMs(state.now + heartbeatIntervalMs(state));
  const { id, incarnation } = state.options;
  const { granted, leaseRejected } = role.tally;
  // vote() does not end this node's own follower lease, on which the leader lease may rely.
  (isSticky(state) ? leaseRejected : granted).set(id, incarnation);
  for (const peer of votersToAsk(state)) {
    if (role.tally.granted.has(peer)) continue;
    out.send({
      ...envelope(state, peer),
      type: 'voteRequest',
      term: Term(state.hardState.term + 1),
      preVote: true,
      lastLog: state.log.lastId(),
      triggered: role.triggered,
      ...(role.disrupted && { disrupted: role.disrupted }),
    });
  }
  concludePreVote(state, out, role);
}

/** Handles RequestVote and pre-vote (figure 2; §5.4.1; dissertation §4.2.3, §9.6). */
export function handleVoteRequest(state: RaftState, out: Outbox, request: VoteRequest): void {
  if (!state.joined) return rejectVote(state, out, request, false);
  if (request.preVote) return handlePreVote(state, out, request);

  const upToDate = isUpToDate(state, request.lastLog);
  if (isSticky(state) && !namesMyLeader(state, request.disrupted)) {
    // Do not adopt the term either, or a removed server could depose a healthy leader.
    return rejectVote(state, out, request, upToDate);
  }
  if (request.term > state.hardState.term) {
    const reason = reasonOf('EHIGHERTERMREQUEST', `${request.from} campaigns in a higher term`);
    becomeFollower(state, out, { term: request.term, leader: undefined, reason });
  }
  const free = state.hardState.votedFor === undefined;
  const repeated =
    state.hardState.votedFor === request.from &&
    state.hardState.votedIncarnation === request.fromIncarnation;
  if (request.term < state.hardState.term || !upToDate || !(free || repeated)) {
    return rejectVote(state, out, request, false);
  }
  grantVote(state, out, request);
}

/** Counts a vote or pre-vote response. */
export function handleVoteResponse(state: RaftState, out: Outbox, response: VoteResponse): void {
  if (response.term > state.hardState.term && !response.granted) {
    const reason = reasonOf('EHIGHERTERMRESPONSE', `${response.from} is in a higher term`);
    becomeFollower(state, out, { term: response.term, leader: undefined, reason });
    return;
  }
  const { role } = state;
  if (!counts(state, response.from, response.fromIncarnation)) return;
  const votes = votesOf(role);
  if (role.type === 'preCandidate' && response.preVote) {
    if (response.requestTerm !== state.hardState.term + 1) return;
    handlePreVoteResponse(state, out, role, response);
  } else if (votes !== undefined && !response.preVote) {
    if (response.requestTerm !== state.hardState.term) return;
    record(votes, response);
    concludeVote(state, out, votes);
  } else if (role.type === 'follower') {
    handleLatePreVote(state, out, response);
  }
}

/**
 * Two members that wait for one slow voter hold each other's grants, and would split the vote in
 * every term. So after a wait, a member asks the others once more. If one of them has become a
 * candidate meanwhile, it no longer responds.
 */
function handlePreVoteResponse(
  state: RaftState,
  out: Outbox,
  role: PreCandidate,
  response: VoteResponse,
): void {
  record(role.tally, response);
  role.disrupted ??= response.disrupted;
  const { granted } = role.tally;
  const earlier = votersToAsk(state).filter((peer) => peer !== response.from && granted.has(peer));
  if (role.stage !== 'waiting' || earlier.length === 0 || !hasWonPreVote(state, role)) {
    return concludePreVote(state, out, role);
  }
  role.stage = 'confirming';
  for (const peer of earlier) granted.delete(peer);
  requestPreVotes(state, out, role);
}

/**
 * Handles a pre-vote response that arrives after a heartbeat has made this node a follower again.
 * If the leader has stepped down for this node's vote(), the node still campaigns.
 */
function handleLatePreVote(state: RaftState, out: Outbox, { disrupted }: VoteResponse): void {
  if (namesMyLeader(state, disrupted) && mayCampaign(state)) becomeCandidate(state, out, disrupted);
}

/** Campaigns immediately at the leader's request (dissertation §3.10; braft timeout_now). */
export function handleTimeoutNow(state: RaftState, out: Outbox, request: TimeoutNow): void {
  const current = request.term === state.hardState.term && state.leader === request.from;
  const seen = state.transferSeen.term === request.term ? state.transferSeen.id : 0;
  if (!current || request.transferId < seen || !mayCampaign(state)) return;
  becomeCandidate(state, out, { leader: request.from, term: request.term });
}

/**
 * Shortens the election timeout when the leader disconnects, because a live leader reconnects
 * within a few round trips. Voters that still hear from the leader reject the resulting pre-votes
 * (dissertation §9.6).
 */
export function handlePeerDisconnected(state: RaftState, peer: PeerId): void {
  const { role, leader, options, leaderDisconnectedAt } = state;
  if (role.type !== 'follower' || leader !== peer || leaderDisconnectedAt !== undefined) return;
  // A leader lease relies on the full follower lease, so do not shorten it if leases are enabled.
  if (!options.preVote || options.leaderLease) return;
  state.leaderDisconnectedAt = state.now;
  const deadline = state.now + reconnectTimeoutMs(state) * (1 + state.prng.next());
  state.electionDeadline = MonotonicMs(Math.min(state.electionDeadline, deadline));
}

/** Counts the candidate's own vote once it is durable (figure 2). */
export function handleOwnVoteDurable(state: RaftState, out: Outbox): void {
  const { hardState, durableHardState } = state;
  const votes = votesOf(state.role);
  if (votes === undefined || votes.granted.has(state.options.id)) return;
  if (durableHardState.term !== hardState.term) return;
  assert(
    hardState.votedFor === state.options.id,
    () => `the candidate of term ${hardState.term} voted for ${hardState.votedFor ?? 'no node'}`,
  );
  votes.granted.set(state.options.id, state.options.incarnation);
  if (state.role.type === 'candidate') waitForSlowVoters(state, state.role);
  concludeVote(state, out, votes);
}

/**
 * Stretches a candidate's timeout if its own save was slow. The voters may need as long, and a rival
 * that retries must have time to save and send its requests before this node retries too (§5.6).
 */
function waitForSlowVoters(state: RaftState, role: Candidate): void {
  const timeoutMs = SAVES_PER_TIMEOUT * Math.min(state.now - role.since, stallTimeoutMs(state));
  if (timeoutMs <= state.timing.electionTimeoutMs) return;
  setCandidateDeadline(state, timeoutMs);
  scheduleVoteRetry(state, role);
}

/**
 * Repeats a slow candidate's requests. This replaces lost messages, and restarts the timers of its
 * voters, which would otherwise begin a new term while it waits for the slowest vote.
 */
export function retryVotes(state: RaftState, out: Outbox, role: Candidate): void {
  scheduleVoteRetry(state, role);
  requestVotes(state, out, role);
}

function scheduleVoteRetry(state: RaftState, role: Candidate): void {
  role.retryAt = MonotonicMs(state.now + state.timing.electionTimeoutMs / 2);
}

/** Retries a split vote after a random part of `timeoutMs` (§5.2). */
function setCandidateDeadline(state: RaftState, timeoutMs: number): void {
  const share = CANDIDATE_TIMEOUT_MIN + state.prng.next() * CANDIDATE_TIMEOUT_SPREAD;
  state.electionDeadline = MonotonicMs(state.now + share * timeoutMs);
}

/** Returns the votes for this node in the current term, as long as it can win that term. */
function votesOf(role: RoleState): Tally | undefined {
  if (role.type === 'candidate') return role.tally;
  return role.type === 'preCandidate' ? role.votes : undefined;
}

function becomeCandidate(state: RaftState, out: Outbox, disrupted?: DisruptedLeader): void {
  const { id, incarnation } = state.options;
  const term = Term(state.hardState.term + 1);
  state.hardState = { term, votedFor: id, votedIncarnation: incarnation };
  out.hardStateChanged();
  setCandidateDeadline(state, state.timing.electionTimeoutMs);
  const reason = reasonOf('ERAFTTIMEDOUT', `campaigning in term ${term}`);
  const role: Candidate = { type: 'candidate', tally: emptyTally(), since: state.now, disrupted };
  setRole(state, out, { role, leader: undefined, reason });
  requestVotes(state, out, role);
}

function requestVotes(state: RaftState, out: Outbox, { disrupted }: Candidate): void {
  for (const peer of votersToAsk(state)) {
    // Persist the term first: a candidate that lost it in a crash could lead the same term twice.
    out.sendDurably({
      ...envelope(state, peer),
      type: 'voteRequest',
      preVote: false,
      lastLog: state.log.lastId(),
      triggered: false,
      ...(disrupted && { disrupted }),
    });
  }
}

function becomeLeader(state: RaftState, out: Outbox, votes: Tally['granted']): void {
  const { id } = state.options;
  const startIndex = next(state.log.lastIndex());
  const configuration = firstConfiguration(state, votes);
  const leader: Leader = {
    type: 'leader',
    electedAt: state.now,
    electedIn: configurationOfState(state),
    startIndex,
    progress: new Map(),
    selfMatch: LogIndex(Math.min(state.durableIndex, state.log.lastIndex())),
    nextHeartbeatAt: state.now,
    round: 0,
    rounds: [],
    waitingReads: [],
    leaseStart: NEVER,
    leaseMs: 0,
    leaseEpoch: ++state.leaseEpochs,
    leaseBlockedBy: new Map(),
    transferId: 0,
    transfer: undefined,
    change: undefined,
    majorityReadonly: false,
  };
  const reason = reasonOf('ENEWLEADER', `elected in term ${state.hardState.term}`);
  setRole(state, out, { role: leader, leader: id, reason });
  syncProgress(state, leader);
  for (const [peer, incarnation] of votes) {
    const progress = leader.progress.get(peer);
    if (progress !== undefined) progress.incarnation = incarnation;
  }
  // Committing an entry of the new term commits all earlier entries (§5.4.2, §8). As in braft, that
  // entry is the configuration, so the latest configuration always has the leader's term.
  const entryId = { term: state.hardState.term, index: startIndex };
  appendAsLeader(state, out, leader, [{ kind: 'configuration', id: entryId, configuration }]);
  startRound(state, out, leader);
}

function handlePreVote(state: RaftState, out: Outbox, request: VoteRequest): void {
  // A grant would start another election before this node's vote has reached the present one, and a
  // rejection would move the requester to a term whose candidate may be slow. The requester asks again.
  if (request.term >= state.hardState.term && isSavingHardState(state)) return;
  const upToDate = isUpToDate(state, request.lastLog);
  if (request.term <= state.hardState.term || !upToDate) {
    return rejectVote(state, out, request, false);
  }
  const { id } = state.options;
  const { term } = state.hardState;
  if (request.triggered && state.role.type === 'leader') {
    const reason = reasonOf('ETRANSFERLEADERSHIP', `${request.from} was asked to take over`);
    becomeFollower(state, out, { term, leader: undefined, reason });
    sendVoteResponse(state, out, request, { granted: true, disrupted: { leader: id, term } });
  } else if (isSticky(state) && !namesMyLeader(state, request.disrupted)) {
    rejectVote(state, out, request, true);
  } else {
    sendVoteResponse(state, out, request, { granted: true });
  }
}

/** Whether `disrupted` names this node's current leader (possibly itself) and term. */
function namesMyLeader(state: RaftState, disrupted: DisruptedLeader | undefined): boolean {
  return (
    disrupted !== undefined &&
    disrupted.term === state.hardState.term &&
    disrupted.leader === state.leader
  );
}

function grantVote(state: RaftState, out: Outbox, request: VoteRequest): void {
  const { from, fromIncarnation } = request;
  if (state.hardState.votedFor === undefined) {
    const { term } = state.hardState;
    state.hardState = { term, votedFor: from, votedIncarnation: fromIncarnation };
    out.hardStateChanged();
    const reason = reasonOf('EVOTEFORCANDIDATE', `voted for ${from}`);
    becomeFollower(state, out, { term, leader: undefined, reason });
  }
  resetElectionDeadline(state);
  out.sendDurably({ ...replyEnvelope(state, request), ...voteResponseFields(request, true) });
}

function rejectVote(
  state: RaftState,
  out: Outbox,
  request: VoteRequest,
  rejectedByLease: boolean,
): void {
  out.send({
    ...replyEnvelope(state, request),
    ...voteResponseFields(request, false),
    rejectedByLease,
  });
}

function sendVoteResponse(
  state: RaftState,
  out: Outbox,
  request: VoteRequest,
  result: { readonly granted: boolean; readonly disrupted?: DisruptedLeader },
): void {
  const disrupted = result.disrupted === undefined ? {} : { disrupted: result.disrupted };
  out.send({
    ...replyEnvelope(state, request),
    ...voteResponseFields(request, result.granted),
    ...disrupted,
  });
}

function voteResponseFields(
  request: VoteRequest,
  granted: boolean,
): Pick<VoteResponse, 'type' | 'preVote' | 'requestTerm' | 'granted' | 'rejectedByLease'> {
  const { preVote, term: requestTerm } = request;
  return { type: 'voteResponse', preVote, requestTerm, granted, rejectedByLease: false };
}

function record(tally: Tally, response: VoteResponse): void {
  const { from, fromIncarnation } = response;
  // If two incarnations respond as the same unbound member, count only the first.
  const heard = tally.granted.get(from) ?? tally.leaseRejected.get(from);
  if (heard !== undefined && heard !== fromIncarnation) return;
  if (response.granted) tally.granted.set(from, fromIncarnation);
  else if (response.rejectedByLease) tally.leaseRejected.set(from, fromIncarnation);
}

function concludePreVote(state: RaftState, out: Outbox, role: PreCandidate): void {
  if (hasWonPreVote(state, role)) becomeCandidate(state, out, role.disrupted);
}

function hasWonPreVote(state: RaftState, role: PreCandidate): boolean {
  const { granted, leaseRejected } = role.tally;
  // Once the leader has stepped down, rejections caused only by its lease count as grants.
  const leaderSteppedDown = role.disrupted !== undefined;
  const inFavour = (peer: PeerId): boolean =>
    granted.has(peer) || (leaderSteppedDown && leaseRejected.has(peer));
  return hasQuorum(configurationOfState(state), inFavour);
}

function concludeVote(state: RaftState, out: Outbox, { granted }: Tally): void {
  const elected =
    granted.has(state.options.id) &&
    hasQuorum(configurationOfState(state), (peer) => granted.has(peer));
  if (elected) becomeLeader(state, out, granted);
}

function votersToAsk(state: RaftState): PeerId[] {
  const configuration = configurationOfState(state);
  const { learners } = configuration;
  return [...membersOf(configuration)].filter(
    (peer) => peer !== state.options.id && !learners.has(peer),
  );
}

function emptyTally(): Tally {
  return { granted: new Map<PeerId, Incarnation>(), leaseRejected: new Map() };
}

/** A candidate waits for votes for MIN to MIN + SPREAD times its timeout. */
const CANDIDATE_TIMEOUT_MIN = 0.3;
const CANDIDATE_TIMEOUT_SPREAD = 0.5;

/** On a slow disk, a candidate's timeout is this many times the duration of its own save. */
const SAVES_PER_TIMEOUT = 5;

const NEVER = MonotonicMs(Number.NEGATIVE_INFINITY);
