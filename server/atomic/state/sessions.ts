import type { ResultColumns } from '../../../proto/counters/results.ts';
import { FIELD_BYTES } from '../../../proto/counters/rows.ts';
import { readWord } from '../../../proto/counters/words.ts';
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from '../limits.ts';
import { StateHash } from './state-hash.ts';
import type { WriteId } from './write-id.ts';

const SESSION_HASH_SEED = 2;
const RESULT_HASH_SEED = 3;
const ODD_MULTIPLIER = 0x2545f491;

/** The results of consecutive sequence numbers that were executed together. */
export type ResultBlock = ResultColumns & { readonly firstSequence: number };

/** One registered client of exactly-once writes, or one process that forwards writes. */
export type Session = {
  readonly id: number;
  lowestPending: number;
  /** Index of the last entry that used the session. */
  lastIndex: number;
  /** Sorted by sequence number, without overlap. */
  blocks: ResultBlock[];
};

/**
 * The exactly-once session table (Raft paper §8, dissertation §6.3). It stores each session's
 * results from its lowest pending sequence number up, so that a retry gets the stored result. The
 * limits come from the log. Eviction is least recently used first and never depends on a clock.
 */
export class Sessions {
  /** Least recently used first. */
  readonly #sessions = new Map<number, Session>();
  readonly #sessionHash = new StateHash(SESSION_HASH_SEED);
  readonly #resultHash = new StateHash(RESULT_HASH_SEED);
  #limits: SessionLimits = DEFAULT_SESSION_LIMITS;
  #results = 0;

  get limits(): SessionLimits {
    return this.#limits;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Number of stored results. */
  get results(): number {
    return this.#results;
  }

  /** Returns the hash of the sessions and the hash of their results. */
  hashes(): readonly [StateHash, StateHash] {
    return [this.#sessionHash, this.#resultHash];
  }

  /**
   * Returns a copy of the sessions, least recently used first, which is the order that `restore`
   * expects. Result blocks are immutable and therefore shared.
   */
  freeze(): readonly Session[] {
    return Array.from(this.#sessions.values(), (session) => ({
      ...session,
      blocks: session.blocks.slice(),
    }));
  }

  register(index: number, limits: SessionLimits): void {
    this.#limits = limits;
    this.restore({ id: index, lowestPending: 1, lastIndex: index, blocks: [] });
    this.#evict();
  }

  /** Removes a session and its results, if it exists. */
  close(id: number): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) this.#remove(session);
  }

  /** Adds a session as the most recently used one. */
  restore(session: Session): void {
    this.#sessions.set(session.id, session);
    hashSession(this.#sessionHash, session, 'add');
    for (const block of session.blocks) this.#count(session, block, 'add');
  }

  /** Sets the limits from a loaded snapshot. */
  restoreLimits(limits: SessionLimits): void {
    this.#limits = limits;
  }

  /**
   * Returns the session of a write, marks it as used and discards results below the lowest pending
   * sequence number. Returns undefined if the session is unknown or has already discarded this
   * sequence number; the write must then not be executed.
   */
  use(id: WriteId, index: number): Session | undefined {
    const session = this.#sessions.get(id.sessionId);
    if (session === undefined) return undefined;
    this.#sessions.delete(session.id);
    this.#sessions.set(session.id, session);
    hashSession(this.#sessionHash, session, 'subtract');
    session.lastIndex = index;
    session.lowestPending = Math.max(session.lowestPending, id.lowestPending);
    hashSession(this.#sessionHash, session, 'add');
    this.#discardAcknowledged(session);
    return id.sequence < session.lowestPending ? undefined : session;
  }

  /**
   * Stores the results of writes that were just executed, then evicts sessions to meet the limits.
   */
  record(session: Session, block: ResultBlock): void {
    // The session may have been evicted by its own earlier results. Its retries then fail as
    // expired.
    if (this.#sessions.get(session.id) !== session) return;
    const { blocks } = session;
    const last = blocks.at(-1);
    if (last === undefined || last.firstSequence < block.firstSequence) blocks.push(block);
    else blocks.splice(firstAfter(blocks, block.firstSequence), 0, block);
    this.#count(session, block, 'add');
    this.#evict();
  }

  #discardAcknowledged(session: Session): void {
    const { blocks, lowestPending } = session;
    let gone = 0;
    for (const block of blocks) {
      if (block.firstSequence + block.statuses.length > lowestPending) break;
      this.#count(session, block, 'subtract');
      gone++;
    }
    if (gone > 0) blocks.splice(0, gone);
  }

  #evict(): void {
    for (const session of this.#sessions.values()) {
      const { sessionsMax, resultsMax } = this.#limits;
      if (this.#sessions.size <= sessionsMax && this.#results <= resultsMax) return;
      this.#remove(session);
    }
  }

  #remove(session: Session): void {
    this.#sessions.delete(session.id);
    hashSession(this.#sessionHash, session, 'subtract');
    for (const block of session.blocks) this.#count(session, block, 'subtract');
  }

  #count(session: Session, block: ResultBlock, change: 'add' | 'subtract'): void {
    const { firstSequence, statuses, values, ttls } = block;
    for (let index = 0; index < statuses.length; index++) {
      const at = index * FIELD_BYTES;
      const status = statuses[index] ?? 0;
      // Both are 0 for a result of format version 1, whose hash must not change.
      const statusBits = Math.imul(status >>> 2, ODD_MULTIPLIER);
      const ttlBits = ttls.length === 0 ? 0 : foldInt64(ttls, at);
      this.#resultHash[change](
        session.id | 0,
        (firstSequence + index) | 0,
        readWord(values, at) ^ (status << 30) ^ statusBits,
        readWord(values, at + 4) ^ ttlBits,
      );
    }
    this.#results += change === 'add' ? statuses.length : -statuses.length;
  }
}

/**
 * Returns the block that holds `sequence`, if any, and the first sequence number of the next block.
 */
export function blockAt(
  session: Session,
  sequence: number,
): { readonly block: ResultBlock | undefined; readonly nextStart: number } {
  const after = firstAfter(session.blocks, sequence);
  const candidate = session.blocks[after - 1];
  const holds =
    candidate !== undefined && sequence < candidate.firstSequence + candidate.statuses.length;
  const nextStart = session.blocks[after]?.firstSequence ?? Number.MAX_SAFE_INTEGER;
  return { block: holds ? candidate : undefined, nextStart };
}

/** Returns the position of the first block that starts after `sequence`. */
function firstAfter(blocks: readonly ResultBlock[], sequence: number): number {
  let low = 0;
  let high = blocks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((blocks[middle]?.firstSequence ?? 0) > sequence) high = middle;
    else low = middle + 1;
  }
  return low;
}

function hashSession(hash: StateHash, session: Session, change: 'add' | 'subtract'): void {
  const { id, lowestPending, lastIndex } = session;
  hash[change](id | 0, Math.floor(id / 2 ** 32), lowestPending | 0, lastIndex | 0);
}

function foldInt64(bytes: Uint8Array, at: number): number {
  return Math.imul(readWord(bytes, at), ODD_MULTIPLIER) ^ readWord(bytes, at + 4);
}
