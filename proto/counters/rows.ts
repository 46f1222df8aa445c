// The binary encoding of operations, shared by `OperationBatch.operations` and the log, so that the
// leader copies a batch into an entry and members apply it without allocating per operation.
//
// A row is: kind (1 byte), flags (2), key, and one 8-byte field for each of the flags VALUE,
// EXPECTED, MIN, MAX and TTL that is set, in that order. The key is an ID (8) or, with the flag
// NAME, a length (2) and UTF-8 bytes. All numbers are little-endian.
//
// A member stops at an entry with a kind or a flag that it does not know. The numbers must never
// change, and a new one requires a new format version. Kinds 1 to 3 are braft's.
//
// The kind COUNT, the modifiers, and a TTL of 0, which removes the key as soon as the operation has
// succeeded, are member-only: the Redis protocol port uses them, and gRPC clients may not.
import type { Operation } from './operation.ts';

export const GET = 1;
export const EXCHANGE = 2;
export const COMPARE_EXCHANGE = 3;
export const ADD = 4;
export const DELETE = 5;
export const EXPIRE = 6;
/** Reads the number of keys, including expired ones that have not been swept. Ignores its key. */
export const COUNT = 7;

export type OperationKind =
  | typeof GET
  | typeof EXCHANGE
  | typeof COMPARE_EXCHANGE
  | typeof ADD
  | typeof DELETE
  | typeof EXPIRE
  | typeof COUNT;

export const NAME = 1;
/** The delta of an add, the value to store, or the margin of an expire in milliseconds. */
export const VALUE = 2;
export const EXPECTED = 4;
export const MIN = 8;
export const MAX = 16;
export const TTL = 32;
export const IF_ABSENT = 64;

// The modifiers. If one of the conditions does not hold, the status is NOT_APPLIED.

export const IF_EXISTS = 1 << 7;
export const IF_TTL = 1 << 8;
export const IF_NO_TTL = 1 << 9;
/** The new expiry is later than the current one by more than the margin. No TTL counts as latest. */
export const IF_LATER = 1 << 10;
/** As IF_LATER. A TTL of 0 is always earlier. */
export const IF_EARLIER = 1 << 11;
/** The row's TTL replaces the key's. If the row has none, the key no longer expires. */
export const REPLACE_TTL = 1 << 12;
/** Limits the sum to the bounds and to int64. The status is OVERFLOW if the change exceeds int64. */
export const SATURATE = 1 << 13;
/** If one of a run of linked rows, or the row after them, exceeds the memory budget, none applies. */
export const LINKED = 1 << 14;
/** The TTL field is a Unix time. The leader converts it, so no row in the log has this flag. */
export const ABSOLUTE = 1 << 15;
export const MODIFIERS = (ABSOLUTE << 1) - IF_EXISTS;

export const ROW_HEADER_BYTES = 3;
export const NAME_LENGTH_BYTES = 2;
export const FIELD_BYTES = 8;

/** The flags that a kind must have, may have, and may also have if a member sent it. */
type KindFlags = {
  readonly required: number;
  readonly optional: number;
  readonly memberOnly: number;
};

export const KIND_FLAGS: Readonly<Record<OperationKind, KindFlags>> = {
  [GET]: { required: 0, optional: NAME, memberOnly: LINKED },
  [EXCHANGE]: {
    required: VALUE,
    optional: NAME | TTL | IF_ABSENT,
    memberOnly: IF_EXISTS | REPLACE_TTL | LINKED | ABSOLUTE,
  },
  [COMPARE_EXCHANGE]: {
    required: VALUE | EXPECTED,
    optional: NAME,
    memberOnly: TTL | IF_EXISTS | REPLACE_TTL | LINKED | ABSOLUTE,
  },
  [ADD]: {
    required: VALUE,
    optional: NAME | MIN | MAX | TTL,
    memberOnly: REPLACE_TTL | SATURATE | LINKED | ABSOLUTE,
  },
  [DELETE]: { required: 0, optional: NAME | EXPECTED, memberOnly: LINKED },
  [EXPIRE]: {
    required: 0,
    optional: NAME | TTL,
    memberOnly: VALUE | IF_TTL | IF_NO_TTL | IF_LATER | IF_EARLIER | LINKED | ABSOLUTE,
  },
  [COUNT]: { required: 0, optional: 0, memberOnly: LINKED },
};

/** Where rows come from. Rows in the log count as a member's. */
export type RowSource = 'client' | 'member';

/** Operations encoded as rows. */
export type Rows = { readonly bytes: Uint8Array; readonly count: number };

/** The content of one row: an `Operation` with the member-only additions. */
export type RowOperation = (Operation | { readonly type: 'count'; readonly key: bigint }) & {
  readonly modifiers?: number | undefined;
  readonly ttlMs?: number | undefined;
  readonly marginMs?: number | undefined;
};

export function isOperationKind(kind: number): kind is OperationKind {
  return kind >= GET && kind <= COUNT;
}
