import { Numbering, type Numbers } from '../../../common/session/numbering.ts';
import { CLIENT_WINDOW } from '../../../common/session/window.ts';
import type { WriteId } from '../../../common/counters/write-id.ts';

/** The exactly-once session of a client that has at most one write in flight. */
export class ClientSession {
  #numbering: Numbering | undefined;
  #numbers: Numbers | undefined;
  #operations = 0;

  open(sessionId: number): void {
    this.close();
    this.#numbering = new Numbering(sessionId, CLIENT_WINDOW);
  }

  close(): void {
    this.#numbering = undefined;
    this.#numbers = undefined;
  }

  /** Returns the ID of the session if it is open. */
  id(): number | undefined {
    return this.#numbering?.sessionId;
  }

  /**
   * Returns the ID for a new write and releases the previous one, which will not be retried. With
   * `reuses`, a write of the same length gets the previous ID, as from a faulty client.
   */
  nextId(operations: number, reuses: boolean): WriteId | undefined {
    const numbering = this.#numbering;
    if (numbering === undefined) return undefined;
    if (this.#numbers === undefined || !reuses || operations !== this.#operations) {
      if (this.#numbers !== undefined) numbering.release(this.#numbers);
      this.#numbers = numbering.take(operations);
      this.#operations = operations;
    }
    return numbering.writeIdOf(this.#numbers);
  }

  /** Returns whether this ID belongs to the open session, so that its write may be retried. */
  holds({ sessionId }: WriteId): boolean {
    return this.#numbering?.sessionId === sessionId;
  }
}
