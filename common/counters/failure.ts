import type { RaftErrorCode } from '../model/rejection.ts';
import {
  ADD_TOO_LARGE,
  HOLDS_HASH,
  HOLDS_TEXT,
  MEMORY_FULL,
  NOT_A_COUNTER,
  NOT_FOR_HASH,
  NOT_FOR_SEQUENCE,
  RANGE_EXHAUSTED,
  USED_BY_LOCKS,
} from './results.ts';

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
  'SEQUENCES_UNDECIDED',
  'NOT_FOR_SEQUENCE',
  'NOT_A_COUNTER',
  'USED_BY_LOCKS',
  'TOO_MANY_WAITERS',
  'HISTORY_LOST',
  'UNAUTHENTICATED',
  'INTERNAL',
] as const;

/** Describes why a request failed and whether it may have been executed. */
export type Failure = {
  readonly outcome: 'notProposed' | 'unknown';
  readonly code: FailureCode;
  readonly reason: RaftErrorCode | (typeof SERVICE_REASONS)[number];
  /** The cause and the remedy. */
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
export function exhausted(reason: 'EBUSY' | 'ENOSPC', message: string): Failure {
  return notProposed({ code: 'exhausted', reason, message });
}

export const TOO_MANY_OPERATIONS: Failure = exhausted(
  'EBUSY',
  'too many operations are in flight; try again later',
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

/** Ends the message of a member that is cut off from the leader. Clients recognize the text. */
export const CUT_OFF_REMEDY = '; connect to another member';

/** The cause and the remedy of the status MEMORY_FULL. */
const MEMORY_FULL_TEXT =
  "the new key, text or reservation does not fit in the group's memory budget or the keyspace's limit; " +
  'delete keys, give them a TTL, or raise the memory budget or the limit';

const notForSequence = (message: string): Failure =>
  notProposed({ code: 'invalid', reason: 'NOT_FOR_SEQUENCE', message });

const notACounter = (kind: 'text' | 'hash'): Failure =>
  notProposed({
    code: 'invalid',
    reason: 'NOT_A_COUNTER',
    message:
      `the key holds a ${kind}, which gRPC can only describe, list, expire and delete unconditionally; use ` +
      'another key, or the Redis protocol port',
  });

/** The failures of the statuses for which `isRejection` holds, and of those for a text or a hash. */
export const REJECTIONS: ReadonlyMap<number | undefined, Failure> = new Map([
  [HOLDS_TEXT, notACounter('text')],
  [NOT_A_COUNTER, notACounter('text')],
  [HOLDS_HASH, notACounter('hash')],
  [NOT_FOR_HASH, notACounter('hash')],
  [MEMORY_FULL, exhausted('ENOSPC', MEMORY_FULL_TEXT)],
  [
    RANGE_EXHAUSTED,
    notProposed({
      code: 'exhausted',
      reason: 'RANGE_EXHAUSTED',
      message:
        'the sequence has no numbers left until its next range is recorded in the backup ' +
        'destination; try again. If this lasts, the administrator must check the condition ' +
        'SequencesReady, or run `atomic admin take_ranges` without Kubernetes. A restored copy ' +
        'without a backup destination gets no ranges',
    }),
  ],
  [
    NOT_FOR_SEQUENCE,
    notForSequence(
      'the key is a sequence, which could repeat a number after this write; add a positive ' +
        'amount without a TTL or saturation, have it raised with `atomic admin set_sequence`, ' +
        "or use a key outside the rule's prefix for other data, such as a lock, a quota or an allowance",
    ),
  ],
  [
    ADD_TOO_LARGE,
    notForSequence(
      'the key is a sequence, and the amount is larger than half of its step; add less, or have ' +
        'the step raised',
    ),
  ],
  [
    USED_BY_LOCKS,
    notProposed({
      code: 'invalid',
      reason: 'USED_BY_LOCKS',
      message:
        'the key is a held lock, or the counter fence:atomic.lock, which can only be incremented; ' +
        'use another key for data, and to break a lock, list its holders and unlock their tokens',
    }),
  ],
]);
