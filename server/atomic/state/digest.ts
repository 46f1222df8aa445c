// A digest summarizes one part of the state. The state updates its digests with every change, so
// they describe what the data should be. A digest computed from the data shows what it is.
import type { Hashing, Seed } from './hashing.ts';
import { NEVER, expiryOf, recordEnd } from './record.ts';
import type { SessionDigest } from './session.ts';
import type { Settings } from './settings.ts';
import { StateHash } from './state-hash.ts';

const TABLE_HASH_SEED = 1;
const COMBINED_HASH_SEED = 4;

/** The hash and the totals of a set of records. */
export class TableDigest {
  readonly hash = new StateHash(TABLE_HASH_SEED);
  readonly hashing: Hashing;
  size = 0;
  words = 0;
  /** Number of records that have an expiry time. */
  expiring = 0;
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
    if (expiryOf(words, at) !== NEVER) this.expiring += sign;
  }
}

export type StateDigests = {
  readonly counters: TableDigest;
  readonly reservations: TableDigest;
  readonly requests: TableDigest;
  readonly sessions: SessionDigest;
};

/** The parts of the state that are not in a table. */
export type StateScalars = {
  readonly seed: Seed;
  /** Undefined before the first `configure` entry. */
  readonly settings: Settings | undefined;
  readonly timeMs: number;
};

/** Returns the 64-bit hash of a whole state. Snapshots contain it, so it must never change. */
export function combinedHash(digests: StateDigests, scalars: StateScalars): bigint {
  const { seed, settings, timeMs } = scalars;
  const { counters, reservations, requests } = digests;
  const { sessionHash, resultHash, clients, members } = digests.sessions;
  const combined = new StateHash(COMBINED_HASH_SEED);
  // The last word of each item identifies the part of the state.
  combined.add(counters.hash.low, counters.hash.high, counters.size, 0);
  combined.add(sessionHash.low, sessionHash.high, clients.sessions, 1);
  combined.add(resultHash.low, resultHash.high, clients.results, 2);
  combined.add(members.sessions, members.results, 0, 3);
  combined.add(requests.hash.low, requests.hash.high, requests.size, 4);
  combined.add(seed.low, seed.high, 0, 5);
  if (reservations.size > 0) {
    combined.add(reservations.hash.low, reservations.hash.high, reservations.size, -1);
  }
  const numbers = [timeMs];
  if (settings !== undefined) {
    numbers.push(settings.memoryBudgetBytes, settings.requestWindowMs, settings.requestBytesMax);
  }
  for (const [at, number] of numbers.entries()) {
    combined.add(number | 0, Math.floor(number / 2 ** 32), 0, 6 + at);
  }
  return combined.value();
}
