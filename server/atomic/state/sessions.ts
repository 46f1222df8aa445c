import type { AnswerColumns } from './results.ts';
import { INT64_BYTES } from './int64.ts';
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from '../limits.ts';
import { StateHash } from './state-hash.ts';
import type { WriteId } from './write-id.ts';

const SESSION_HASH_SEED = 2;
const ANSWER_HASH_SEED = 3;

/** The results of consecutive sequence numbers that were executed together. */
export type AnswerBlock = AnswerColumns & { readonly firstSerial: number };

/** One registered client of exactly-once writes. */
export type Session = {
  readonly id: number;
  lowestUnanswered: number;
  /** Index of the last entry that used the session. */
  lastIndex: number;
  /** Sorted by sequence number, without overlap. */
  blocks: AnswerBlock[];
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
  readonly #answerHash = new StateHash(ANSWER_HASH_SEED);
  #limits: SessionLimits = DEFAULT_SESSION_LIMITS;
  #answers = 0;

  get limits(): SessionLimits {
    return this.#limits;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** Number of stored results. */
  get answers(): number {
    return this.#answers;
  }

  /** Returns the hash of the sessions and the hash of their results. */
  hashes(): readonly [StateHash, StateHash] {
    return [this.#sessionHash, this.#answerHash];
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
    this.restore({ id: index, lowestUnanswered: 1, lastIndex: index, blocks: [] });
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
    session.lowestUnanswered = Math.max(session.lowestUnanswered, id.lowestUnanswered);
    hashSession(this.#sessionHash, session, 'add');
    this.#forget(session);
    return id.serial < session.lowestUnanswered ? undefined : session;
  }

  /**
   * Stores the results of writes that were just executed, then evicts sessions to meet the limits.
   */
  record(session: Session, block: AnswerBlock): void {
    // The session may have been evicted by its own earlier results. Its retries then fail as
    // expired.
    if (this.#sessions.get(session.id) !== session) return;
    const { blocks } = session;
    const last = blocks.at(-1);
    if (last === undefined || last.firstSerial < block.firstSerial) blocks.push(block);
    else blocks.splice(firstAfter(blocks, block.firstSerial), 0, block);
    this.#count(session, block, 'add');
    this.#evict();
  }

  #forget(session: Session): void {
    const { blocks, lowestUnanswered } = session;
    let gone = 0;
    for (const block of blocks) {
      if (block.firstSerial + block.statuses.length > lowestUnanswered) break;
      this.#count(session, block, 'subtract');
      gone++;
    }
    if (gone > 0) blocks.splice(0, gone);
  }

  #evict(): void {
    for (const session of this.#sessions.values()) {
      const { sessionsMax, answersMax } = this.#limits;
      if (this.#sessions.size <= sessionsMax && this.#answers <= answersMax) return;
      this.#sessions.delete(session.id);
      hashSession(this.#sessionHash, session, 'subtract');
      for (const block of session.blocks) this.#count(session, block, 'subtract');
    }
  }

  #count(session: Session, block: AnswerBlock, change: 'add' | 'subtract'): void {
    const { firstSerial, statuses, oldValues } = block;
    const view = new DataView(oldValues.buffer, oldValues.byteOffset, oldValues.byteLength);
    for (let at = 0; at < statuses.length; at++) {
      this.#answerHash[change](
        session.id | 0,
        (firstSerial + at) | 0,
        view.getInt32(at * INT64_BYTES, true) ^ ((statuses[at] ?? 0) << 30),
        view.getInt32(at * INT64_BYTES + 4, true),
      );
    }
    this.#answers += change === 'add' ? statuses.length : -statuses.length;
  }
}

/**
 * Returns the block that holds `sequence`, if any, and the first sequence number of the next block.
 */
export function blockAt(
  session: Session,
  serial: number,
): { readonly block: AnswerBlock | undefined; readonly nextStart: number } {
  const after = firstAfter(session.blocks, serial);
  const candidate = session.blocks[after - 1];
  const holds =
    candidate !== undefined && serial < candidate.firstSerial + candidate.statuses.length;
  const nextStart = session.blocks[after]?.firstSerial ?? Number.MAX_SAFE_INTEGER;
  return { block: holds ? candidate : undefined, nextStart };
}

/** Returns the position of the first block that starts after `sequence`. */
function firstAfter(blocks: readonly AnswerBlock[], serial: number): number {
  let low = 0;
  let high = blocks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((blocks[middle]?.firstSerial ?? 0) > serial) high = middle;
    else low = middle + 1;
  }
  return low;
}

function hashSession(hash: StateHash, session: Session, change: 'add' | 'subtract'): void {
  const { id, lowestUnanswered, lastIndex } = session;
  hash[change](id | 0, Math.floor(id / 2 ** 32), lowestUnanswered | 0, lastIndex | 0);
}
