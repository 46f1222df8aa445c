// One row for each status of results.ts. A new status does not compile until it has its row.
import { exhausted, notProposed, type Failure } from './failure.ts';
import { supports, type Feature } from './format.ts';
import * as results from './results.ts';

type Status = Exclude<
  Extract<(typeof results)[keyof typeof results], number>,
  typeof results.NO_TTL | typeof results.KEY_ABSENT
>;

type StatusRow = {
  /** The label `status` of the metrics. */
  readonly label: string;
  /** The error of gRPC and the client, unless the status is a result or its error depends on the operation. */
  readonly failure?: Failure;
  /** A limit or a rule has rejected the operation. That also undoes the operations linked to it. */
  readonly isRejection?: true;
  /** The feature that has added the status, and the nearest error that an older client knows. */
  readonly added?: { readonly by: Feature; readonly nearest: Status };
};

const invalid = (reason: Failure['reason'], message: string): Failure =>
  notProposed({ code: 'invalid', reason, message });

const notForGrpc = (kind: 'text' | 'hash'): Failure =>
  invalid(
    'NOT_A_COUNTER',
    `the key holds a ${kind}, which gRPC can only describe, list, expire and delete unconditionally; use ` +
      'another key, or the Redis protocol port',
  );

const notReadable = (kind: string): Failure =>
  invalid(
    'NOT_A_COUNTER',
    `the key is a ${kind}, which has no value to get; read it with describe`,
  );

const STATUSES: Readonly<Record<Status, StatusRow>> = {
  [results.DONE]: { label: 'done' },
  [results.DONE_BEYOND_BOUND]: {
    label: 'done_beyond_bound',
    added: { by: 'directedSaturation', nearest: results.DONE },
  },
  [results.NOT_APPLIED]: { label: 'not_applied' },
  [results.OVERFLOW]: { label: 'overflow' },
  [results.CANCELLED]: { label: 'cancelled' },
  [results.MISMATCH]: { label: 'mismatch' },
  [results.NOT_RECORDED]: { label: 'not_recorded' },
  [results.STILL_WAITING]: { label: 'still_waiting' },
  [results.HOLDS_TEXT]: { label: 'holds_text', failure: notForGrpc('text') },
  [results.NOT_A_COUNTER]: { label: 'not_a_counter', failure: notForGrpc('text') },
  [results.HOLDS_HASH]: { label: 'holds_hash', failure: notForGrpc('hash') },
  [results.NOT_FOR_HASH]: { label: 'not_for_hash', failure: notForGrpc('hash') },
  [results.HOLDS_RATE]: {
    label: 'holds_rate',
    failure: notReadable('rate'),
    added: { by: 'strictKinds', nearest: results.NOT_A_COUNTER },
  },
  [results.HOLDS_LOCK]: {
    label: 'holds_lock',
    failure: notReadable('held lock'),
    added: { by: 'strictKinds', nearest: results.USED_BY_LOCKS },
  },
  [results.MEMORY_FULL]: {
    label: 'memory_full',
    isRejection: true,
    failure: exhausted(
      'ENOSPC',
      "the new key, text or reservation does not fit in the group's memory budget or the keyspace's limit; " +
        'delete keys, give them a TTL, or raise the memory budget or the limit',
      'memoryFull',
    ),
  },
  [results.RANGE_EXHAUSTED]: {
    label: 'range_exhausted',
    isRejection: true,
    failure: notProposed({
      code: 'exhausted',
      reason: 'RANGE_EXHAUSTED',
      message:
        'the sequence has no numbers left until its next range is recorded in the backup ' +
        'destination; try again. If this lasts, the administrator must check the condition ' +
        'SequencesReady, or run `atomic admin take_ranges` without Kubernetes. A restored copy ' +
        'without a backup destination gets no ranges',
    }),
  },
  [results.NOT_FOR_SEQUENCE]: {
    label: 'not_for_sequence',
    isRejection: true,
    failure: invalid(
      'NOT_FOR_SEQUENCE',
      'the key is a sequence, which could repeat a number after this write; add a positive ' +
        'amount without a TTL or saturation, have it raised with `atomic admin set_sequence`, ' +
        "or use a key outside the rule's prefix for other data, such as a lock, a quota or an allowance. " +
        'If the rule has taken over such a key, have it removed with `atomic admin delete_sequence`',
    ),
  },
  [results.ADD_TOO_LARGE]: {
    label: 'add_too_large',
    isRejection: true,
    failure: invalid(
      'NOT_FOR_SEQUENCE',
      'the key is a sequence, and the amount is larger than half of its step; add less, or have ' +
        'the step raised',
    ),
  },
  [results.USED_BY_LOCKS]: {
    label: 'used_by_locks',
    isRejection: true,
    failure: invalid(
      'USED_BY_LOCKS',
      'the key is a held lock, or the counter of fencing numbers, fence:atomic.lock; use another key ' +
        'for data. To break a lock, list its holders and unlock their tokens. To raise the counter, add to it',
    ),
  },
  [results.NOT_FOR_RATE]: {
    label: 'not_for_rate',
    isRejection: true,
    failure: invalid(
      'NOT_A_COUNTER',
      'the key is a rate, which can only be throttled, described, renamed and deleted; delete it ' +
        'to refill its tokens, or before you use the name for other data',
    ),
    added: { by: 'strictKinds', nearest: results.NOT_A_COUNTER },
  },
  [results.HAS_RESERVATIONS]: {
    label: 'has_reservations',
    isRejection: true,
    failure: invalid(
      'HAS_RESERVATIONS',
      'the counter has open reservations, whose settlements would be lost if it were overwritten, ' +
        'renamed or taken; add the difference instead. To correct it, add the right value minus the ' +
        'spent amount that `atomic describe` shows (with --database, unless that is 0)',
    ),
    added: { by: 'strictKinds', nearest: results.USED_BY_LOCKS },
  },
  [results.ALREADY_COUNTED]: {
    label: 'already_counted',
    isRejection: true,
    failure: invalid(
      'ALREADY_COUNTED',
      'the event was already counted, with other keys, so this call has changed nothing; do not ' +
        'repeat it. If this is another event, give it an ID of its own',
    ),
    added: { by: 'events', nearest: results.NOT_APPLIED },
  },
  [results.SESSION_UNKNOWN]: { label: 'session_expired' },
  [results.REQUEST_ID_REUSED]: { label: 'request_id_reused' },
  [results.REQUEST_TABLE_FULL]: { label: 'request_table_full' },
  [results.SEQUENCE_REUSED]: { label: 'sequence_reused' },
  [results.WINDOW_EXCEEDED]: { label: 'window_exceeded' },
  [results.RELEASE_PENDING]: { label: 'release_pending' },
  [results.KEYSPACES_FULL]: { label: 'keyspaces_full' },
};

const ROWS = new Map(Object.entries(STATUSES).map(([status, row]) => [Number(status), row]));

/** The metrics' label of each status. */
export const STATUS_LABELS: ReadonlyMap<number, string> = new Map(
  [...ROWS].map(([status, { label }]) => [status, label]),
);

/** The failures of the statuses for which `isRejection` holds, and of those for a key that is no counter. */
export const REJECTIONS: ReadonlyMap<number | undefined, Failure> = new Map(
  [...ROWS].flatMap(([status, { failure }]) => (failure === undefined ? [] : [[status, failure]])),
);

/** Whether a limit or a rule has rejected an operation. That also undoes the operations linked to it. */
export function isRejection(status: number): boolean {
  return status !== results.DONE && ROWS.get(status)?.isRejection === true;
}

/** Returns the nearest error that a caller of an older format knows. It would take any other status for a result. */
export function statusInFormat(status: number, format: number): number {
  const added = ROWS.get(status)?.added;
  return added === undefined || supports(format, added.by) ? status : added.nearest;
}
