// The binary encoding of operations, shared by `OperationBatch.operations` and the log, so that the
// leader copies a batch into an entry and members apply it without allocating per operation.
//
// A row is: kind (1 byte), flags (2), key, and one 8-byte field for each of the flags VALUE,
// EXPECTED, MIN, MAX and TTL that is set, in that order. The key is an ID (8) or, with the flag
// NAME, a length (2) and UTF-8 bytes. All numbers are little-endian.
//
// A member stops at an entry with a kind or a flag that it does not know. The numbers must never
// change, and a new one requires a new format version. Kinds 1 to 3 are braft's.

export const GET = 1;
export const EXCHANGE = 2;
export const COMPARE_EXCHANGE = 3;
export const ADD = 4;
export const DELETE = 5;
export const EXPIRE = 6;

export type OperationKind =
  | typeof GET
  | typeof EXCHANGE
  | typeof COMPARE_EXCHANGE
  | typeof ADD
  | typeof DELETE
  | typeof EXPIRE;

export const NAME = 1;
/** The delta of an add, or the value to store. */
export const VALUE = 2;
export const EXPECTED = 4;
export const MIN = 8;
export const MAX = 16;
export const TTL = 32;
export const IF_ABSENT = 64;

export const ROW_HEADER_BYTES = 3;
export const NAME_LENGTH_BYTES = 2;
export const FIELD_BYTES = 8;

/** The flags that each kind must have and may have. */
export const KIND_FLAGS: Readonly<
  Record<OperationKind, { readonly required: number; readonly optional: number }>
> = {
  [GET]: { required: 0, optional: NAME },
  [EXCHANGE]: { required: VALUE, optional: NAME | TTL | IF_ABSENT },
  [COMPARE_EXCHANGE]: { required: VALUE | EXPECTED, optional: NAME },
  [ADD]: { required: VALUE, optional: NAME | MIN | MAX | TTL },
  [DELETE]: { required: 0, optional: NAME | EXPECTED },
  [EXPIRE]: { required: 0, optional: NAME | TTL },
};

/** Operations encoded as rows. */
export type Rows = { readonly bytes: Uint8Array; readonly count: number };

export function isOperationKind(kind: number): kind is OperationKind {
  return kind >= GET && kind <= EXPIRE;
}
