import { isVoter } from './configuration.ts';
import type { RequestId } from './event.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import { envelope, type Outbox } from './outbox.ts';
import { isRegressed, type Progress } from './progress.ts';
import { hasQuorum } from './quorum.ts';
import type { RaftErrorCode, Rejection } from '../../../common/model/rejection.ts';
import { configurationOfState, stallTimeoutMs } from './state.ts';
import type { Leader, RaftState, Transfer } from './state.ts';
import { becomeFollower, reasonOf, setTransfer } from './step-down.ts';

/**
 * Transfers leadership to `target`, or to the most up-to-date follower (dissertation §3.10; braft
 * transfer_leadership_to). The request completes when the transfer starts, not when it succeeds.
 */
export function handleTransfer(
  state: RaftState,
  out: Outbox,
  request: { readonly requestId: RequestId; readonly target: PeerId | undefined },
): void {
  const { role: leader } = state;
  const { requestId } = request;
  const reject = (code: RaftErrorCode, text: string): void => {
    out.reject(requestId, reasonOf(code, text));
  };
  if (leader.type !== 'leader') {
    reject('EPERM', 'is not leader');
  } else if (leader.transfer !== undefined) {
    reject('EBUSY', 'is transferring leadership');
  } else if (leader.change !== undefined || state.commitIndex < leader.startIndex) {
    reject('EBUSY', 'is changing the configuration');
  } else if (request.target === state.options.id) {
    out.add({ type: 'done', requestId });
  } else {
    const chosen = chooseTarget(state, leader, request.target);
    if ('code' in chosen) return reject(chosen.code, chosen.text);
    startTransfer(state, out, leader, chosen.progress);
    out.add({ type: 'done', requestId });
  }
}

/** Sends TimeoutNow as soon as the target holds the whole log. */
export function advanceTransfer(state: RaftState, out: Outbox, leader: Leader): void {
  const { transfer } = leader;
  if (transfer === undefined || transfer.sentAt !== undefined) return;
  const progress = leader.progress.get(transfer.target);
  if (progress?.matchIndex !== state.log.lastIndex()) return;
  transfer.sentAt = state.now;
  sendTimeoutNow(state, out, leader, transfer.target);
}

/**
 * Aborts a transfer that has timed out; the node remains leader in the same term. Returns whether
 * it aborted one.
 */
export function expireTransfer(state: RaftState, out: Outbox, leader: Leader): boolean {
  const { transfer } = leader;
  if (transfer === undefined || !isOverdue(state, leader, transfer)) return false;
  // A higher id invalidates a delayed TimeoutNow. The lease is blocked until the target
  // acknowledges that id.
  leader.transferId++;
  leader.leaseBlockedBy.set(transfer.target, leader.transferId);
  leader.leaseEpoch = ++state.leaseEpochs;
  const reason = reasonOf('ERAFTTIMEDOUT', `transfer to ${transfer.target} timed out`);
  setTransfer(state, out, { leader, transfer: undefined, reason });
  return true;
}

/**
 * A transfer gets an election timeout. While the target seems to wait only for its disk, each of its
 * two steps gets up to the stall timeout: syncing the last entries, and syncing its own vote.
 */
function isOverdue(state: RaftState, leader: Leader, transfer: Transfer): boolean {
  const { target, startedAt, sentAt } = transfer;
  const { electionTimeoutMs } = state.timing;
  const progress = leader.progress.get(target);
  if (state.now - startedAt < electionTimeoutMs) return false;
  if (progress === undefined || progress.consecutiveErrors > 0) return true;
  if (state.now - (sentAt ?? startedAt) >= stallTimeoutMs(state)) return true;
  if (sentAt === undefined) return !isReplicating(state, progress);
  // A candidate does not respond until its vote is durable, so a late response means a lost TimeoutNow.
  return progress.lastContact - sentAt > electionTimeoutMs / 2;
}

/**
 * Steps down. With `wakeSuccessor`, tells the most up-to-date follower to campaign immediately
 * (braft: wakeup_candidate), so that a shutdown does not cost an election timeout.
 */
export function resign(
  state: RaftState,
  out: Outbox,
  options: { readonly wakeSuccessor: boolean; readonly reason: Rejection },
): void {
  const { role: leader } = state;
  if (leader.type === 'leader' && options.wakeSuccessor) {
    const successor = mostUpToDate(state, leader);
    if (successor !== undefined) sendTimeoutNow(state, out, leader, successor.peer);
  }
  const { term } = state.hardState;
  becomeFollower(state, out, { term, leader: undefined, reason: options.reason });
}

function startTransfer(state: RaftState, out: Outbox, leader: Leader, target: Progress): void {
  leader.transferId++;
  const transfer = { target: target.peer, startedAt: state.now, sentAt: undefined };
  const reason = reasonOf('ETRANSFERLEADERSHIP', `transferring leadership to ${target.peer}`);
  setTransfer(state, out, { leader, transfer, reason });
  advanceTransfer(state, out, leader);
}

function sendTimeoutNow(state: RaftState, out: Outbox, leader: Leader, target: PeerId): void {
  const { transferId } = leader;
  out.send({ ...envelope(state, target), type: 'timeoutNow', transferId });
}

function chooseTarget(
  state: RaftState,
  leader: Leader,
  target: PeerId | undefined,
): { readonly progress: Progress } | { readonly code: RaftErrorCode; readonly text: string } {
  if (target === undefined) {
    const progress = mostUpToDate(state, leader);
    const text = 'cannot transfer leadership: no follower has responded recently';
    return progress === undefined ? { code: 'EHOSTUNREACH', text } : { progress };
  }
  const progress = leader.progress.get(target);
  if (!isVoter(configurationOfState(state), target) || progress === undefined) {
    return { code: 'EINVAL', text: `${target} is not a voter of this group` };
  }
  const reachable = isReachable(state, progress);
  if (!reachable) return { code: 'EHOSTUNREACH', text: `${target} is not responding` };
  if (isRegressed(progress)) {
    return { code: 'EBUSY', text: `${target} has lost entries; retry when it has caught up` };
  }
  if (progress.impaired && !state.impaired) {
    return { code: 'EBUSY', text: `${target} has a full or stalled disk; choose another voter` };
  }
  return { progress };
}

function mostUpToDate(state: RaftState, leader: Leader): Progress | undefined {
  const configuration = configurationOfState(state);
  let best: Progress | undefined;
  for (const progress of leader.progress.values()) {
    if (!isVoter(configuration, progress.peer) || !isReachable(state, progress)) continue;
    if (isRegressed(progress)) continue;
    if (best === undefined || isBetterSuccessor(progress, best)) best = progress;
  }
  return best;
}

function isBetterSuccessor(one: Progress, other: Progress): boolean {
  return one.impaired === other.impaired ? one.matchIndex > other.matchIndex : other.impaired;
}

function isReachable(state: RaftState, progress: Progress): boolean {
  const silent = state.now - progress.lastContact > state.timing.electionTimeoutMs;
  return progress.responded && progress.consecutiveErrors === 0 && !silent;
}

/**
 * Whether the followers can elect one of them and commit entries without this leader. Otherwise a
 * leader with a stalled disk stays, because it can still serve reads.
 */
export function followersCanTakeOver(state: RaftState): boolean {
  const { role: leader } = state;
  if (leader.type !== 'leader') return false;
  return hasQuorum(configurationOfState(state), (peer) => {
    const progress = leader.progress.get(peer);
    return progress !== undefined && !progress.impaired && isReplicating(state, progress);
  });
}

/**
 * Whether this leader cannot commit, although one of its followers reaches a quorum that might. That
 * quorum includes voters that the leader does not hear, and its heartbeats keep them from electing anyone.
 */
export function blocksOtherQuorum(state: RaftState, leader: Leader): boolean {
  // By then, the followers' probes would have reported a voter that is down.
  const since = state.now - 2 * stallTimeoutMs(state);
  const all = [...leader.progress.values()];
  const silent = all.filter(({ lastContact }) => lastContact < since).map(({ peer }) => peer);
  if (silent.length === 0) return false;
  const configuration = configurationOfState(state);
  const working = all.filter((progress) => !progress.impaired && isReplicating(state, progress));
  const works = (peer: PeerId): boolean =>
    peer === state.options.id ? !state.impaired : working.some((one) => one.peer === peer);
  if (hasQuorum(configuration, works)) return false;
  return working.some(
    ({ peer: follower, unreachableVoters }) =>
      isVoter(configuration, follower) &&
      hasQuorum(
        configuration,
        (peer) => works(peer) || (silent.includes(peer) && !unreachableVoters.includes(peer)),
      ),
  );
}

/**
 * Returns the voters that could take over from a leader that still votes and stores entries, starting
 * with the most up-to-date.
 */
export function healthySuccessors(state: RaftState): PeerId[] {
  const { role: leader } = state;
  if (leader.type !== 'leader' || state.commitIndex < leader.startIndex) return [];
  const configuration = configurationOfState(state);
  // Only the response to a heartbeat says whether a follower is impaired.
  const healthy = [...leader.progress.values()].filter(
    (progress) => progress.ackedRound > 0 && !progress.impaired && isReplicating(state, progress),
  );
  healthy.sort((first, second) => second.matchIndex - first.matchIndex);
  return healthy.map(({ peer }) => peer).filter((peer) => isVoter(configuration, peer));
}

function isReplicating(state: RaftState, progress: Progress): boolean {
  return progress.keepsUp && !isRegressed(progress) && isReachable(state, progress);
}
