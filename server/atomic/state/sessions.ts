import type { ResultColumns } from '../../../proto/counters/results.ts';
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from '../limits.ts';
import { SessionDigest } from './digest.ts';
import type { WriteId } from '../../../proto/counters/write-id.ts';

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
  readonly digest = new SessionDigest();
  /** Least recently used first. */
  readonly #sessions = new Map<number, Session>();
  #limits: SessionLimits = DEFAULT_SESSION_LIMITS;
  #limitsCopy: SessionLimits = { ...DEFAULT_SESSION_LIMITS };

  get limits(): SessionLimits {
    return this.#limits;
  }

  /** False if the limits have changed without a log entry. */
  get hasIntactLimits(): boolean {
    const { sessionsMax, resultsMax } = this.#limitsCopy;
    return this.#limits.sessionsMax === sessionsMax && this.#limits.resultsMax === resultsMax;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Number of stored results. */
  get results(): number {
    return this.digest.results;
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
    this.restoreLimits(limits);
    this.restore({ id: index, lowestPending: 1, lastIndex: index, blocks: [] });
    this.#evict();
  }

  has(id: number): boolean {
    return this.#sessions.has(id);
  }

  /** Removes a session and its results, if it exists. */
  close(id: number): void {
    const session = this.#sessions.get(id);
    if (session !== undefined) this.#remove(session);
  }

  /** Adds a session as the most recently used one. */
  restore(session: Session): void {
    this.#sessions.set(session.id, session);
    this.digest.addWithResults(session);
  }

  /** Sets the limits from a loaded snapshot. */
  restoreLimits(limits: SessionLimits): void {
    this.#limits = limits;
    this.#limitsCopy = { ...limits };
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
    this.digest.countSession(session, 'subtract');
    session.lastIndex = index;
    session.lowestPending = Math.max(session.lowestPending, id.lowestPending);
    this.digest.countSession(session, 'add');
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
    this.digest.countResults(session.id, block, 'add');
    this.#evict();
  }

  #discardAcknowledged(session: Session): void {
    const { blocks, lowestPending } = session;
    let gone = 0;
    for (const block of blocks) {
      if (block.firstSequence + block.statuses.length > lowestPending) break;
      this.digest.countResults(session.id, block, 'subtract');
      gone++;
    }
    if (gone > 0) blocks.splice(0, gone);
  }

  #evict(): void {
    for (const session of this.#sessions.values()) {
      const { sessionsMax, resultsMax } = this.#limits;
      if (this.#sessions.size <= sessionsMax && this.digest.results <= resultsMax) return;
      this.#remove(session);
    }
  }

  #remove(session: Session): void {
    this.#sessions.delete(session.id);
    this.digest.countSession(session, 'subtract');
    for (const block of session.blocks) this.digest.countResults(session.id, block, 'subtract');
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
