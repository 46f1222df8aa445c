import type { WriteNumbers } from '../../client/pipeline/batch.ts';
import { WriteNumbering } from '../../client/pipeline/write-numbering.ts';
import type { WriteId } from '../../server/atomic/state/write-id.ts';

/** The exactly-once session of a client that has one write under way at a time. */
export class ClientSession {
  #numbering: WriteNumbering | undefined;
  #numbers: WriteNumbers | undefined;

  open(sessionId: number): void {
    this.close();
    this.#numbering = new WriteNumbering(sessionId);
  }

  close(): void {
    this.#numbering = undefined;
    this.#numbers = undefined;
  }

  isOpen(): boolean {
    return this.#numbering !== undefined;
  }

  /** For another write: the one before will not be repeated. */
  nextId(): WriteId | undefined {
    const numbering = this.#numbering;
    if (numbering === undefined) return undefined;
    if (this.#numbers !== undefined) numbering.release(this.#numbers);
    this.#numbers = numbering.take(1);
    const { sessionId, firstSequence: sequence } = this.#numbers;
    return { sessionId, sequence, lowestPending: numbering.lowestPending };
  }

  /** Whether a write with this id may still be repeated. */
  holds({ sessionId }: WriteId): boolean {
    return this.#numbering?.sessionId === sessionId;
  }
}
