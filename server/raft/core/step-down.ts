import type { Role } from './effect.ts';
import type { MonotonicMs, PeerId, Term } from '../../../common/model/ids.ts';
import type { Outbox } from './outbox.ts';
import type { Rejection, RaftErrorCode } from '../../../common/model/rejection.ts';
import { resetElectionDeadline, type Leader, type RaftState, type RoleState } from './state.ts';

/** Creates the reason for a role change or for rejecting a request that was not proposed. */
export function reasonOf(code: RaftErrorCode, text: string): Rejection {
  return { code, text, outcome: 'notProposed' };
}

/** Returns the role as effects and status report it; a leader in a transfer is `transferring`. */
export function roleName(role: RoleState): Role {
  if (role.type === 'leader' && role.transfer !== undefined) return 'transferring';
  return role.type;
}

/**
 * Becomes a follower in `term`, with `leader` undefined if it is unknown (§5.1; braft step_down). A
 * leader rejects its pending reads and leaves its membership change to the next leader.
 */
export function becomeFollower(
  state: RaftState,
  out: Outbox,
  change: {
    readonly term: Term;
    readonly leader: PeerId | undefined;
    readonly reason: Rejection;
  },
): void {
  const { term, leader, reason } = change;
  if (term > state.hardState.term) {
    state.hardState = { term, votedFor: undefined, votedIncarnation: undefined };
    out.hardStateChanged();
    // Read indexes of the old term are unsafe, even if the same node is elected again.
    rejectMemberReads(state, out);
  }
  const { role } = state;
  if (role.type === 'leader') failLeaderRequests(role, out);
  if (role.type === 'leader') state.lastLeaderContact = NEVER;
  setRole(state, out, { role: { type: 'follower' }, leader, reason });
  if (role.type !== 'follower') resetElectionDeadline(state);
}

/** Sets the role and the known leader, and emits `roleChanged` if either differs. */
export function setRole(
  state: RaftState,
  out: Outbox,
  change: {
    readonly role: RoleState;
    readonly leader: PeerId | undefined;
    readonly reason: Rejection;
  },
): void {
  const before = { role: roleName(state.role), leader: state.leader };
  if (change.leader !== state.leader) rejectMemberReads(state, out);
  state.role = change.role;
  state.leader = change.leader;
  reportRole(state, out, before, change.reason);
}

/** Starts or ends a transfer, which is reported as a role change (braft TRANSFERRING). */
export function setTransfer(
  state: RaftState,
  out: Outbox,
  change: {
    readonly leader: Leader;
    readonly transfer: Leader['transfer'];
    readonly reason: Rejection;
  },
): void {
  const before = { role: roleName(change.leader), leader: state.leader };
  change.leader.transfer = change.transfer;
  reportRole(state, out, before, change.reason);
}

function reportRole(
  state: RaftState,
  out: Outbox,
  before: { readonly role: Role; readonly leader: PeerId | undefined },
  reason: Rejection,
): void {
  const role = roleName(state.role);
  if (role === before.role && state.leader === before.leader) return;
  out.add({
    type: 'roleChanged',
    role,
    previousRole: before.role,
    term: state.hardState.term,
    leader: state.leader,
    previousLeader: before.leader,
    reason,
    ...(state.role.type === 'leader' && { startIndex: state.role.startIndex }),
  });
}

/** Rejects the pending member reads, because the leader or the term has changed. */
function rejectMemberReads({ memberReads }: RaftState, out: Outbox): void {
  for (const requestId of memberReads.byRequestId.keys()) {
    out.reject(requestId, reasonOf('EPERM', 'the leader changed'));
  }
  memberReads.byRequestId.clear();
}

function failLeaderRequests(leader: Leader, out: Outbox): void {
  const steppedDown = reasonOf('EPERM', 'leader stepped down');
  const readers = [...leader.waitingReads, ...leader.rounds.flatMap((round) => round.readers)];
  for (const reader of readers) if (typeof reader === 'number') out.reject(reader, steppedDown);
  const { change } = leader;
  if (change === undefined) return;
  // During catch-up nothing has been written. After that, the next leader may finish the change.
  const outcome = change.stage === 'catchingUp' ? 'notProposed' : 'unknown';
  for (const requestId of change.requestIds) out.reject(requestId, { ...steppedDown, outcome });
}

const NEVER = Number.NEGATIVE_INFINITY as MonotonicMs;
