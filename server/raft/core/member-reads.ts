import type { RequestId } from './event.ts';
import { MonotonicMs, type PeerId } from '../../../common/model/ids.ts';
import type { ReadIndexResponse } from './message.ts';
import { envelope, type Outbox } from './outbox.ts';
import type { Rejection } from '../../../common/model/rejection.ts';
import { heartbeatIntervalMs, type RaftState } from './state.ts';

/** Number of heartbeat intervals after which a read index request is resent. */
const RETRY_HEARTBEATS = 2;

const TIMED_OUT: Rejection = {
  code: 'ERAFTTIMEDOUT',
  outcome: 'notProposed',
  text: 'the leader did not respond in time, or this member lags behind it',
};

/**
 * Requests a read index from the leader (dissertation §6.4). The member serves the read from its
 * own state machine once it has committed and applied that index.
 */
export function requestReadIndex(
  state: RaftState,
  out: Outbox,
  { requestId, leader }: { readonly requestId: RequestId; readonly leader: PeerId },
): void {
  const { now, memberReads } = state;
  const read = memberReads.byRequestId.get(requestId);
  if (read === undefined) {
    memberReads.byRequestId.set(requestId, { since: now, requestedAt: now, index: undefined });
  } else {
    read.requestedAt = now;
  }
  // Request ids restart with the process. The random epoch prevents a response to an earlier
  // process from matching a new request.
  memberReads.epoch ??= Math.floor(state.prng.next() * Number.MAX_SAFE_INTEGER);
  const { epoch } = memberReads;
  out.send({ ...envelope(state, leader), type: 'readIndexRequest', requestId, epoch });
}

export function handleReadIndexResponse(
  state: RaftState,
  out: Outbox,
  { requestId, epoch, index }: ReadIndexResponse,
): void {
  const { memberReads } = state;
  const read = epoch === memberReads.epoch ? memberReads.byRequestId.get(requestId) : undefined;
  if (read === undefined) return;
  read.index ??= index;
  releaseMemberReads(state, out);
}

/** Releases the reads whose index is committed. Uncommitted entries could still be truncated. */
export function releaseMemberReads({ commitIndex, memberReads }: RaftState, out: Outbox): void {
  for (const [requestId, { index }] of memberReads.byRequestId) {
    if (index === undefined || index > commitIndex) continue;
    memberReads.byRequestId.delete(requestId);
    out.add({ type: 'readReady', requestId, index, byLease: false });
  }
}

/** Resends requests that may have been lost, and rejects reads after an election timeout. */
export function tickMemberReads(state: RaftState, out: Outbox): void {
  const { now, leader, memberReads, timing } = state;
  const lostSince = MonotonicMs(now - RETRY_HEARTBEATS * heartbeatIntervalMs(state));
  for (const [requestId, { since, requestedAt, index }] of memberReads.byRequestId) {
    if (now - since >= timing.electionTimeoutMs) {
      memberReads.byRequestId.delete(requestId);
      out.reject(requestId, TIMED_OUT);
    } else if (leader !== undefined && index === undefined && requestedAt <= lostSince) {
      requestReadIndex(state, out, { requestId, leader });
    }
  }
}
