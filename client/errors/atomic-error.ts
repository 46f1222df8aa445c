/**
 * Cause of a failed call. Branch on `code` and `outcome`, not on the message.
 * - `invalidArgument`: An argument or option is invalid; nothing has changed.
 * - `unauthenticated`: The credentials are missing or wrong, or the user was removed.
 * - `permissionDenied`: The caller may not make this call, such as a write of a read-only user.
 * - `timeout`: The deadline passed, or the client has reached no leader for longer than the timeout.
 * - `tlsFailed`: No server was reached, because a certificate is not accepted or only one side uses TLS.
 * - `cancelled`: The caller's AbortSignal fired.
 * - `connectionLost`: The stream broke while the call was in progress.
 * - `lostLeadership`: The server proposed the write but does not know if it will commit.
 * - `overflow`: The result of an add would be outside int64.
 * - `memoryFull`: A new key or reservation does not fit in the keyspace's memory.
 * - `rangeExhausted`: A sequence has no numbers left until it gets its next range; retry later.
 * - `requestIdReused`: The request ID was used with other arguments within the request window.
 * - `alreadyCounted`: The event of `once` was counted with other keys. Acknowledge it, and do not retry.
 * - `upgradePending`: The call needs a version that not all members run yet, or a delayed data format.
 * - `busy`: The client's queue, or the group's storage for request IDs or waiters, is full.
 * - `sessionExpired`: The exactly-once session of this write no longer exists.
 * - `lineageMismatch`: All servers belong to an unexpected cluster or lineage.
 * - `historyLost`: The group lacks a commit that this client has seen.
 * - `reservationLost`: The reason of a reservation's signal, or `spend` without an open reservation.
 * - `lockNotGranted`: The wait for a lock ended without a grant.
 * - `lockLost`: A lock may have another holder. Also the reason of its signal.
 * - `rejected`: The server rejected the call permanently; a retry will not help.
 * - `closed`: The client was closed.
 */
export type AtomicErrorCode =
  | 'invalidArgument'
  | 'unauthenticated'
  | 'permissionDenied'
  | 'timeout'
  | 'tlsFailed'
  | 'cancelled'
  | 'connectionLost'
  | 'lostLeadership'
  | 'overflow'
  | 'memoryFull'
  | 'rangeExhausted'
  | 'requestIdReused'
  | 'alreadyCounted'
  | 'upgradePending'
  | 'busy'
  | 'sessionExpired'
  | 'lineageMismatch'
  | 'historyLost'
  | 'reservationLost'
  | 'lockNotGranted'
  | 'lockLost'
  | 'rejected'
  | 'closed';

/**
 * Whether a failed call had an effect.
 * - `notProposed`: it had none and is safe to retry. Failed reads always have this outcome.
 * - `unknown`: the write may have been applied or may be applied later. Retry only if idempotent.
 */
export type Outcome = 'notProposed' | 'unknown';

/** A failed call of `AtomicClient`. */
export class AtomicError extends Error {
  override readonly name = 'AtomicError';
  readonly code: AtomicErrorCode;
  readonly outcome: Outcome;
  /** Name of the underlying Raft error, as in braft (EPERM, EBUSY, ...), if the server sent one. */
  readonly reason: string | undefined;

  constructor(
    code: AtomicErrorCode,
    message: string,
    details: { outcome?: Outcome; reason?: string | undefined; cause?: unknown } = {},
  ) {
    super(message, details.cause === undefined ? {} : { cause: details.cause });
    this.code = code;
    this.outcome = details.outcome ?? 'notProposed';
    this.reason = details.reason;
  }
}

/** The error of a call that was not sent, because the client has long reached no leader. */
export class OutageError extends AtomicError {
  /** When the outage began, in `performance.now()` milliseconds. */
  readonly since: number;

  constructor(code: 'timeout' | 'tlsFailed', message: string, since: number) {
    super(code, message);
    this.since = since;
  }
}
