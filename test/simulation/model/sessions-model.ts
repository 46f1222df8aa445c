import type { WriteId } from '../../../common/counters/write-id.ts';
import type { Registration } from '../../../server/atomic/state/retries/sessions.ts';
import { sessionBytes } from './logical-size.ts';

type Batch = { readonly identity: string; operations: number };

type Session = {
  readonly isMember: boolean;
  lowestPending: number;
  readonly executed: Map<number, Batch>;
};

/**
 * The reference model of a keyspace's session table. A numbered write executes at most once, and only if its
 * session exists and its sender may still be waiting for it (Raft paper, §8). Simulated senders stay
 * far below the windows and the members' quota in bytes, and store few results.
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

  /** Returns the logical size of the clients' sessions. */
  clientBytes(): number {
    const clients = [...this.#sessions.values()].filter(({ isMember }) => !isMember);
    const sizes = clients.map(({ executed }) =>
      sessionBytes([...executed.values()].reduce((sum, { operations }) => sum + operations, 0)),
    );
    return sizes.reduce((sum, bytes) => sum + bytes, 0);
  }

  evictClientsBeyond(bytesMax: number): void {
    for (const [id, { isMember }] of this.#sessions) {
      if (this.clientBytes() <= bytesMax) return;
      if (!isMember) this.close(id);
    }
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
    if (earlier !== undefined && earlier.identity !== identity) return false;
    this.#sessions.delete(sessionId);
    this.#sessions.set(sessionId, session);
    session.lowestPending = Math.max(session.lowestPending, lowestPending);
    for (const number of session.executed.keys()) {
      if (number < session.lowestPending) session.executed.delete(number);
    }
    if (earlier === undefined) session.executed.set(sequence, { identity, operations: 0 });
    return earlier === undefined;
  }

  /** Forgets an admitted batch that was undone, so that its next copy is executed. */
  cancel({ sessionId, sequence }: WriteId): void {
    this.#sessions.get(sessionId)?.executed.delete(sequence);
  }

  /** Stores the results of an admitted batch, which take memory only after its execution. */
  record(id: WriteId | undefined, operations: number): void {
    const batch = id && this.#sessions.get(id.sessionId)?.executed.get(id.sequence);
    if (batch !== undefined) batch.operations = operations;
  }
}
