// The arguments and results of the counter calls.
import type { KeyKind, MemoryUsage } from '../../common/counters/descriptions.ts';
import type { DrawArguments, DrawResult, Source } from '../../common/counters/draws.ts';
import type { AddResult } from '../../common/counters/operations/add.ts';
import type { Arguments } from '../../common/counters/operations/define.ts';
import type { CLIENT_OPERATIONS, OperationType } from '../../common/counters/operations/table.ts';

export type { AddResult, DrawResult, Source };
export type { CompareExchangeResult } from '../../common/counters/operations/compare-exchange.ts';
export type { ChangeResult } from '../../common/counters/operations/exchange.ts';
export type { LookupResult } from '../../common/counters/operations/get.ts';
export type { ThrottleResult } from '../../common/counters/operations/throttle.ts';
export type { Hold } from '../../common/counters/reservations.ts';

/**
 * A counter's name (1 to 512 bytes of UTF-8) or its numeric ID. `'7'` and `7n` are the same
 * counter.
 */
export type Key = string | bigint;

/** A signed 64-bit integer. A `number` must be a safe integer. */
export type Int64 = bigint | number;

/**
 * How a read is confirmed.
 * - `linearizable`: the leader confirms its leadership with a quorum.
 * - `lease`: the leader relies on its lease, if the servers allow that.
 * - `member`: linearizable, but sent to any member, which offloads the leader.
 */
export type ReadConsistency = 'linearizable' | 'lease' | 'member';

/** The time limit and the cancellation of one call. */
export type CallOptions = {
  /**
   * Timeout in milliseconds, including retries. Default: that of the client. If the client has
   * reached no leader for longer than this, and for five seconds, most calls fail at once.
   */
  readonly timeoutMs?: number | undefined;
  /** Cancels the call. A write that was sent may still be applied; see `AtomicError.outcome`. */
  readonly signal?: AbortSignal | undefined;
};

/** The options of `get` and `lookup`. The default consistency is `linearizable`. */
export type GetOptions = CallOptions & { readonly consistency?: ReadConsistency | undefined };

export type WriteOptions = CallOptions & {
  /**
   * Makes it safe for the application to repeat the call, even from another process: within the
   * group's request window (2 minutes by default), a call with the same ID returns the first
   * result. Use 1 to 64 bytes, such as a UUID. The client's own retries do not need it. For an
   * event that may be delivered again later, use `once`.
   */
  readonly requestId?: string | undefined;
};

/** The options with which `add`, `draw` and `transaction` count an event only once. */
export type OnceOptions = {
  /**
   * The event's ID, in 1 to 512 bytes, which must be unique in the keyspace. A later call with this ID
   * changes nothing. It is a duplicate if it has the same keys, whatever its amounts, and otherwise
   * rejects with `alreadyCounted`. A call that is not applied does not use up the ID.
   */
  readonly once: string;
  /**
   * How long the group remembers the event, in whole milliseconds. Each event takes the memory of
   * one key for that time.
   */
  readonly onceTtlMs: number;
};

/** The result of an `add` with `once`. A duplicate has no value, because it has issued no number. */
export type OnceAddResult =
  | (AddResult & { readonly duplicate: false })
  | { readonly applied: true; readonly duplicate: true; readonly value: undefined };

/** The result of a `draw` with `once`. The group does not remember what the sources gave to a duplicate. */
export type OnceDrawResult =
  | (DrawResult & { readonly duplicate: false })
  | {
      readonly applied: true;
      readonly duplicate: true;
      readonly amounts: undefined;
      readonly values: undefined;
    };

/** The result of a `transaction` with `once`. A duplicate has no results. */
export type OnceTransactionResult<
  Operations extends readonly TransactionOperation[] = readonly TransactionOperation[],
> =
  | (TransactionResult<Operations> & { readonly duplicate: false })
  | {
      readonly applied: true;
      readonly duplicate: true;
      readonly failedIndex: undefined;
      readonly results: readonly [];
    };

/** The arguments of a type of operation, other than its key. */
type OperationArguments<Type extends OperationType> = Arguments<
  (typeof CLIENT_OPERATIONS)[Type]['fields']
>;

/**
 * Besides the options of any write: `min`, `max`, `ttlMs` and `saturate`. See `AtomicClient.add`.
 * @interface
 */
export type AddOptions = WriteOptions & Omit<OperationArguments<'add'>, 'delta'>;
/**
 * Besides the options of any write: `ttlMs`, and `ifAbsent` to leave an existing key unchanged.
 * @interface
 */
export type ExchangeOptions = WriteOptions & Omit<OperationArguments<'exchange'>, 'value'>;
/**
 * Besides the options of any write: `ttlMs`, the new key's time to live in milliseconds.
 * @interface
 */
export type CreateOptions = Omit<ExchangeOptions, 'ifAbsent'>;
export type SetOptions = WriteOptions & {
  /** Time to live in whole milliseconds, from 1 ms to 100 years. Default: the key no longer expires. */
  readonly ttlMs?: number | undefined;
};
/**
 * Besides the options of any write: `expectedValue`, to delete the key only if it has that value.
 * @interface
 */
export type DeleteOptions = WriteOptions & OperationArguments<'delete'>;
/** `{ expectedValue, newValue }`, both signed 64-bit integers. @interface */
export type CompareExchangeValues = OperationArguments<'compareExchange'>;
/**
 * `{ count, periodMs }`, and optionally `burst`, `cost` and `allowDebt`. See
 * `AtomicClient.throttle`.
 * @interface
 */
export type ThrottleRate = OperationArguments<'throttle'>;

export type ThrottleOptions = WriteOptions & {
  /**
   * How long to wait for the tokens, in whole milliseconds, behind this client's earlier calls that
   * wait for the key. If the group does not respond, the call takes up to `timeoutMs` longer. It
   * cannot be combined with `requestId`. Default: the call neither waits nor queues.
   */
  readonly waitMs?: number | undefined;
};

export type ReserveOptions = CallOptions & {
  /** The time until the reservation expires, in whole milliseconds from 1 ms to 100 years. */
  readonly ttlMs: number;
  /**
   * 1 to 512 bytes. Repeating the call with the ID and the arguments of a live reservation adds
   * nothing, and restarts its TTL. Default: a new UUID.
   */
  readonly id?: string | undefined;
  /** Keeps the amounts in the counters at expiry, instead of returning them. Default: false. */
  readonly keepOnExpiry?: boolean | undefined;
  /**
   * Extends the reservation after each third of its TTL, until it is settled or released, or its
   * signal aborts. Default: false.
   */
  readonly renew?: boolean | undefined;
};

export type LockOptions = {
  /** How long the lock lasts without a renewal, in whole milliseconds. Default: 30,000. */
  readonly ttlMs?: number | undefined;
  /**
   * How long to wait, in whole milliseconds; 0 tries once. If the group does not respond, the call
   * takes up to the client's `timeoutMs` longer. Default: no limit.
   */
  readonly waitMs?: number | undefined;
  /** How many callers may hold the lock at once, up to 1,000,000. Default: 1, an exclusive lock. */
  readonly permits?: number | undefined;
  /** Takes a read lock, which excludes only exclusive holders. Do not combine it with `permits`. */
  readonly shared?: boolean | undefined;
  /**
   * The start of the token, which tells people who holds the lock. It has 1 to 128 ASCII letters,
   * digits or `_.:@/-`, starts with a letter, a digit or `_`, and does not contain `:/`. Calls with the
   * same owner still exclude each other. Default: `HOST:PID`.
   */
  readonly owner?: string | undefined;
  /** Renews the lock after each third of its TTL. Default: true. */
  readonly renew?: boolean | undefined;
  /** Cancels the wait. It has no effect on a lock that the caller has received. */
  readonly signal?: AbortSignal | undefined;
};

export type ListOptions = CallOptions & {
  /** Lists the keys of all databases with `database` and `bytes`, and adds `usage` to each page. */
  readonly withUsage?: boolean | undefined;
  /** Adds `spent` to each counter and sequence. It needs servers of version 0.9.0. */
  readonly withSpent?: boolean | undefined;
  /** Selects the keys that start with this text. An ID matches by its decimal form. */
  readonly prefix?: string | undefined;
  /** `nextPageToken` of the previous page. */
  readonly pageToken?: string | undefined;
  /** Preferred number of counters in a page, from 1 to 1,000. Default: 100. */
  readonly pageSize?: number | undefined;
};

export type ReservationsOptions = CallOptions & {
  /** Selects the reservations that hold an amount in this counter, or the holders of this lock. */
  readonly key?: Key | undefined;
  /** Selects the reservations whose IDs start with this text. */
  readonly prefix?: string | undefined;
};

export type DescribeOptions = CallOptions & {
  /** The database of the Redis protocol port, from 0 (the default) to 15. */
  readonly database?: number | undefined;
};

export type CreateResult = {
  /** False if the key already existed. Nothing has changed then. */
  readonly created: boolean;
  /** The value after the call. */
  readonly value: bigint;
};

/** An operation on one key. The fields are those of the method with the same name. */
export type KeyOperation = {
  [Type in OperationType]: { readonly type: Type; readonly key: Key } & OperationArguments<Type>;
}[OperationType];

/** `{ type: 'draw', sources, amount }`. See `AtomicClient.draw`. @interface */
export type DrawOperation = { readonly type: 'draw' } & DrawArguments;

/** One operation of a transaction. */
export type TransactionOperation = KeyOperation | DrawOperation;

/** The result of each type of operation within a transaction. */
export type OperationResults = {
  readonly [Type in OperationType]: ReturnType<(typeof CLIENT_OPERATIONS)[Type]['api']['result']>;
} & { readonly draw: DrawResult };

export type TransactionResult<
  Operations extends readonly TransactionOperation[] = readonly TransactionOperation[],
> = {
  /** False if a bound or a condition of one operation failed. Nothing has changed then. */
  readonly applied: boolean;
  /** The position of that operation, from 0, or undefined if the transaction was applied. */
  readonly failedIndex: number | undefined;
  /**
   * One result per operation. If the transaction was not applied, the failed operation reports the
   * state that it found, and the others report the unchanged state of their keys.
   */
  readonly results: { readonly [At in keyof Operations]: OperationResults[Operations[At]['type']] };
};

/** One key in the result of `list` or `listPage`. */
export type Counter = {
  /** The key. A numeric key appears as decimal text. */
  readonly name: string;
  /** It includes the amounts that reservations hold. */
  readonly value: bigint;
  /** Set by `withSpent` for a counter or a sequence: the value without the held amounts. */
  readonly spent?: bigint;
  /** Remaining time to live in milliseconds. It may be up to about a second too long. */
  readonly ttlMs: number | undefined;
  /** Set if the key holds a text or a hash, which `describe` can read. `value` is then 0. */
  readonly isText?: true;
  /** Undefined for a kind that this client does not know. */
  readonly kind?: KeyKind | undefined;
  /** Set by `withUsage`. */
  readonly database?: number | undefined;
  /** Set by `withUsage`: what the key counts towards the memory budget. */
  readonly bytes?: number | undefined;
};

export type CounterPage = {
  /** May be empty even if more pages follow. */
  readonly counters: readonly Counter[];
  /** Set by `withUsage`: the totals of the whole keyspace. */
  readonly usage?: MemoryUsage;
  /** Undefined on the last page. */
  readonly nextPageToken: string | undefined;
};
