// The binary encoding of operations, shared by `OperationBatch.operations` and the log, so that the
// leader copies a batch into an entry and members apply it without allocating per operation.
//
// A row is: the operation's code (1 byte), flags (2), field bits (1), key, and field values. The key
// is an ID (8) or, with the flag NAME, a length (2) and UTF-8 bytes. Bit N of the field bits says
// that the row has field N of the operation's definition; see operations/. Each of those fields
// follows in 8 bytes, except a boolean, which is only its bit, and a text, which is a length (2) and
// its bytes. All numbers are little-endian.
//
// A member stops at an entry with a code, a flag or a field that it does not know, so the numbers
// and the order of the fields must never change, and a new one requires a new format version.

export const NAME = 1;

// The other flags are the modifiers. Like a TTL of 0, which removes the key as soon as the operation
// has succeeded, they are member-only: the Redis protocol port uses them, and gRPC clients may not.
// If one of the conditions does not hold, the status is NOT_APPLIED.

export const IF_EXISTS = 1 << 1;
export const IF_TTL = 1 << 2;
export const IF_NO_TTL = 1 << 3;
/** The new expiry is later than the current one by more than the margin. No TTL counts as latest. */
export const IF_LATER = 1 << 4;
/** As IF_LATER. A TTL of 0 is always earlier. */
export const IF_EARLIER = 1 << 5;
/** The row's TTL replaces the key's. If the row has none, the key no longer expires. */
export const REPLACE_TTL = 1 << 6;
/** If one of a run of linked rows, or the row after them, exceeds the memory budget, none applies. */
export const LINKED = 1 << 8;
/** The field `ttlMs` is a Unix time. The leader converts it, so no row in the log has this flag. */
export const ABSOLUTE = 1 << 9;

/** Each keyspace has this many separate sets of keys and reservations. gRPC uses the first. */
export const DATABASES = 16;
export const DATABASE_SHIFT = 10;
/** These flags hold the number of the row's database. They are member-only, and need the feature `databases`. */
export const DATABASE_FLAGS = (DATABASES - 1) << DATABASE_SHIFT;

/** Offsets within a row's header. */
export const FLAGS_AT = 1;
export const FIELD_BITS_AT = 3;
export const ROW_HEADER_BYTES = 4;
export const NAME_LENGTH_BYTES = 2;
export const TEXT_LENGTH_BYTES = 2;
export const FIELD_BYTES = 8;
export const FIELDS_MAX = 8;

/** Operations encoded as rows. */
export type Rows = {
  readonly bytes: Uint8Array;
  readonly count: number;
  /** Whether a row has the flag ABSOLUTE. Undefined if that is not known. */
  readonly hasAbsoluteTimes?: boolean;
};

/** Where rows come from. Rows in the log count as a member's. */
export type RowSource = 'client' | 'member';
