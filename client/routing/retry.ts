import { status } from '@grpc/grpc-js';
import { HISTORY_LOST } from '../../proto/model/commit-position.ts';
import type { AtomicErrorCode, Outcome } from '../errors/atomic-error.ts';

/** Properties of a failed attempt that determine whether to retry. */
export type Failure = {
  readonly outcome: Outcome;
  /** The gRPC status code. For a batch, the code that a unary call would have received. */
  readonly status: number;
  readonly message: string;
  /** The name of the Raft error, SESSION_EXPIRED, or empty. */
  readonly reason: string;
  /** The leader according to the server. */
  readonly leader?: string | undefined;
  /** Whether the stream broke without a response. */
  readonly connectionLost?: boolean;
};

/** State of the operations whose attempt failed. */
export type Attempt = {
  /** `numberedWrite` is a write with a sequence number or a request ID, so it is safe to resend. */
  readonly operation: 'read' | 'write' | 'numberedWrite';
  /** Number of failed attempts, including this one. */
  readonly failures: number;
  /** Whether an attempt before this one may have taken effect. */
  readonly maybeDone: boolean;
  readonly hasRequestId?: boolean;
};

/** Action after a failed attempt. Retries always stop at the caller's deadline. */
export type Decision =
  | {
      readonly type: 'retry';
      /**
       * `namedLeader` follows the redirect in the failure. `anyLeader` restarts leader discovery.
       */
      readonly at: 'sameServer' | 'namedLeader' | 'anyLeader';
      readonly afterMs: number;
      /** Whether to register a new session and renumber the writes, because the old one expired. */
      readonly newSession: boolean;
    }
  | { readonly type: 'giveUp'; readonly code: AtomicErrorCode; readonly outcome: Outcome };

/** Statuses that a retry cannot fix, because the request is invalid or not permitted. */
const PERMANENT: ReadonlySet<number> = new Set([
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.PERMISSION_DENIED,
  status.OUT_OF_RANGE,
  status.UNIMPLEMENTED,
  status.UNAUTHENTICATED,
]);

const BUSY: number = status.RESOURCE_EXHAUSTED;

export const SESSION_EXPIRED = 'SESSION_EXPIRED';
const UPGRADE_PENDING = 'UPGRADE_PENDING';

/** An operation fails after this many failed attempts, even before its deadline. */
export const FAILURES_MAX = 1_000;

const BACKOFF_FIRST_MS = 2;
const BACKOFF_MAX_MS = 100;
/** Number of redirects followed without backoff. More in a row mean that the servers disagree. */
const PROMPT_REDIRECTS_MAX = 2;

/**
 * Decides where and when to retry a failed attempt, or which error to report. A write that may have
 * been applied is retried only if it has a sequence number.
 *
 * @param random - uniform in [0, 1); adds jitter to the backoff.
 */
export function decide(attempt: Attempt, failure: Failure, random: number): Decision {
  if (failure.reason === SESSION_EXPIRED) return afterExpiry(attempt, random);
  const outcome = attempt.maybeDone ? 'unknown' : outcomeOf(attempt, failure);
  if (failure.outcome === 'unknown' && attempt.operation === 'write') {
    const code = failure.connectionLost === true ? 'connectionLost' : 'lostLeadership';
    return { type: 'giveUp', code, outcome };
  }
  const code = rejectionOf(attempt, failure);
  if (code !== undefined) return { type: 'giveUp', code, outcome };
  if (attempt.failures >= FAILURES_MAX) return { type: 'giveUp', code: 'timeout', outcome };
  return retry(attempt, failure, random);
}

/** Returns the capped exponential backoff in milliseconds. Half of it is jitter. */
export function backoffMs(failures: number, random: number): number {
  const ceiling = Math.min(BACKOFF_MAX_MS, BACKOFF_FIRST_MS * 2 ** Math.min(failures, 20));
  return ceiling / 2 + (ceiling / 2) * random;
}

/** Returns the error code if a retry is unlikely to succeed before the deadline. */
function rejectionOf(attempt: Attempt, failure: Failure): AtomicErrorCode | undefined {
  if (failure.reason === UPGRADE_PENDING) return 'upgradePending';
  if (failure.reason === HISTORY_LOST) return 'historyLost';
  if (failure.reason === 'REQUEST_ID_REUSED') return 'requestIdReused';
  // The request table frees space only as IDs expire, and a backoff would delay all other calls.
  if (failure.reason === 'ENOSPC' && attempt.hasRequestId === true) return 'busy';
  return PERMANENT.has(failure.status) ? 'rejected' : undefined;
}

function retry(attempt: Attempt, failure: Failure, random: number): Decision {
  const pause = backoffMs(attempt.failures, random);
  if (failure.status === BUSY) {
    return { type: 'retry', at: 'sameServer', afterMs: pause, newSession: false };
  }
  if (failure.leader !== undefined && failure.leader !== '') {
    const afterMs = attempt.failures <= PROMPT_REDIRECTS_MAX ? 0 : pause;
    return { type: 'retry', at: 'namedLeader', afterMs, newSession: false };
  }
  // Leader discovery has its own backoff, so it starts immediately after a broken stream.
  const afterMs = failure.connectionLost === true ? 0 : pause;
  return { type: 'retry', at: 'anyLeader', afterMs, newSession: false };
}

function afterExpiry(attempt: Attempt, random: number): Decision {
  // An earlier attempt may have been executed before its session was evicted.
  if (attempt.maybeDone || attempt.operation !== 'numberedWrite') {
    const outcome = attempt.maybeDone ? 'unknown' : 'notProposed';
    return { type: 'giveUp', code: 'sessionExpired', outcome };
  }
  const afterMs = attempt.failures === 1 ? 0 : backoffMs(attempt.failures, random);
  return { type: 'retry', at: 'sameServer', afterMs, newSession: true };
}

function outcomeOf(attempt: Attempt, failure: Failure): Outcome {
  return attempt.operation === 'read' ? 'notProposed' : failure.outcome;
}
