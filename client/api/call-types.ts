// The arguments and results of the counter calls.

/**
 * A counter's name (1 to 512 bytes of UTF-8) or its numeric ID. There is one key space: `'7'` and
 * `7n` are the same counter.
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

export type CallOptions = {
  /** Timeout in milliseconds, including retries. Default: that of the client. */
  readonly timeoutMs?: number | undefined;
  /** Cancels the call. A write that was sent may still be applied; see `AtomicError.outcome`. */
  readonly signal?: AbortSignal | undefined;
};

export type GetOptions = CallOptions & { readonly consistency?: ReadConsistency | undefined };

export type WriteOptions = CallOptions & {
  /**
   * Makes it safe for the application to repeat the call, even from another process: within the
   * group's request window (2 minutes by default), a call with the same ID returns the first
   * result. Use 1 to 64 bytes, such as a UUID. The client's own retries do not need it.
   */
  readonly requestId?: string | undefined;
};

type Expiry = {
  /** Time to live in whole milliseconds, from 1 ms to 100 years. */
  readonly ttlMs?: number | undefined;
};

type Bounds = {
  /** Inclusive lower bound of the result. */
  readonly min?: Int64 | undefined;
  /** Inclusive upper bound of the result. */
  readonly max?: Int64 | undefined;
};

type IfAbsent = {
  /** Stores the value only if the key does not exist. */
  readonly ifAbsent?: boolean | undefined;
};

type Expected = {
  /** Deletes the key only if it has this value. An absent key equals 0. */
  readonly expectedValue?: Int64 | undefined;
};

export type AddOptions = WriteOptions & Bounds & Expiry;
export type CreateOptions = WriteOptions & Expiry;
export type ExchangeOptions = WriteOptions & Expiry & IfAbsent;
export type DeleteOptions = WriteOptions & Expected;
export type CompareExchangeValues = { readonly expectedValue: Int64; readonly newValue: Int64 };

export type ListOptions = CallOptions & {
  /** Selects the keys that start with this text. An ID matches by its decimal form. */
  readonly prefix?: string | undefined;
  /** `nextPageToken` of the previous page. */
  readonly pageToken?: string | undefined;
  /** Preferred number of counters in a page, from 1 to 1,000. Default: 100. */
  readonly pageSize?: number | undefined;
};

/** The state of a key. */
export type LookupResult = {
  /** 0 if the key does not exist. */
  readonly value: bigint;
  readonly exists: boolean;
  /** Remaining time to live in milliseconds, or undefined if the key has none. */
  readonly ttlMs: number | undefined;
};

/** The state of the key after an add. */
export type AddResult = LookupResult & {
  /** False if the sum would be outside the bounds. Nothing has changed then. */
  readonly applied: boolean;
};

export type CreateResult = {
  /** False if the key already existed. Nothing has changed then. */
  readonly created: boolean;
  /** The value after the call. */
  readonly value: bigint;
};

export type CompareExchangeResult = {
  /** Whether the new value was stored. */
  readonly exchanged: boolean;
  /** The value before the call. */
  readonly oldValue: bigint;
};

/** The result of a delete, or of an exchange within a transaction. */
export type ChangeResult = {
  /** False if `expectedValue` or `ifAbsent` prevented the change. */
  readonly applied: boolean;
  /** Whether the key existed before the call. */
  readonly existed: boolean;
  /** The value before the call. */
  readonly oldValue: bigint;
};

/** One operation of a transaction. The fields are those of the method with the same name. */
export type TransactionOperation = { readonly key: Key } & (
  | { readonly type: 'get' }
  | ({ readonly type: 'add'; readonly delta?: Int64 | undefined } & Bounds & Expiry)
  | ({ readonly type: 'exchange'; readonly value: Int64 } & Expiry & IfAbsent)
  | ({ readonly type: 'compareExchange' } & CompareExchangeValues)
  | ({ readonly type: 'delete' } & Expected)
  | ({ readonly type: 'expire' } & Expiry)
);

/** The result of each type of operation within a transaction. */
export type OperationResults = {
  readonly get: LookupResult;
  readonly add: AddResult;
  readonly exchange: ChangeResult;
  readonly compareExchange: CompareExchangeResult;
  readonly delete: ChangeResult;
  readonly expire: LookupResult;
};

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

export type Counter = {
  /** For an ID, its decimal form. */
  readonly name: string;
  readonly value: bigint;
  /** Remaining time to live in milliseconds. It may be up to about a second too long. */
  readonly ttlMs: number | undefined;
};

export type CounterPage = {
  /** May be empty even if more pages follow. */
  readonly counters: readonly Counter[];
  /** Undefined on the last page. */
  readonly nextPageToken: string | undefined;
};
