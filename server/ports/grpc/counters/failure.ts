import { Metadata, status, type StatusObject } from '@grpc/grpc-js';
import { OutcomeDetail, OutcomeDetail_Outcome } from '../../../../proto/gen/atomic/v1/atomic.ts';
import { shortened } from '../../../../proto/model/shortened.ts';
import { RaftError, type RaftErrorCode } from '../../../raft/index.ts';

// Failures use gRPC's status codes in every layer, also in those that do not depend on gRPC.
export { status };

/** Name of the binary trailer that reports whether a failed call was proposed. */
export const OUTCOME_TRAILER = 'atomic-outcome-bin';

/** A message can quote a caller's input, and many gRPC clients accept only 8 KiB of trailers. */
const MESSAGE_LENGTH_MAX = 800;

/** Describes why a request failed and whether it may have been executed. */
export type Failure = {
  readonly outcome: 'notProposed' | 'unknown';
  readonly status: status;
  /** A Raft error code, or a reason of the counter service. */
  readonly reason:
    | RaftErrorCode
    | 'SESSION_EXPIRED'
    | 'WINDOW_EXCEEDED'
    | 'REQUEST_ID_REUSED'
    | 'UPGRADE_PENDING'
    | 'HISTORY_LOST'
    | 'INTERNAL';
  readonly message: string;
  /** Peer ID of the leader, if it is known and is not this node. */
  readonly leader?: string | undefined;
};

/** Returns the failure of a request that was definitely not proposed. */
export function notProposed(failure: Omit<Failure, 'outcome'>): Failure {
  return { outcome: 'notProposed', ...failure };
}

/** Returns the failure of an invalid request, which retrying cannot fix. */
export function invalid(message: string): Failure {
  return notProposed({ status: status.INVALID_ARGUMENT, reason: 'EINVAL', message });
}

export const INVALID_POSITION: Failure = invalid(
  'position: the text is not a commit position; send one from a response, unchanged',
);

/** Returns the failure of a request that exceeded a server limit; a later retry may succeed. */
export function exhausted(reason: 'EBUSY' | 'ENOSPC', message: string): Failure {
  return notProposed({ status: status.RESOURCE_EXHAUSTED, reason, message });
}

/**
 * Returns a failure that redirects the client to `leader`, or asks it to retry if no leader is
 * known.
 */
export function notLeader(leader: string | undefined): Failure {
  if (leader === undefined) {
    const message = 'no leader is known now; try again';
    return notProposed({ status: status.UNAVAILABLE, reason: 'EAGAIN', message });
  }
  const message = `not the leader; the leader is ${leader}`;
  return notProposed({ status: status.FAILED_PRECONDITION, reason: 'EPERM', message, leader });
}

export const SESSION_EXPIRED: Failure = notProposed({
  status: status.FAILED_PRECONDITION,
  reason: 'SESSION_EXPIRED',
  message:
    'the session is unknown or no longer holds the result for this sequence number: register a ' +
    'new session',
});

export const REQUEST_ID_REUSED: Failure = notProposed({
  status: status.INVALID_ARGUMENT,
  reason: 'REQUEST_ID_REUSED',
  message: 'request_id: already used with different arguments; use a new ID for each request',
});

export const REQUEST_TABLE_FULL: Failure = exhausted(
  'ENOSPC',
  'request_id: the request table is full; retry later, or raise request_capacity_mib or lower ' +
    'request_window_s at the servers',
);

/** Returns the failure of a request that needs format version 2 before it is active. */
export function upgradePending(oldMembers: readonly string[]): Failure {
  const remedy = upgradeRemedy(oldMembers);
  return notActivated(`every member has confirmed that it supports them: ${remedy}`);
}

/** Returns the failure of a request that needs format version 3 before all members support it. */
export function version3Pending(oldMembers: readonly string[]): Failure {
  return notProposed({
    status: status.FAILED_PRECONDITION,
    reason: 'UPGRADE_PENDING',
    message:
      'this command needs format version 3, which is enabled only after every member has ' +
      `confirmed that it supports it: ${upgradeRemedy(oldMembers)}`,
  });
}

function upgradeRemedy(oldMembers: readonly string[]): string {
  if (oldMembers.length === 0) return 'try again shortly';
  return `upgrade, start or remove ${oldMembers.join(', ')}`;
}

/** Returns the failure of a request that needs format version 2, which waits for `condition`. */
export function notActivated(condition: string): Failure {
  return notProposed({
    status: status.FAILED_PRECONDITION,
    reason: 'UPGRADE_PENDING',
    message: `add, delete, expiry, names, transactions and request IDs are enabled only after ${condition}`,
  });
}

export const WRITE_TIMED_OUT: Failure = {
  outcome: 'unknown',
  status: status.UNKNOWN,
  reason: 'ETIMEDOUT',
  message: 'the deadline passed after the write was proposed: it may still be applied',
};

export const DEADLINE_PASSED: Failure = notProposed({
  status: status.DEADLINE_EXCEEDED,
  reason: 'ETIMEDOUT',
  message: 'the deadline has passed',
});

export const STOPPING: Failure = notProposed({
  status: status.UNAVAILABLE,
  reason: 'ESHUTDOWN',
  message: 'the server is stopping',
});

/** The node reported an entry as applied, but the state machine did not fill in its results. */
export const RESULT_LOST: Failure = {
  outcome: 'unknown',
  status: status.UNKNOWN,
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
    return { outcome: 'unknown', status: status.UNKNOWN, reason: 'INTERNAL', message };
  }
  const { code: reason, message } = error;
  if (error.outcome === 'unknown') {
    return { outcome: 'unknown', status: status.UNKNOWN, reason, message, leader };
  }
  if (EXHAUSTED.has(reason)) {
    return notProposed({ status: status.RESOURCE_EXHAUSTED, reason, message });
  }
  if (reason === 'EREADONLY') {
    return notProposed({ status: status.FAILED_PRECONDITION, reason, message });
  }
  if (reason === 'EPERM' && leader !== undefined) {
    return notProposed({ status: status.FAILED_PRECONDITION, reason, message, leader });
  }
  return notProposed({ status: status.UNAVAILABLE, reason, message });
}

/** Converts the error of a failed read. Reads change nothing, so they are always safe to retry. */
export function failureOfRead(error: unknown, leader: string | undefined): Failure {
  const failure = failureOfWrite(error, leader);
  if (failure.outcome === 'notProposed') return failure;
  return { ...failure, outcome: 'notProposed', status: status.UNAVAILABLE };
}

/** Converts a failure to the message used in batch results and in the outcome trailer. */
export function detailOf(failure: Failure): OutcomeDetail {
  const { outcome, message, reason, leader } = failure;
  return {
    outcome:
      outcome === 'unknown'
        ? OutcomeDetail_Outcome.OUTCOME_UNKNOWN
        : OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED,
    status: failure.status,
    message: shortened(message, MESSAGE_LENGTH_MAX),
    reason,
    leader,
  };
}

/** Converts a failure to a gRPC error with the outcome trailer. */
export function grpcErrorOf(failure: Failure): StatusObject {
  const metadata = new Metadata();
  const detail = OutcomeDetail.encode(detailOf(failure)).finish();
  metadata.set(OUTCOME_TRAILER, Buffer.from(detail));
  // A negative delay stops a retry policy (gRFC A6). Space does not free up within its attempts.
  if (failure.reason === 'ENOSPC') metadata.set('grpc-retry-pushback-ms', '-1');
  return { code: failure.status, details: failure.message, metadata };
}
