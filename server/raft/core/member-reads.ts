import type { Ticket } from './event.ts';
import { MonotonicMs, type PeerId } from '../../../proto/model/ids.ts';
import type { ReadIndexResponse } from './message.ts';
import { envelope, type Outbox } from './outbox.ts';
import type { Refusal } from '../../../proto/model/rejection.ts';
import { heartbeatIntervalMs, type RaftState } from './state.ts';

/** Number of heartbeat intervals after which a read index request is resent. */
const PATIENCE = 2;

const UNANSWERED: Refusal = {
  code: 'ERAFTTIMEDOUT',
  outcome: 'notProposed',
  text: 'the leader did not respond in time, or this member lags behind it',
};

/**
 * Requests a read index from the leader (dissertation §6.4). The member serves the read from its
 * own state machine once it has committed and applied that index.
 */
export function askLeaderForRead(
  state: RaftState,
  out: Outbox,
  { ticket, leader }: { readonly ticket: Ticket; readonly leader: PeerId },
): void {
  const { now, memberReads } = state;
  const read = memberReads.byTicket.get(ticket);
  if (read === undefined) {
    memberReads.byTicket.set(ticket, { since: now, askedAt: now, index: undefined });
  } else {
    read.askedAt = now;
  }
  // Request ids restart with the process. The random epoch prevents a response to an earlier
  // process from matching a new request.
  memberReads.epoch ??= Math.floor(state.prng.next() * Number.MAX_SAFE_INTEGER);
  const { epoch } = memberReads;
  out.send({ ...envelope(state, leader), type: 'readIndexRequest', ticket, epoch });
}

export function handleReadIndexResponse(
  state: RaftState,
  out: Outbox,
  { ticket, epoch, index }: ReadIndexResponse,
): void {
  const { memberReads } = state;
  const read = epoch === memberReads.epoch ? memberReads.byTicket.get(ticket) : undefined;
  if (read === undefined) return;
  read.index ??= index;
  releaseMemberReads(state, out);
}

/** Releases the reads whose index is committed. Uncommitted entries could still be truncated. */
export function releaseMemberReads({ commitIndex, memberReads }: RaftState, out: Outbox): void {
  for (const [ticket, { index }] of memberReads.byTicket) {
    if (index === undefined || index > commitIndex) continue;
    memberReads.byTicket.delete(ticket);
    out.add({ type: 'readReady', ticket, index, byLease: false });
  }
}

/** Resends requests that may have been lost, and rejects reads after an election timeout. */
export function tickMemberReads(state: RaftState, out: Outbox): void {
  const { now, leader, memberReads, timing } = state;
  const lostSince = MonotonicMs(now - PATIENCE * heartbeatIntervalMs(state));
  for (const [ticket, { since, askedAt, index }] of memberReads.byTicket) {
    if (now - since >= timing.electionTimeoutMs) {
      memberReads.byTicket.delete(ticket);
      out.refuse(ticket, UNANSWERED);
    } else if (leader !== undefined && index === undefined && askedAt <= lostSince) {
      askLeaderForRead(state, out, { ticket, leader });
    }
  }
}
