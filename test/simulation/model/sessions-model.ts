import type { WriteId } from '../../../proto/counters/write-id.ts';

type Session = { lowestPending: number; readonly executed: Set<number> };

/**
 * The reference model of a session table. A numbered write executes at most once, and only if its
 * session exists and its sender may still be waiting for it (Raft paper, §8).
 */
export class SessionsModel {
  /** Sessions in least recently used order. */
  readonly #sessions = new Map<number, Session>();

  register(id: number, sessionsMax: number): void {
    this.#sessions.set(id, { lowestPending: 1, executed: new Set() });
    const [oldest] = this.#sessions.keys();
    if (this.#sessions.size > sessionsMax && oldest !== undefined) this.close(oldest);
  }

  close(id: number): void {
    this.#sessions.delete(id);
  }

  /** Senders repeat a batch as a whole, so its first sequence number identifies it. */
  admits(id: WriteId | undefined): boolean {
    if (id === undefined) return true;
    const { sessionId, sequence, lowestPending } = id;
    const session = this.#sessions.get(sessionId);
    if (session === undefined) return false;
    this.#sessions.delete(sessionId);
    this.#sessions.set(sessionId, session);
    session.lowestPending = Math.max(session.lowestPending, lowestPending);
    if (sequence < session.lowestPending || session.executed.has(sequence)) return false;
    session.executed.add(sequence);
    return true;
  }
}
