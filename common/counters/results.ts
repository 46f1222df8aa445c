import { FIELD_BYTES } from './rows.ts';
import { readInt64, readSigned } from './words.ts';

// The status of an operation, as sent in `BatchResult.statuses` and stored for retries. Only those
// for which `isApplied` holds change anything. Each has a row in status-table.ts.

export const DONE = 1;
/** A bound, a comparison or `ifAbsent` failed. */
export const NOT_APPLIED = 2;
/** The sum does not fit in an int64. */
export const OVERFLOW = 3;
/** The key is new and does not fit in its keyspace's memory. */
export const MEMORY_FULL = 4;
/** Another operation of the transaction failed. */
export const CANCELLED = 5;
/** The arguments do not match the reservation that has their ID. */
export const MISMATCH = 11;
/** The key is a sequence, whose range has too few numbers left. */
export const RANGE_EXHAUSTED = 14;
/** The key is a sequence, which does not accept this write. */
export const NOT_FOR_SEQUENCE = 15;
/** The key is a sequence, and the add is larger than half of its step. */
export const ADD_TOO_LARGE = 16;
/** A get has found a text. That undoes the writes linked to it, so a procedure can repeat them. */
export const HOLDS_TEXT = 17;
/** Another operation has found a text, and needs a counter. */
export const NOT_A_COUNTER = 18;
/** The key is a held lock or the counter of fencing numbers, which does not accept this write. */
export const USED_BY_LOCKS = 19;
/** A call has waited for a lock as long as one call may, and keeps its rank. The log never has it. */
export const STILL_WAITING = 20;
/** As HOLDS_TEXT, for a hash. */
export const HOLDS_HASH = 21;
/** Another operation has found a hash, and needs a counter or a text. */
export const NOT_FOR_HASH = 22;
/** A get has found a rate. The result has the stored value, which only the Redis protocol port shows. */
export const HOLDS_RATE = 23;
/** As HOLDS_RATE, for a held lock. */
export const HOLDS_LOCK = 24;
/** The key is a rate, which does not accept this write. */
export const NOT_FOR_RATE = 25;
/** The write would separate a counter from the amounts that reservations hold in it. */
export const HAS_RESERVATIONS = 26;
/** The reservation is live, but cannot record usage: it is a lock, or was made before `recordedUsage`. */
export const NOT_RECORDED = 27;
/** The event's ID has been counted with other keys. */
export const ALREADY_COUNTED = 29;
/** As DONE, for an add with `keepsDirection` that has found its value beyond a bound. */
export const DONE_BEYOND_BOUND = 30;

export function isApplied(status: number | undefined): boolean {
  return status === DONE || status === DONE_BEYOND_BOUND;
}

/** Whether a get has found a value that only `ResultColumns.texts` can contain. */
export function holdsBytes(status: number): boolean {
  return status === HOLDS_TEXT || status === HOLDS_HASH;
}

// These statuses apply to all operations of a batch. The service reports them as a failure of the
// batch, so clients do not receive them.

/** The session is unknown, or no longer holds the result for this sequence number. */
export const SESSION_UNKNOWN = 6;
/** The request ID was used with other operations within the request window. */
export const REQUEST_ID_REUSED = 7;
/** The request ID is new and does not fit in the request table. */
export const REQUEST_TABLE_FULL = 8;
/** The session holds results of another batch for some of these sequence numbers. */
export const SEQUENCE_REUSED = 9;
/** The batch ends beyond the window of its session (common/session/window.ts). */
export const WINDOW_EXCEEDED = 10;
/** A key may hold amounts of expired reservations that have not been returned yet. */
export const RELEASE_PENDING = 12;
/** The keyspace is new, and the group already has the most keyspaces. */
export const KEYSPACES_FULL = 13;

/** Values of the `ttls` column that are not a remaining time. They are those of Redis's PTTL. */
export const NO_TTL = -1;
export const KEY_ABSENT = -2;

/**
 * The results of consecutive operations. `values` and `ttls` are int64 columns that describe the key
 * after a get, add, expire or hold, and before most other operations; see their definitions.
 */
export type ResultColumns = {
  readonly statuses: Uint8Array;
  readonly values: Uint8Array;
  readonly ttls: Uint8Array;
  /**
   * The byte string of each result with `holdsBytes`. Only the leader's draft and a read with
   * `withTexts` return texts, so no session stores one.
   */
  readonly texts?: readonly string[] | undefined;
};

/** One row of `ResultColumns`. */
export type Result = {
  readonly status: number;
  readonly value: bigint;
  readonly exists: boolean;
  /** The remaining TTL, if the key has one. */
  readonly ttlMs: number | undefined;
};

/** Returns the result of the operation at `index`. */
export function resultAt({ statuses, values, ttls }: ResultColumns, index: number): Result {
  const ttl = readSigned(ttls, index * FIELD_BYTES);
  return {
    status: statuses[index] ?? 0,
    value: readInt64(values, index * FIELD_BYTES),
    exists: ttl !== KEY_ABSENT,
    ttlMs: ttl < 0 ? undefined : ttl,
  };
}

const NO_BYTES = new Uint8Array(0);
/** The results of no operation. */
export const NO_COLUMNS: ResultColumns = { statuses: NO_BYTES, values: NO_BYTES, ttls: NO_BYTES };
