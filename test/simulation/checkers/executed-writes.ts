import { COMPARE_EXCHANGE, EXCHANGE } from '../../../proto/model/operation-kind.ts';
import { decodeCommand, writeKindAt, type Section } from '../../../server/atomic/state/command.ts';
import type { WriteId } from '../../../server/atomic/state/write-id.ts';
import type { Write } from './counter-history.ts';

type Session = { lowestPending: number; readonly executed: Set<number> };

const INT64_BYTES = 8;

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
    if (command.type !== 'batch') return [];
    return command.sections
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

function writesOf(section: Section): readonly Write[] {
  const { data, count, idsAt, expectedAt, newAt } = section;
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  return Array.from({ length: count }, (_, at): Write => {
    const int64At = (column: number): bigint => view.getBigInt64(column + at * INT64_BYTES, true);
    const id = int64At(idsAt);
    const value = int64At(newAt);
    switch (writeKindAt(section, at)) {
      case EXCHANGE:
        return { type: 'exchange', id, value };
      case COMPARE_EXCHANGE:
        return { type: 'compareExchange', id, expected: int64At(expectedAt), value };
    }
  });
}
