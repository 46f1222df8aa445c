// What a key or a keyspace holds, in the terms of its users.

export const KEY_KINDS = ['counter', 'rate', 'lock', 'sequence', 'text', 'hash'] as const;
/** @useDeclaredType */
export type KeyKind = (typeof KEY_KINDS)[number];

/** A description lists at most this many holders, and as many waiters. */
export const DESCRIBED_MAX = 20;

/** The state of one key at the leader. A field is undefined if it does not apply or is not known. */
export type Description = {
  /** `unknown` is a kind of a later version. */
  readonly kind: KeyKind | 'none' | 'unknown';
  /** The value of a counter or a sequence. It includes the amounts that reservations hold. */
  readonly value?: bigint | undefined;
  readonly text?: Uint8Array | undefined;
  /** The fields of a hash. */
  readonly fields: readonly { readonly name: Uint8Array; readonly value: Uint8Array }[];
  /** Milliseconds until the key expires. For a rate, that is when all tokens have returned. */
  readonly ttlMs?: number | undefined;
  /** What the key counts towards the memory budget, without its reservations. */
  readonly bytes: number;
  /** `count` tokens return in each `periodMs`. `usedTokens` is rounded up. The burst is not stored. */
  readonly rate?:
    | { readonly usedTokens: bigint; readonly count: bigint; readonly periodMs: number }
    | undefined;
  /** The rule of a sequence, also before its first number. A pending rule has no `remaining`. */
  readonly sequence?:
    | {
        readonly prefix: string;
        readonly step: number;
        readonly state: string;
        readonly remaining?: bigint | undefined;
      }
    | undefined;
  /** The part of a counter's value that reservations hold. Undefined if it exceeds an int64. */
  readonly held?: bigint | undefined;
  readonly holderCount: number;
  /** Up to 20 of the key's reservations or lock holders, in no order. */
  readonly holders: readonly Holder[];
  readonly waiterCount: number;
  /** The first 20, in order. `permits` is 1 for an exclusive lock, and 1,000,000 for a shared one. */
  readonly waiters: readonly { readonly token: string; readonly permits: number }[];
  /** If the key is absent, the databases that have it. */
  readonly otherDatabases: readonly number[];
};

/** A reservation's amount in a key. For a grant of a lock, `id` is the token and `fence` is set. */
export type Holder = {
  readonly id: string;
  readonly amount: bigint;
  readonly ttlMs: number;
  readonly fence?: bigint | undefined;
};

/** The logical sizes in a keyspace. They include expired entries that have not been removed yet. */
export type MemoryUsage = {
  readonly keys: number;
  readonly keyBytes: number;
  /** Includes the grants of locks. */
  readonly reservations: number;
  readonly reservationBytes: number;
  readonly requestIds: number;
  readonly requestBytes: number;
  readonly sessions: number;
  readonly sessionBytes: number;
  /** Bounds the sum of the four sizes. Undefined if the keyspace is empty or has no limit of its own. */
  readonly limitBytes?: number | undefined;
  /** The room for more keys and reservations. Undefined if the keyspace is empty. */
  readonly freeBytes?: number | undefined;
};
