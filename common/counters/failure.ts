import type { RaftErrorCode } from '../model/rejection.ts';

/** The kind of a failure. Each port translates it to the errors of its protocol. */
export type FailureCode =
  | 'invalid' // The request is wrong in any state of the group.
  | 'outOfRange' // A result would not fit in an int64.
  | 'notFound' // The server has no such group.
  | 'denied' // The server does not offer the call to this caller.
  | 'precondition' // The state of the group or of this member does not allow the request.
  | 'exhausted' // A limit of the server is reached.
  | 'unavailable' // Another member, or a later attempt, may succeed.
  | 'timeout' // The deadline passed before the request was proposed.
  | 'dataLoss' // The group lacks writes that the caller has seen.
  | 'unknown'; // A write may have been applied.

/** The reasons of the counter service, in addition to Raft's error codes. */
export const SERVICE_REASONS = [
  'SESSION_EXPIRED',
  'WINDOW_EXCEEDED',
  'REQUEST_ID_REUSED',
  'UPGRADE_PENDING',
  'RANGE_EXHAUSTED',
  'NOT_FOR_SEQUENCE',
  'NOT_A_COUNTER',
  'USED_BY_LOCKS',
  'HAS_RESERVATIONS',
  'ALREADY_COUNTED',
  'TOO_MANY_WAITERS',
  'HISTORY_LOST',
  'UNAUTHENTICATED',
  'INTERNAL',
] as const;

/** Tells apart failures with the same reason. */
export const FAILURE_CAUSES = [
  'callsFull', // EBUSY: a member has too many operations or bytes in flight.
  'cutOff', // EAGAIN: a member cannot forward calls to the leader.
  'memoryFull', // ENOSPC: the memory budget or the keyspace's limit is reached.
  'requestTableFull', // ENOSPC: the table of request IDs has no room.
] as const;

export type FailureCause = (typeof FAILURE_CAUSES)[number];

/** Describes why a request failed and whether it may have been executed. */
export type Failure = {
  readonly outcome: 'notProposed' | 'unknown';
  readonly code: FailureCode;
  readonly reason: RaftErrorCode | (typeof SERVICE_REASONS)[number];
  readonly cause?: FailureCause | undefined;
  /** The cause and the remedy, for people. */
  readonly message: string;
  /** Peer ID of the leader, if it is known and is not the member that reports the failure. */
  readonly leader?: string | undefined;
  /** Marks a timeout while no leader accepted the call. It is not sent to other processes. */
  readonly isOutage?: true;
};

/** Tells a failure from a result or a response, which has no `outcome`. */
export function isFailure(value: object): value is Failure {
  return 'outcome' in value;
}

/** Returns the failure of a request that was definitely not proposed. */
export function notProposed(failure: Omit<Failure, 'outcome'>): Failure {
  return { outcome: 'notProposed', ...failure };
}

/** Returns the failure of an invalid request, which retrying cannot fix. */
export function invalid(message: string): Failure {
  return notProposed({ code: 'invalid', reason: 'EINVAL', message });
}

/** Returns the failure of a request that exceeded a server limit; a later retry may succeed. */
export function exhausted(
  reason: 'EBUSY' | 'ENOSPC',
  message: string,
  cause?: FailureCause,
): Failure {
  return notProposed({ code: 'exhausted', reason, message, ...(cause && { cause }) });
}

export const TOO_MANY_OPERATIONS: Failure = exhausted(
  'EBUSY',
  'too many operations are in flight; try again later',
  'callsFull',
);

export const TOO_MANY_BYTES: Failure = exhausted(
  'EBUSY',
  'too many bytes are in flight; try again later',
  'callsFull',
);

export const DEADLINE_PASSED: Failure = notProposed({
  code: 'timeout',
  reason: 'ETIMEDOUT',
  message: 'the deadline has passed',
});

/** Explains a timeout for which `isSlowness` holds. */
export const SLOW_GROUP = 'the group responds too slowly, as with slow disks or too much load';

/** Whether a call has timed out while it waited for a leader's response, or behind calls that did. */
export function isSlowness({ reason, isOutage }: Failure): boolean {
  return reason === 'ETIMEDOUT' && isOutage !== true;
}

export const STOPPING: Failure = notProposed({
  code: 'unavailable',
  reason: 'ESHUTDOWN',
  message: 'the server is stopping',
});

/** Ends the message of a member that is cut off from the leader. Clients follow this advice, and remove it. */
export const CUT_OFF_REMEDY = '; connect to another member';
