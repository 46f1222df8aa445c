// A digest summarizes one part of the state. The state updates its digests with every change, so
// they describe what the data should be. A digest computed from the data shows what it is.
import { FIELD_BYTES } from '../../../proto/counters/rows.ts';
import { readWord } from '../../../proto/counters/words.ts';
import type { ResultColumns } from '../../../proto/counters/results.ts';
import type { SessionLimits } from '../limits.ts';
import type { Hashing, Seed } from './hashing.ts';
import { NEVER, expiryOf, recordEnd } from './record.ts';
import type { Settings } from './settings.ts';
import { StateHash } from './state-hash.ts';

const TABLE_HASH_SEED = 1;
const SESSION_HASH_SEED = 2;
const RESULT_HASH_SEED = 3;
const COMBINED_HASH_SEED = 4;
const ODD_MULTIPLIER = 0x2545f491;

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

type Change = 'add' | 'subtract';
type HashedResults = ResultColumns & { readonly firstSequence: number };
type HashedSession = {
  readonly id: number;
  readonly lowestPending: number;
  readonly lastIndex: number;
  readonly blocks: readonly HashedResults[];
};

/** The hashes and the totals of a set of sessions and their stored results. */
export class SessionDigest {
  readonly sessionHash = new StateHash(SESSION_HASH_SEED);
  readonly resultHash = new StateHash(RESULT_HASH_SEED);
  size = 0;
  results = 0;

  addWithResults(session: HashedSession): void {
    this.countSession(session, 'add');
    for (const block of session.blocks) this.countResults(session.id, block, 'add');
  }

  /** Adds or removes a session without its results. */
  countSession(session: HashedSession, change: Change): void {
    const { id, lowestPending, lastIndex } = session;
    this.sessionHash[change](id | 0, Math.floor(id / 2 ** 32), lowestPending | 0, lastIndex | 0);
    this.size += change === 'add' ? 1 : -1;
  }

  countResults(sessionId: number, block: HashedResults, change: Change): void {
    const { firstSequence, statuses, values, ttls } = block;
    for (let index = 0; index < statuses.length; index++) {
      const at = index * FIELD_BYTES;
      const status = statuses[index] ?? 0;
      this.resultHash[change](
        sessionId | 0,
        (firstSequence + index) | 0,
        readWord(values, at) ^ Math.imul(status, ODD_MULTIPLIER),
        readWord(values, at + 4) ^ foldInt64(ttls, at),
      );
    }
    this.results += change === 'add' ? statuses.length : -statuses.length;
  }
}

export type StateDigests = {
  readonly counters: TableDigest;
  readonly requests: TableDigest;
  readonly sessions: SessionDigest;
  readonly forwarders: SessionDigest;
};

/** The parts of the state that are not in a table. */
export type StateScalars = {
  /** The limits of the clients' sessions. */
  readonly limits: SessionLimits;
  readonly forwarderLimits: SessionLimits;
  readonly seed: Seed;
  /** Undefined before the first `configure` entry. */
  readonly settings: Settings | undefined;
  readonly timeMs: number;
};

/** Returns the 64-bit hash of a whole state. Snapshots contain it, so it must never change. */
export function combinedHash(digests: StateDigests, scalars: StateScalars): bigint {
  const { limits, forwarderLimits, seed, settings, timeMs } = scalars;
  const { counters, requests } = digests;
  const combined = new StateHash(COMBINED_HASH_SEED);
  // The last word of each item identifies the part of the state.
  combined.add(counters.hash.low, counters.hash.high, counters.size, 0);
  addSessions(combined, digests.sessions, limits, 1);
  combined.add(requests.hash.low, requests.hash.high, requests.size, 4);
  addSessions(combined, digests.forwarders, forwarderLimits, 5);
  combined.add(seed.low, seed.high, 0, 8);
  const numbers = [timeMs];
  if (settings !== undefined) {
    numbers.push(settings.memoryBudgetBytes, settings.requestWindowMs, settings.requestBytesMax);
  }
  for (const [at, number] of numbers.entries()) {
    combined.add(number | 0, Math.floor(number / 2 ** 32), 0, 9 + at);
  }
  return combined.value();
}

/** Adds three items, with the tags from `firstTag` up. */
function addSessions(
  combined: StateHash,
  { sessionHash, resultHash, size, results }: SessionDigest,
  limits: SessionLimits,
  firstTag: number,
): void {
  combined.add(sessionHash.low, sessionHash.high, size, firstTag);
  combined.add(resultHash.low, resultHash.high, results, firstTag + 1);
  combined.add(limits.sessionsMax, limits.resultsMax, 0, firstTag + 2);
}

function foldInt64(bytes: Uint8Array, at: number): number {
  return Math.imul(readWord(bytes, at), ODD_MULTIPLIER) ^ readWord(bytes, at + 4);
}
