import type { AtomicState } from './atomic-state.ts';
import { SessionDigest, TableDigest, combinedHash, type StateScalars } from './digest.ts';
import type { Hashing } from './hashing.ts';
import { NO_RECORD, type KeyChunk } from './key-chunk.ts';
import { POSITIONS } from './key-table.ts';
import { NEVER, expiryOf, recordEnd } from './record.ts';

/** The state in memory has changed without a log entry. */
export class CorruptStateError extends Error {
  override readonly name = 'CorruptStateError';
}

type ExpectedTable = Readonly<Pick<TableDigest, 'hashing' | 'words' | 'expiring'>>;

/** What the data of a state must add up to. Later writes do not affect it. */
export type ExpectedState = {
  readonly hash: bigint;
  readonly scalars: StateScalars;
  readonly hasIntactScalars: boolean;
  readonly counters: ExpectedTable;
  readonly requests: ExpectedTable;
};

export function expectedState(state: AtomicState): ExpectedState {
  const copy = ({ hashing, words, expiring }: TableDigest) => ({ hashing, words, expiring });
  const { counters, requests } = state.digests();
  return {
    hash: state.hash(),
    scalars: state.scalars(),
    hasIntactScalars: state.hasIntactScalars(),
    counters: copy(counters),
    requests: copy(requests),
  };
}

/**
 * Recomputes the state hash from the data. The running hash alone cannot reveal a flipped bit,
 * because it is only updated by writes. Add every session, and every chunk in order, then call
 * `finish`. The methods throw CorruptStateError.
 */
export class StateVerifier {
  readonly sessions = new SessionDigest();
  readonly forwarders = new SessionDigest();
  readonly counters: TableVerifier;
  readonly requests: TableVerifier;
  readonly #expected: ExpectedState;

  constructor(expected: ExpectedState) {
    this.#expected = expected;
    this.counters = new TableVerifier('counters', expected.counters);
    this.requests = new TableVerifier('request IDs', expected.requests);
  }

  finish(): void {
    const { hash, scalars, hasIntactScalars } = this.#expected;
    if (!hasIntactScalars) {
      throw new CorruptStateError('the group time or a setting differs from its copy');
    }
    const { sessions, forwarders } = this;
    const counters = this.counters.finish();
    const requests = this.requests.finish();
    const actual = combinedHash({ counters, requests, sessions, forwarders }, scalars);
    if (actual === hash) return;
    throw new CorruptStateError(`its hash is ${actual.toString(16)}, not ${hash.toString(16)}`);
  }
}

/** Also checks the index and the totals of a table, which could hide or duplicate a key. */
export class TableVerifier {
  readonly #name: string;
  readonly #expected: ExpectedTable;
  readonly #hashing: Hashing;
  readonly #digest: TableDigest;
  /** The first position of the next chunk. */
  #position = 0;

  constructor(name: string, expected: ExpectedTable) {
    this.#name = name;
    this.#expected = expected;
    this.#hashing = expected.hashing;
    this.#digest = new TableDigest(expected.hashing);
  }

  addChunk(chunk: KeyChunk): void {
    const digest = this.#digest;
    const { size, words } = digest;
    for (let slot = 0; slot < chunk.slotCount; slot++) {
      const at = chunk.recordAt(slot);
      if (at === NO_RECORD) continue;
      if (!this.#isIndexed(chunk, slot, at)) throw this.#error('a key does not match the index');
      digest.count(chunk.words, at, 1);
    }
    if (digest.size - size !== chunk.count || digest.words - words !== chunk.liveWords) {
      throw this.#error('the index does not match the number or size of the keys');
    }
    this.#position += POSITIONS / 2 ** chunk.depth;
  }

  finish(): TableDigest {
    const { words, expiring } = this.#expected;
    if (this.#digest.words === words && this.#digest.expiring === expiring) return this.#digest;
    throw this.#error('the totals do not match the keys');
  }

  /** Returns true if a lookup finds the record in this slot, and a sweep would not miss it. */
  #isIndexed(chunk: KeyChunk, slot: number, at: number): boolean {
    const { words, depth } = chunk;
    if (at < 0 || recordEnd(words, at) > words.length) return false;
    const hash = this.#hashing.ofKey(words, at);
    // Two shifts, because `>>> 32` shifts by 0.
    const isInChunk = ((hash ^ this.#position) >>> 1) >>> (31 - depth) === 0;
    if (!isInChunk || chunk.slotOf(hash, words, at) !== slot) return false;
    const expiresAt = expiryOf(words, at);
    return expiresAt === NEVER || expiresAt >= chunk.earliestExpiry;
  }

  #error(problem: string): CorruptStateError {
    return new CorruptStateError(`${problem} in the table of ${this.#name}`);
  }
}
