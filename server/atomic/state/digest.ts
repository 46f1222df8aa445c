// A digest summarizes one part of the state. The state updates its digests with every change, so
// they describe what the data should be. A digest computed from the data shows what it is.
import { DATABASES } from '../../../common/counters/rows.ts';
import type { Hashing, Seed } from './table/hashing.ts';
import { databaseOf, expires, recordEnd } from './table/record.ts';
import type { SessionDigest } from './retries/session.ts';
import type { Settings } from './settings.ts';
import { StateHash } from './state-hash.ts';
import { encodeSequences, type SequencesImage } from './sequences/sequence-encoding.ts';
import type { PerTable } from './table/tables.ts';

const TABLE_HASH_SEED = 1;
const COMBINED_HASH_SEED = 4;
const KEYSPACE_HASH_SEED = 5;

/** The hash and the totals of a set of records. */
export class TableDigest {
  readonly hash = new StateHash(TABLE_HASH_SEED);
  readonly hashing: Hashing;
  size = 0;
  words = 0;
  /** Number of records that have an expiry time. */
  expiring = 0;
  /** `size` and `expiring` of each database. */
  readonly sizes = new Array<number>(DATABASES).fill(0);
  readonly expiringSizes = new Array<number>(DATABASES).fill(0);
  /** Sum of the key hashes in the table's index, modulo 2^32. It is not part of the state hash. */
  indexSum = 0;

  constructor(hashing: Hashing) {
    this.hashing = hashing;
  }

  countIndexed(keyHash: number, sign: 1 | -1): void {
    this.indexSum = (this.indexSum + Math.imul(sign, keyHash)) | 0;
  }

  /** Adds (`sign` 1) or removes (-1) a record. */
  count(words: Int32Array, at: number, sign: 1 | -1): void {
    const end = recordEnd(words, at);
    this.hash.countWords(words, at, end, sign);
    this.size += sign;
    this.words += sign * (end - at);
    const database = databaseOf(words, at);
    this.sizes[database] = (this.sizes[database] ?? 0) + sign;
    if (expires(words, at)) this.#countExpiring(database, sign);
  }

  /** As `count` for removing a record and adding one with the same key and length. */
  replace(old: Int32Array, oldAt: number, words: Int32Array, at: number): void {
    this.hash.replaceWords(old, oldAt, words, at, recordEnd(words, at) - at);
    const change = Number(expires(words, at)) - Number(expires(old, oldAt));
    if (change !== 0) this.#countExpiring(databaseOf(words, at), change);
  }

  #countExpiring(database: number, sign: number): void {
    this.expiring += sign;
    this.expiringSizes[database] = (this.expiringSizes[database] ?? 0) + sign;
  }
}

export type KeyspaceDigests = PerTable<TableDigest> & {
  readonly name: string;
  readonly sessions: SessionDigest;
};

/** What all keyspaces share. */
export type GroupScalars = {
  readonly seed: Seed;
  /** Undefined before the first `configure` entry. */
  readonly settings: Settings | undefined;
  readonly timeMs: number;
};

/** The parts of the state that are not in a table. */
export type StateScalars = GroupScalars & {
  /** Undefined until the first lineage is opened, which needs the feature `sequences`. */
  readonly sequences?: SequencesImage | undefined;
};

/** Returns the 64-bit hash of a whole state. Snapshots contain it, so it must never change. */
export function combinedHash(keyspaces: readonly KeyspaceDigests[], scalars: StateScalars): bigint {
  const { seed, settings, timeMs, sequences } = scalars;
  const combined = new StateHash(COMBINED_HASH_SEED);
  // The first word of each item identifies the part of the state.
  const add = (words: readonly number[], name = ''): void => {
    const item = Int32Array.from([...words, ...Array.from(name, (each) => each.charCodeAt(0))]);
    combined.countWords(item, 0, item.length, 1);
  };
  add([0, seed.low, seed.high, ...wordsOf(timeMs)]);
  if (settings !== undefined) {
    const { memoryBudgetBytes, requestWindowMs, requestBytesMax, keyspaceLimits } = settings;
    add([1, ...[memoryBudgetBytes, requestWindowMs, requestBytesMax].flatMap(wordsOf)]);
    for (const [name, limitBytes] of keyspaceLimits) add([2, ...wordsOf(limitBytes)], name);
  }
  if (sequences !== undefined) add([4, ...encodeSequences(sequences)]);
  for (const keyspace of keyspaces) {
    const { low, high } = keyspaceHash(keyspace);
    add([3, low, high], keyspace.name);
  }
  return combined.value();
}

function keyspaceHash(digests: KeyspaceDigests): StateHash {
  const { counters, reservations, settlements, requests, sessions } = digests;
  const { sessionHash, resultHash, clients, members } = sessions;
  const hash = new StateHash(KEYSPACE_HASH_SEED);
  // The last word of each item identifies the part of the keyspace.
  hash.add(counters.hash.low, counters.hash.high, counters.size, 0);
  hash.add(sessionHash.low, sessionHash.high, clients.sessions, 1);
  hash.add(resultHash.low, resultHash.high, clients.results, 2);
  hash.add(members.sessions, members.results, 0, 3);
  hash.add(requests.hash.low, requests.hash.high, requests.size, 4);
  hash.add(reservations.hash.low, reservations.hash.high, reservations.size, 5);
  // The data format leaves an empty table of settlements out of the hash.
  if (settlements.size > 0)
    hash.add(settlements.hash.low, settlements.hash.high, settlements.size, 6);
  return hash;
}

function wordsOf(number: number): [low: number, high: number] {
  return [number | 0, Math.floor(number / 2 ** 32)];
}
