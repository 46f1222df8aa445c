import { packHash, packedHashBytes, unpackHash } from '../../../common/counters/hashes.ts';
import { canonicalKey, TEXT_BYTES_MAX } from '../../../common/counters/operation.ts';
import { listOf, textOf, type Connection } from './connection.ts';

/** All times are in milliseconds. */
export type Expiry = {
  /** On the server's clock. Every read of an unchanged key gives the same number. */
  readonly at: number;
  /** Its bounds on this process's monotonic clock, so the servers' clocks need not agree. */
  readonly earliest: number;
  readonly latest: number;
};

export type Value = {
  readonly type: 'string' | 'hash';
  /** A hash is packed in the order in which its server has listed the fields. */
  readonly bytes: string;
  readonly expiry: Expiry | undefined;
};

export type Unsupported = {
  readonly type: 'unsupported';
  readonly reason: string;
  /** Replacing it would break a lock or a reservation. */
  readonly isHeld?: true;
};

/** What a key holds. */
export type Entry = Value | Unsupported;

/** The state of one side between two scans. */
export type Survey = {
  /** A scan is valid only if this is the same before and after it. */
  readonly topology: string;
  /** The time at each of the store's nodes; see `Expiry.at`. */
  readonly times: readonly number[];
  /** Infinity if there is no limit. */
  readonly freeBytes: number;
  readonly warnings: readonly string[];
  /** Only Atomicraft has one. */
  readonly keyspace?: {
    readonly name: string;
    readonly leaderId: string;
    readonly rules: readonly { readonly prefix: string; readonly token: string }[];
  };
};

/** One side of a copy. */
export type Store = {
  /** Each key is on exactly one of them. */
  readonly nodes: readonly Connection[];
  nodeOf(key: string): Connection;
  /** @throws Error if the servers may show incomplete or stale data. */
  survey(): Promise<Survey>;
  /** Returns the databases that may have keys. */
  databases(node: Connection): Promise<number[]>;
  scan(node: Connection, database: number, pattern: string): AsyncIterable<readonly string[]>;
  /** Omits absent keys, and loads no large value. */
  read(node: Connection, database: number, keys: readonly string[]): Promise<Map<string, Entry>>;
  /** Returns the name under which to write a key. */
  nameOf(key: string): string;
  /** Estimates the bytes that a key counts towards the memory limit. */
  sizeOf(key: string, value: Value): number;
};

export const TOO_LARGE = unsupported(`the value has more than ${TEXT_BYTES_MAX} bytes`);

export function unsupported(reason: string): Unsupported {
  return { type: 'unsupported', reason };
}

/** Parses the reply of GET or HGETALL. Returns undefined if the key is absent. */
export function entryOf(reply: unknown, expiry: Expiry | undefined): Entry | undefined {
  if (reply === null) return undefined;
  if (!Array.isArray(reply)) {
    const bytes = textOf(reply);
    return bytes.length > TEXT_BYTES_MAX ? TOO_LARGE : { type: 'string', bytes, expiry };
  }
  const words = listOf(reply).map(textOf);
  const fields = words.flatMap((field, at) =>
    at % 2 === 0 ? [[field, words[at + 1] ?? ''] as const] : [],
  );
  if (packedHashBytes(fields) > TEXT_BYTES_MAX) return TOO_LARGE;
  return fields.length === 0 ? undefined : { type: 'hash', bytes: packHash(fields), expiry };
}

/** Returns a string that is the same for equal values, whatever the order of their fields. */
export function contentOf({ type, bytes }: Value): string {
  if (type === 'string') return `string ${bytes}`;
  const fields = [...unpackHash(bytes)].sort(([first], [second]) => (first < second ? -1 : 1));
  return `hash ${packHash(fields)}`;
}

/** Returns the value of a key that could be a sequence: a plain int64 without an expiry. */
export function counterOf(entry: Entry | undefined): bigint | undefined {
  return entry?.type === 'string' && entry.expiry === undefined ? int64Of(entry.bytes) : undefined;
}

export function int64Of(bytes: string): bigint | undefined {
  const value = canonicalKey(bytes);
  return typeof value === 'bigint' ? value : undefined;
}

/** Converts a reply of PTTL at the server's time `timeMs`, given the local times around its request. */
export function expiryOf(
  ttlMs: number,
  timeMs: number,
  sentAt: number,
  receivedAt: number,
): Expiry | undefined {
  if (ttlMs < 0) return undefined;
  return { at: timeMs + ttlMs, earliest: sentAt + ttlMs, latest: receivedAt + ttlMs };
}
