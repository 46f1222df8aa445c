// Reads keys of Redis or Valkey. It uses no script, which the source's user may not be allowed to run.
import { performance } from 'node:perf_hooks';
import { KEY_ABSENT, NO_TTL } from '../../../common/counters/results.ts';
import { FIELDS_MAX, unpackHash } from '../../../common/counters/hashes.ts';
import { TEXT_BYTES_MAX } from '../../../common/counters/operation.ts';
import { printableName } from '../terminal.ts';
import { listOf, numberOf, textOf, unlessRejected, type Request } from './connection.ts';
import { entryOf, expiryOf, TOO_LARGE, unsupported, type Entry, type Expiry } from './store.ts';

/** Sends a pipeline to one database. */
type Send = (requests: readonly Request[]) => Promise<unknown[]>;

/** No encoding needs this much memory for a hash that has always fitted in a value. */
const HASH_MEMORY_BYTES_MAX = 32 * TEXT_BYTES_MAX;
/** A hash that has lost most fields can keep their table. This covers a million, and bounds HKEYS. */
const SHRUNK_HASH_BYTES_MAX = 16 << 20;
const EXPIRY_ATTEMPTS_MAX = 100;

/** See `Store.read`. */
export async function readValues(send: Send, keys: readonly string[]): Promise<Map<string, Entry>> {
  const types = (await send(keys.map((key) => ['TYPE', key]))).map(textOf);
  const strings = keys.filter((_, at) => types[at] === 'string');
  const hashes = await smallHashes(
    send,
    keys.filter((_, at) => types[at] === 'hash'),
  );
  const values = await send([
    ...strings.map((key): Request => ['GETRANGE', key, 0, TEXT_BYTES_MAX]),
    ...hashes.map((key): Request => ['HGETALL', key]),
  ]);
  const loaded = new Map([...strings, ...hashes].map((key, at) => [key, values[at]]));
  // Read last, because GETRANGE returns an empty string for a key that has just expired.
  const expiries = await readExpiries(
    send,
    keys.filter((_, at) => types[at] !== 'none'),
  );
  const entries = new Map<string, Entry>();
  for (const [at, key] of keys.entries()) {
    if (!expiries.has(key)) continue;
    const entry = loaded.has(key)
      ? entryOf(loaded.get(key), expiries.get(key))
      : notLoaded(types[at] ?? '');
    if (entry !== undefined) entries.set(key, entry);
  }
  await markExpiringFields(send, entries);
  return entries;
}

function notLoaded(type: string): Entry {
  return type === 'hash' ? TOO_LARGE : unsupported(`its type is ${printableName(type)}`);
}

/** Counts the fields first, because measuring many of them would block the server. */
async function smallHashes(send: Send, keys: readonly string[]): Promise<string[]> {
  const lengths = await send(keys.map((key) => ['HLEN', key]));
  const short = keys.filter((_, at) => numberOf(lengths[at]) <= FIELDS_MAX);
  const measuring = send(short.map((key) => ['MEMORY', 'USAGE', key, 'SAMPLES', 0]));
  const sizes = await unlessRejected(/rejected MEMORY/, measuring);
  const small: string[] = [];
  for (const [at, key] of short.entries()) {
    let bytes = sizes === undefined ? undefined : numberOf(sizes[at] ?? 0);
    if (bytes === undefined || (bytes > HASH_MEMORY_BYTES_MAX && bytes <= SHRUNK_HASH_BYTES_MAX))
      bytes = await contentSize(send, key);
    if (bytes <= HASH_MEMORY_BYTES_MAX) small.push(key);
  }
  return small;
}

/** Measures a hash without MEMORY, which a server may have disabled. It loads the names of the fields. */
async function contentSize(send: Send, key: string): Promise<number> {
  const fields = listOf((await send([['HKEYS', key]]))[0]).map(textOf);
  const values = await send(fields.map((field) => ['HSTRLEN', key, field]));
  return fields.reduce((sum, field, at) => sum + field.length + numberOf(values[at]), 0);
}

async function markExpiringFields(send: Send, entries: Map<string, Entry>): Promise<void> {
  const requests = [...entries].flatMap(([key, entry]) => {
    if (entry.type !== 'hash') return [];
    const fields = [...unpackHash(entry.bytes).keys()];
    return [['HPTTL', key, 'FIELDS', fields.length, ...fields] as const];
  });
  const replies = await unlessRejected(/unknown command/, send(requests));
  for (const [at, [, key]] of requests.entries()) {
    if (listOf(replies?.[at] ?? []).some((ttl) => numberOf(ttl) >= 0))
      entries.set(key, unsupported('a field of the hash has a TTL'));
  }
}

/**
 * Omits absent keys. Redis 6 lacks PEXPIRETIME, but a PTTL between two TIMEs of the same millisecond is
 * as exact.
 */
async function readExpiries(
  send: Send,
  keys: readonly string[],
): Promise<Map<string, Expiry | undefined>> {
  const expiries = new Map<string, Expiry | undefined>();
  const ttls = await send(keys.map((key) => ['PTTL', key]));
  for (const [at, key] of keys.entries()) if (ttls[at] === NO_TTL) expiries.set(key, undefined);
  let pending = keys.filter((key) => !expiries.has(key));
  for (let attempt = 0; pending.length > 0; attempt++) {
    if (attempt === EXPIRY_ATTEMPTS_MAX)
      throw new Error('the server is too slow to give exact expiry times; connect without a proxy');
    const requests = pending.flatMap((key): Request[] => [['PTTL', key], ['TIME']]);
    const sentAt = performance.now();
    const replies = await send([['TIME'], ...requests]);
    const receivedAt = performance.now();
    const inexact: string[] = [];
    for (const [at, key] of pending.entries()) {
      const [before, ttl, after] = replies.slice(2 * at, 2 * at + 3);
      const timeMs = timeOf(before);
      if (timeMs !== timeOf(after)) inexact.push(key);
      else if (ttl !== KEY_ABSENT)
        expiries.set(key, expiryOf(numberOf(ttl), timeMs, sentAt, receivedAt));
    }
    pending = inexact;
  }
  return expiries;
}

/** Converts the reply of TIME to whole milliseconds. */
export function timeOf(reply: unknown): number {
  const [seconds, microseconds] = listOf(reply).map(textOf);
  return Number(seconds) * 1_000 + Math.floor(Number(microseconds) / 1_000);
}
