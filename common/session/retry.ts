import type { Failure, FailureCode } from '../counters/failure.ts';
import type { Backoff } from '../scheduling/backoff.ts';

/** What determines whether a failed attempt may be repeated. */
export type FailedAttempt = {
  /** The request changes nothing, or the group recognizes a second copy of it. */
  readonly isRepeatable: boolean;
  /** The sender numbered the write within its own session. */
  readonly isNumbered: boolean;
  /** This attempt or an earlier one may have changed the state. */
  readonly mayBeApplied: boolean;
  readonly hasRequestId: boolean;
  /**
   * Also waits for a full disk, a read-only group and a server of another lineage. A client does;
   * a member reports these to its caller.
   */
  readonly isPatient: boolean;
};

/** `renumber` is a retry within a new session. Retries always end at the caller's deadline. */
export type Decision = 'retry' | 'renumber' | 'fail';

const TRANSIENT: ReadonlySet<FailureCode> = new Set(['unavailable', 'unknown']);

/** The pause before a failed attempt is repeated. */
export const RESEND_BACKOFF: Backoff = { firstMs: 2, lastMs: 100, jitter: 0.5 };

/** Decides what follows a failed attempt. */
export function decide(attempt: FailedAttempt, failure: Failure): Decision {
  // Otherwise the session is that of a member, which has given up on the write.
  const isOwnSession = attempt.isNumbered || failure.outcome === 'notProposed';
  if (failure.reason === 'SESSION_EXPIRED' && isOwnSession) {
    // The group would not recognize a write under other numbers, and could apply it again.
    return attempt.isNumbered && !attempt.mayBeApplied ? 'renumber' : 'fail';
  }
  if (failure.outcome === 'unknown' && !attempt.isRepeatable) return 'fail';
  return isTransient(attempt, failure) ? 'retry' : 'fail';
}

/** Whether a later attempt, possibly at another server, can succeed without the caller's help. */
function isTransient({ isPatient, hasRequestId }: FailedAttempt, failure: Failure): boolean {
  const { code, reason, cause } = failure;
  // The memory, the queues of locks and the request table free space slowly, and a backoff would delay other calls.
  if (reason === 'TOO_MANY_WAITERS' || cause === 'memoryFull') return false;
  if (code === 'exhausted') return reason !== 'ENOSPC' || (isPatient && !hasRequestId);
  // A member's service also reports a call that its caller has cancelled as timed out.
  if (code === 'timeout') return isPatient;
  if (code !== 'precondition') return TRANSIENT.has(code);
  if (!isPatient) return reason === 'EPERM';
  return reason !== 'UPGRADE_PENDING' && reason !== 'WINDOW_EXCEEDED';
}
