// The failures that the counter service reports.
import { exhausted, invalid, notProposed, type Failure } from '../../../common/counters/failure.ts';
import * as status from '../../../common/counters/results.ts';
import { KEYSPACES_MAX } from '../../../common/model/keyspace.ts';
import { CLIENT_WINDOW } from '../../../common/session/window.ts';
import { RaftError, type RaftErrorCode } from '../../raft/index.ts';
import type { RegistrationResult } from '../state/atomic-state.ts';
import { shortPeerIds } from '../../../common/model/peer-id.ts';

/**
 * Returns a failure that redirects the client to `leader`, or asks it to retry if no leader is
 * known.
 */
export function notLeader(leader: string | undefined): Failure {
  if (leader === undefined) {
    const message = 'no leader is known now; try again';
    return notProposed({ code: 'unavailable', reason: 'EAGAIN', message });
  }
  const message = `not the leader; the leader is ${shortPeerIds(leader)}`;
  return notProposed({ code: 'precondition', reason: 'EPERM', message, leader });
}

export const CONTINUITY_UNKNOWN: Failure = notProposed({
  code: 'unavailable',
  reason: 'EAGAIN',
  message: 'the new leader is confirming that the sequences have lost no numbers; try again',
});

export const SESSION_EXPIRED: Failure = notProposed({
  code: 'precondition',
  reason: 'SESSION_EXPIRED',
  message:
    'the session is unknown or no longer holds the result for this sequence number: register a ' +
    'new session',
});

const SESSION_ID_TAKEN: Failure = notProposed({
  code: 'unavailable',
  reason: 'EAGAIN',
  message: 'the random ID for the new session is already in use; try again',
});

const KEYSPACES_FULL: Failure = exhausted(
  'ENOSPC',
  `the keyspace is new, and the group already has ${KEYSPACES_MAX} keyspaces; an administrator can ` +
    'delete an unused one with `atomic admin delete_keyspace`',
);

export const REGISTRATION_FAILURES: ReadonlyMap<RegistrationResult | undefined, Failure> = new Map([
  ['idTaken', SESSION_ID_TAKEN],
  ['keyspacesFull', KEYSPACES_FULL],
]);

const SEQUENCE_REUSED: Failure = invalid(
  'write_id: the session has used these sequence numbers for other arguments; resend a batch ' +
    'whole and unchanged, and give a new batch new numbers',
);

const WINDOW_EXCEEDED: Failure = notProposed({
  code: 'invalid',
  reason: 'WINDOW_EXCEEDED',
  message:
    `write_id: the batch ends beyond the session's window (${CLIENT_WINDOW} operations for a ` +
    'client); advance lowest_pending past the results that you have received',
});

const REQUEST_ID_REUSED: Failure = notProposed({
  code: 'invalid',
  reason: 'REQUEST_ID_REUSED',
  message:
    'request_id: already used with different arguments, or for a sequence before a recovery or a ' +
    'restore; use a new ID for each request',
});

const REQUEST_TABLE_FULL: Failure = exhausted(
  'ENOSPC',
  'request_id: the request table is full; retry later, or lower request_window_s at the ' +
    "servers, or raise the keyspace's memory limit (request_capacity_mib if it has none)",
  'requestTableFull',
);

export const RELEASE_PENDING: Failure = notProposed({
  code: 'unavailable',
  reason: 'EAGAIN',
  message: 'the keyspace is still returning the amounts of many expired reservations; try again',
});

/** The failures for the statuses that apply to a whole batch. */
export const BATCH_FAILURES: ReadonlyMap<number | undefined, Failure> = new Map([
  [status.SESSION_UNKNOWN, SESSION_EXPIRED],
  [status.SEQUENCE_REUSED, SEQUENCE_REUSED],
  [status.WINDOW_EXCEEDED, WINDOW_EXCEEDED],
  [status.REQUEST_ID_REUSED, REQUEST_ID_REUSED],
  [status.RELEASE_PENDING, RELEASE_PENDING],
  [status.REQUEST_TABLE_FULL, REQUEST_TABLE_FULL],
  [status.KEYSPACES_FULL, KEYSPACES_FULL],
]);

export const WRITE_TIMED_OUT: Failure = {
  outcome: 'unknown',
  code: 'unknown',
  reason: 'ETIMEDOUT',
  message: 'the deadline passed after the write was proposed: it may still be applied',
};

/** The node reported an entry as applied, but the state machine did not fill in its results. */
export const RESULT_LOST: Failure = {
  outcome: 'unknown',
  code: 'unknown',
  reason: 'EIO',
  message: 'the write was committed but its result is lost',
};

const EXHAUSTED: ReadonlySet<RaftErrorCode> = new Set(['EBUSY', 'ENOSPC', 'ETRANSFERLEADERSHIP']);

/**
 * Converts the error of a failed proposal. Any error other than a RaftError has an unknown outcome.
 */
export function failureOfWrite(error: unknown, leader: string | undefined): Failure {
  if (!(error instanceof RaftError)) {
    const message = 'internal error';
    return { outcome: 'unknown', code: 'unknown', reason: 'INTERNAL', message };
  }
  const reason = error.code;
  const message = shortPeerIds(error.message);
  if (error.outcome === 'unknown') {
    return { outcome: 'unknown', code: 'unknown', reason, message, leader };
  }
  if (EXHAUSTED.has(reason)) {
    return notProposed({ code: 'exhausted', reason, message });
  }
  if (reason === 'EREADONLY') {
    return notProposed({ code: 'precondition', reason, message });
  }
  if (reason === 'EPERM' && leader !== undefined) {
    return notProposed({ code: 'precondition', reason, message, leader });
  }
  return notProposed({ code: 'unavailable', reason, message });
}

/** Converts the error of a failed read. Reads change nothing, so they are always safe to retry. */
export function failureOfRead(error: unknown, leader: string | undefined): Failure {
  const failure = failureOfWrite(error, leader);
  if (failure.outcome === 'notProposed') return failure;
  return { ...failure, outcome: 'notProposed', code: 'unavailable' };
}
