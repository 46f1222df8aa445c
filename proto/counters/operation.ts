/** A counter's name, or its numeric ID. The canonical decimal form of an int64 is that ID. */
export type Key = string | bigint;

/** An operation on one counter. Values are int64, and TTLs are whole milliseconds. */
export type Operation =
  | { readonly type: 'get'; readonly key: Key }
  | {
      readonly type: 'add';
      readonly key: Key;
      readonly delta: bigint;
      /** Inclusive bounds of the result. */
      readonly min?: bigint | undefined;
      readonly max?: bigint | undefined;
      /** Set only if the key has no TTL. */
      readonly ttlMs?: number | undefined;
    }
  | {
      readonly type: 'exchange';
      readonly key: Key;
      readonly value: bigint;
      /** Replaces the key's TTL. If undefined, the key keeps its TTL. */
      readonly ttlMs?: number | undefined;
      readonly ifAbsent?: boolean | undefined;
    }
  | {
      readonly type: 'compareExchange';
      readonly key: Key;
      readonly expectedValue: bigint;
      readonly newValue: bigint;
    }
  | { readonly type: 'delete'; readonly key: Key; readonly expectedValue?: bigint | undefined }
  | {
      readonly type: 'expire';
      readonly key: Key;
      /** If undefined, the key no longer expires. */
      readonly ttlMs?: number | undefined;
    };

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;

export const NAME_BYTES_MAX = 512;
export const REQUEST_ID_BYTES_MAX = 64;
export const TRANSACTION_OPERATIONS_MAX = 128;
/** 100 years. */
export const TTL_MS_MAX = 36_525 * 86_400_000;

const CANONICAL_DECIMAL = /^(?:0|-?[1-9]\d{0,18})$/;

/** Returns the ID if `key` is the canonical decimal form of an int64, and otherwise `key`. */
export function canonicalKey(key: Key): Key {
  if (typeof key === 'bigint' || !CANONICAL_DECIMAL.test(key)) return key;
  const id = BigInt(key);
  return id >= INT64_MIN && id <= INT64_MAX ? id : key;
}
