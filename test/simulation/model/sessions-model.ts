import type { WriteId } from '../../../proto/counters/write-id.ts';
import type { Registration } from '../../../server/atomic/state/sessions.ts';

type Session = {
  readonly isMember: boolean;
  lowestPending: number;
  readonly executed: Map<number, string>;
};

/**
 * The reference model of the session table. A numbered write executes at most once, and only if its
 * session exists and its sender may still be waiting for it (Raft paper, §8). Simulated senders stay
 * far below the windows and the quotas in bytes.
 */
export class SessionsModel {
  /** Sessions in least recently used order. */
  readonly #sessions = new Map<number, Session>();

  register({ sessionId, isMember, sessionsMax }: Registration): void {
    if (this.#sessions.has(sessionId)) return;
    this.#sessions.set(sessionId, { isMember, lowestPending: 1, executed: new Map() });
    const sameKind = [...this.#sessions].filter(([, session]) => session.isMember === isMember);
    for (const [id] of sameKind.slice(0, -sessionsMax)) this.close(id);
  }

  close(id: number): void {
    this.#sessions.delete(id);
  }

  /**
   * Returns whether a batch is executed. Senders repeat a batch as a whole, so its first sequence
   * number identifies it. A batch with that number and another `identity` changes nothing.
   */
  admits(id: WriteId | undefined, identity: string): boolean {
    if (id === undefined) return true;
    const { sessionId, sequence, lowestPending } = id;
    const session = this.#sessions.get(sessionId);
    if (session === undefined || sequence < session.lowestPending) return false;
    const earlier = session.executed.get(sequence);
    if (earlier !== undefined && earlier !== identity) return false;
    this.#sessions.delete(sessionId);
    this.#sessions.set(sessionId, session);
    session.lowestPending = Math.max(session.lowestPending, lowestPending);
    session.executed.set(sequence, identity);
    return earlier === undefined;
  }
}
