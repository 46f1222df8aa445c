import type { ClientFields, Values } from './operations/define.ts';
import type { OPERATIONS, OperationType, RowType } from './operations/table.ts';
import { INT64_MAX, INT64_MIN } from './words.ts';

export { INT64_MAX, INT64_MIN };

/** A counter's name, or its numeric ID. The canonical decimal form of an int64 is that ID. */
export type Key = string | bigint;

type FieldsOf<Type extends RowType> = (typeof OPERATIONS)[Type]['fields'];

/** A valid operation of the APIs: its type, its key, and the fields of its definition. */
export type Operation = {
  [Type in OperationType]: { readonly type: Type; readonly key: Key } & Values<
    ClientFields<FieldsOf<Type>>
  >;
}[OperationType];

/** The content of one row: an `Operation`, with all that is member-only. */
export type RowOperation = {
  [Type in RowType]: { readonly type: Type; readonly key: Key } & Values<FieldsOf<Type>>;
}[RowType] & { readonly modifiers?: number | undefined };

export const NAME_BYTES_MAX = 512;
/** The longest value that is not a counter. */
export const TEXT_BYTES_MAX = 1_024;
export const REQUEST_ID_BYTES_MAX = 64;
/** A UTF-16 code unit takes at most this many bytes in UTF-8. */
export const BYTES_PER_CODE_UNIT_MAX = 3;
export const TRANSACTION_OPERATIONS_MAX = 128;
/** 100 years. */
export const TTL_MS_MAX = 36_525 * 86_400_000;

export const ASCII_MAX = 0x7f;
export const DIGIT_NINE = 0x39;
const CANONICAL_DECIMAL = /^(?:0|-?[1-9]\d{0,18})$/;

/** Returns the ID if `key` is the canonical decimal form of an int64, and otherwise `key`. */
export function canonicalKey(key: Key): Key {
  // Digits and the minus sign are at most '9', so most names need not be matched.
  if (typeof key === 'bigint' || key.charCodeAt(0) > DIGIT_NINE) return key;
  if (!CANONICAL_DECIMAL.test(key)) return key;
  const id = BigInt(key);
  return id >= INT64_MIN && id <= INT64_MAX ? id : key;
}
