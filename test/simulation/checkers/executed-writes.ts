import { decodeRows } from '../../../proto/counters/row-reader.ts';
import { decodeCommand } from '../../../server/atomic/state/command.ts';
import type { WriteBatch } from '../../../server/atomic/state/write-batch.ts';
import type { WriteId } from '../../../server/atomic/state/write-id.ts';
import type { Write } from './counter-history.ts';

type Session = { lowestPending: number; readonly executed: Set<number> };

/**
 * Determines which writes in the log take effect. A numbered write executes at most once, and only
 * if its session exists and its client may still be waiting for it (Raft paper, §8).
 */
export class ExecutedWrites {
  /** Sessions in least recently used order. */
  readonly #sessions = new Map<number, Session>();

  /** Returns the writes that take effect in the entry at `index`. Must be called in log order. */
  at(index: number, data: Uint8Array): readonly Write[] {
    const command = decodeCommand(data);
    if (command.type === 'registerSession') {
      this.#sessions.set(index, { lowestPending: 1, executed: new Set() });
      const [oldest] = this.#sessions.keys();
      const isFull = this.#sessions.size > command.limits.sessionsMax;
      if (isFull && oldest !== undefined) this.#sessions.delete(oldest);
    }
    if (command.type !== 'writes') return [];
    return command.batches
      .filter(({ writeId }) => writeId === undefined || this.#isFirst(writeId))
      .flatMap(writesOf);
  }

  /** Clients retry a section as a whole, so its first sequence number identifies it. */
  #isFirst({ sessionId, sequence, lowestPending }: WriteId): boolean {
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

function writesOf({ rows }: WriteBatch): readonly Write[] {
  return decodeRows(rows).flatMap((operation): Write[] => {
    const id = BigInt(operation.key);
    if (operation.type === 'exchange') return [{ type: 'exchange', id, value: operation.value }];
    if (operation.type !== 'compareExchange') return [];
    const { expectedValue, newValue } = operation;
    return [{ type: 'compareExchange', id, expected: expectedValue, value: newValue }];
  });
}
