import type { ResultColumns } from './results.ts';
import { INT64_BYTES } from './int64.ts';
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from '../limits.ts';
import { StateHash } from './state-hash.ts';
import type { WriteId } from './write-id.ts';

const SESSION_HASH_SEED = 2;
const RESULT_HASH_SEED = 3;

/** The results of consecutive sequence numbers that were executed together. */
export type ResultBlock = ResultColumns & { readonly firstSequence: number };

/** One registered client of exactly-once writes. */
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
      this.#sessions.delete(session.id);
      hashSession(this.#sessionHash, session, 'subtract');
      for (const block of session.blocks) this.#count(session, block, 'subtract');
    }
  }

  #count(session: Session, block: ResultBlock, change: 'add' | 'subtract'): void {
    const { firstSequence, statuses, values } = block;
    const view = new DataView(values.buffer, values.byteOffset, values.byteLength);
    for (let at = 0; at < statuses.length; at++) {
      this.#resultHash[change](
        session.id | 0,
        (firstSequence + at) | 0,
        view.getInt32(at * INT64_BYTES, true) ^ ((statuses[at] ?? 0) << 30),
        view.getInt32(at * INT64_BYTES + 4, true),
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
