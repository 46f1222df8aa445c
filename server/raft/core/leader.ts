import { advanceCatchUp, refreshConfiguration, rejectOlderPeer } from './change.ts';
import { advanceCommitAsLeader } from './commit.ts';
import type { LogEntry } from './entry.ts';
import type { Proposal } from './event.ts';
import { checkFollowerLog } from './history.ts';
import { LogIndex, next, MonotonicMs, type PeerId } from '../../../common/model/ids.ts';
import type {
  AppendResponse,
  HeartbeatResponse,
  InstallSnapshotResponse,
  Message,
} from './message.ts';
import { wantedFormat } from './format-version.ts';
import type { Outbox } from './outbox.ts';
import { becomeProbe, becomeReplicate, type Progress } from './progress.ts';
import { confirmRounds, heardQuorum, startRound } from './reads.ts';
import type { RaftErrorCode, Rejection } from '../../../common/model/rejection.ts';
import {
  acceptsResponseFrom,
  appendAsLeader,
  evaluateReadonly,
  offerSnapshot,
  sendLossCheck,
  replicate,
  sendFetched,
  snapshotOfferExpired,
} from './replication.ts';
import { heartbeatIntervalMs, stallTimeoutMs, type Leader, type RaftState } from './state.ts';
import { becomeFollower, reasonOf } from './step-down.ts';
import { advanceTransfer, blocksOtherQuorum, expireTransfer } from './transfer.ts';

/** Appends the accepted proposals as one batch of entries (§5.3; braft apply). */
export function handlePropose(state: RaftState, out: Outbox, proposals: readonly Proposal[]): void {
  const rejection = proposalRejection(state);
  const { role: leader } = state;
  const entries: LogEntry[] = [];
  const { term } = state.hardState;
  let index = state.log.lastIndex();
  for (const { requestId, data, expectedTerm } of proposals) {
    if (rejection !== undefined) {
      out.reject(requestId, rejection);
    } else if (expectedTerm !== undefined && expectedTerm !== term) {
      const text = `expected term ${expectedTerm}, but the current term is ${term}`;
      out.reject(requestId, reasonOf('EPERM', text));
    } else {
      index = next(index);
      const id = { term, index };
      entries.push({ kind: 'data', id, data });
      out.add({ type: 'proposed', requestId, id });
    }
  }
  if (leader.type === 'leader' && entries.length > 0) appendAsLeader(state, out, leader, entries);
}

/** Handles a follower's response to AppendEntries (figure 2, leader rules; §5.3). */
export function handleAppendResponse(
  state: RaftState,
  out: Outbox,
  response: AppendResponse,
): void {
  const responder = acceptResponse(state, out, response);
  if (responder === undefined) return;
  const { leader, progress } = responder;
  updateReadonly(state, leader, progress, response.readonly);
  const { outcome } = response;
  if (outcome.accepted) {
    accept(state, out, responder, outcome.matchIndex);
  } else {
    handleAppendRejection(state, progress, outcome);
    replicate(state, out, progress);
  }
}

/**
 * Records a follower's acknowledgement of a round (dissertation §6.4) and checks for lost appends.
 */
export function handleHeartbeatResponse(
  state: RaftState,
  out: Outbox,
  response: HeartbeatResponse,
): void {
  const responder = acceptResponse(state, out, response);
  if (responder === undefined) return;
  const { leader, progress } = responder;
  progress.ackedRound = Math.max(progress.ackedRound, response.round);
  progress.followerLeaseMs = response.followerLeaseMs;
  progress.hasSpace = response.hasSpace;
  progress.impaired = response.impaired === true;
  progress.unreachableVoters = response.unreachableVoters ?? [];
  progress.ackedTransfer = Math.max(progress.ackedTransfer, response.transferId);
  updateReadonly(state, leader, progress, response.readonly);
  checkFollowerLog(state, out, responder, response);
  confirmRounds(state, out, leader);
  resumeSending(state, out, progress, response.installing);
}

/** Handles a follower's report that it installed the snapshot or did not need it (§7). */
export function handleInstallSnapshotResponse(
  state: RaftState,
  out: Outbox,
  response: InstallSnapshotResponse,
): void {
  const responder = acceptResponse(state, out, response);
  if (responder !== undefined && response.accepted)
    accept(state, out, responder, response.matchIndex);
}

/** Sends entries that were read from disk for a lagging follower. */
export function handleFetched(
  state: RaftState,
  out: Outbox,
  fetched: { readonly peer: PeerId; readonly entries: readonly LogEntry[] | undefined },
): void {
  const { role: leader } = state;
  const progress = leader.type === 'leader' ? leader.progress.get(fetched.peer) : undefined;
  if (progress?.fetching !== true) return;
  progress.fetching = false;
  if (sendFetched(state, out, progress, fetched.entries ?? [])) {
    replicate(state, out, progress);
    return;
  }
  // The entries were compacted, overwritten or corrupt. Retry after the next heartbeat.
  becomeProbe(progress);
  progress.probing = true;
}

/** Handles a broken connection to a follower, which may have lost the messages in flight. */
export function handlePeerUnreachable(state: RaftState, peer: PeerId): void {
  const { role: leader } = state;
  const progress = leader.type === 'leader' ? leader.progress.get(peer) : undefined;
  if (progress === undefined) return;
  progress.consecutiveErrors++;
  if (progress.mode === 'replicate') becomeProbe(progress);
  // Pause probing until the next heartbeat response, instead of retrying on every failure.
  if (progress.mode === 'probe') progress.probing = true;
}

/**
 * Returns to probing after a snapshot could not be offered. The next heartbeat triggers a retry.
 */
export function handleSnapshotSendFailed(state: RaftState, peer: PeerId): void {
  const { role: leader } = state;
  const progress = leader.type === 'leader' ? leader.progress.get(peer) : undefined;
  if (progress?.mode !== 'snapshot') return;
  becomeProbe(progress);
  progress.probing = true;
}

/**
 * Runs the leader's timers: heartbeats, check quorum, and the transfer and catch-up timeouts (§5.2;
 * dissertation §6.2).
 */
export function tickLeader(state: RaftState, out: Outbox, leader: Leader, lateByMs: number): void {
  if (lateByMs > 0) discountStall(leader, lateByMs);
  const cause = state.options.checkQuorum ? causeToStepDown(state, leader) : undefined;
  if (cause !== undefined) {
    const { term } = state.hardState;
    const reason = reasonOf('ERAFTTIMEDOUT', cause);
    return becomeFollower(state, out, { term, leader: undefined, reason });
  }
  for (const progress of leader.progress.values()) trackLag(state, progress);
  if (state.now >= leader.nextHeartbeatAt) startRound(state, out, leader);
  const mayRaise = state.configurations.latest().formatVersion < wantedFormat(state.options);
  if (expireTransfer(state, out, leader) || mayRaise) refreshConfiguration(state, out, leader);
  advanceCatchUp(state, out, leader);
}

function causeToStepDown(state: RaftState, leader: Leader): string | undefined {
  if (!heardQuorum(state, leader)) return 'no response from a majority within the election timeout';
  if (!blocksOtherQuorum(state, leader)) return undefined;
  return 'this leader cannot commit, and a follower reaches voters that it does not';
}

type Responder = { readonly leader: Leader; readonly progress: Progress };

/**
 * Validates the sender and term of a response and records the contact. Returns undefined if the
 * response must be ignored. A higher term makes the leader step down (§5.1).
 */
function acceptResponse(state: RaftState, out: Outbox, response: Message): Responder | undefined {
  if (response.term > state.hardState.term) {
    const reason = reasonOf('EHIGHERTERMRESPONSE', `${response.from} is in a higher term`);
    becomeFollower(state, out, { term: response.term, leader: undefined, reason });
    return undefined;
  }
  const { role: leader } = state;
  if (leader.type !== 'leader' || response.term < state.hardState.term) return undefined;
  const progress = leader.progress.get(response.from);
  if (progress === undefined) return undefined;
  const firstResponse = progress.incarnation === undefined;
  if (!acceptsResponseFrom(state, progress, response.fromIncarnation)) return undefined;
  if (rejectOlderPeer(state, out, leader, progress.peer)) return undefined;
  // Round 0 is a rejection. A member that follows another leader of this term must not keep this
  // leader's quorum alive.
  const isRejected = response.type === 'heartbeatResponse' && response.round === 0;
  if (!isRejected) {
    progress.lastContact = state.now;
    progress.responded = true;
  }
  progress.consecutiveErrors = 0;
  if (firstResponse) refreshConfiguration(state, out, leader);
  return { leader, progress };
}

function accept(state: RaftState, out: Outbox, responder: Responder, matchIndex: LogIndex): void {
  const { leader, progress } = responder;
  // Only a follower with entries from another history acknowledges more than the leader has.
  if (matchIndex > state.log.lastIndex()) return;
  const advanced = matchIndex > progress.matchIndex;
  if (advanced) progress.matchIndex = matchIndex;
  trackLag(state, progress);
  progress.inFlight.freeTo(progress.matchIndex);
  const caughtUpWithSnapshot = progress.mode === 'snapshot' && advanced;
  if (progress.mode === 'probe' || caughtUpWithSnapshot) becomeReplicate(progress);
  if (progress.nextIndex <= progress.matchIndex) progress.nextIndex = next(progress.matchIndex);
  if (advanced) advanceCommitAsLeader(state, out, leader);
  if (state.role !== leader) return;
  // The commit may have removed this member from the configuration.
  if (leader.progress.has(progress.peer)) replicate(state, out, progress);
  advanceTransfer(state, out, leader);
  advanceCatchUp(state, out, leader);
}

/** Times the acknowledgement of one entry after another, each the last one when its turn comes. */
function trackLag(state: RaftState, progress: Progress): void {
  const isOverdue = state.now - progress.awaitedSince > stallTimeoutMs(state);
  if (progress.matchIndex < progress.awaitedIndex) {
    if (isOverdue) progress.keepsUp = false;
    return;
  }
  progress.keepsUp = !isOverdue || progress.matchIndex === state.log.lastIndex();
  progress.awaitedIndex = state.log.lastIndex();
  progress.awaitedSince = state.now;
}

function handleAppendRejection(
  state: RaftState,
  progress: Progress,
  outcome: Extract<AppendResponse['outcome'], { accepted: false }>,
): void {
  const { previousIndex, hint } = outcome;
  if (progress.mode === 'snapshot' || previousIndex <= progress.matchIndex) return;
  if (progress.mode === 'replicate') {
    // Only the rejection of a loss check counts. Otherwise every late rejection of a pipelined
    // request would resend the whole window.
    if (previousIndex === progress.checkedAfter) becomeProbe(progress);
    return;
  }
  if (previousIndex !== progress.nextIndex - 1) return;
  // Skip all entries that cannot match in one step: those the follower lacks, and those whose term
  // is above the follower's term at that index (§5.3).
  const candidate = state.log.lastIdNotAbove(hint.index, hint.term).index;
  const nextIndex = Math.min(previousIndex, candidate + 1);
  progress.nextIndex = LogIndex(Math.max(nextIndex, progress.matchIndex + 1));
  progress.probing = false;
}

function resumeSending(
  state: RaftState,
  out: Outbox,
  progress: Progress,
  installing: boolean,
): void {
  if (progress.conflict !== undefined) return;
  if (progress.mode === 'snapshot') {
    if (!installing && snapshotOfferExpired(state, progress)) offerSnapshot(state, out, progress);
    return;
  }
  if (timeToCheck(state, progress)) checkForLoss(state, out, progress);
  replicate(state, out, progress);
}

/** Limits the rate of loss checks, as reads can start rounds faster than appends complete. */
function timeToCheck(state: RaftState, progress: Progress): boolean {
  return state.now >= progress.checkedAt + heartbeatIntervalMs(state) / 2;
}

function checkForLoss(state: RaftState, out: Outbox, progress: Progress): void {
  const { matchIndex, matchAtCheck } = progress;
  const stuck = progress.inFlight.entries() > 0 && matchIndex === matchAtCheck;
  progress.checkedAt = state.now;
  progress.matchAtCheck = matchIndex;
  if (progress.mode === 'probe') progress.probing = false;
  else if (stuck) sendLossCheck(state, out, progress);
}

function updateReadonly(
  state: RaftState,
  leader: Leader,
  progress: Progress,
  readonly: boolean,
): void {
  if (readonly === progress.readonlyIndex > 0) return;
  progress.readonlyIndex = readonly ? state.log.lastIndex() + 1 : 0;
  evaluateReadonly(state, leader);
}

function proposalRejection(state: RaftState): Rejection | undefined {
  const { role } = state;
  const known = state.leader === undefined ? {} : { leader: state.leader };
  const reject = (code: RaftErrorCode, text: string): Rejection => ({
    ...reasonOf(code, text),
    ...known,
  });
  if (role.type !== 'leader') return reject('EPERM', 'is not leader');
  if (role.transfer !== undefined) return reject('EBUSY', 'is transferring leadership');
  if (state.readonly) return reject('EREADONLY', 'this node is in read-only mode');
  if (role.majorityReadonly) return reject('EREADONLY', 'a majority is in read-only mode');
  return undefined;
}

/** Excludes the time for which this node was stalled from its followers' timeouts. */
function discountStall(leader: Leader, lateByMs: number): void {
  for (const progress of leader.progress.values()) {
    progress.lastContact = MonotonicMs(progress.lastContact + lateByMs);
    progress.awaitedSince = MonotonicMs(progress.awaitedSince + lateByMs);
  }
}
