import type { WriteId } from '../counters/write-id.ts';
import { LinkedList, type Link } from '../scheduling/linked-list.ts';

/** The sequence numbers of one batch. They stay pending until they are released. */
export type Numbers = {
  readonly numbering: Numbering;
  /** Its item is the batch's first sequence number. */
  readonly link: Link<number>;
};

/** Assigns the sequence numbers of one registered session (dissertation §6.3). */
export class Numbering {
  readonly sessionId: number;
  readonly #window: number;
  #nextSequence = 1;
  /** The first sequence number of each pending batch, in ascending order. */
  readonly #pending = new LinkedList<number>();
  /** The first sequence number of the newest batch in which a write has had an unknown outcome. */
  #newestUnknown = 0;

  /** @param window - see window.ts. */
  constructor(sessionId: number, window: number) {
    this.sessionId = sessionId;
    this.#window = window;
  }

  /** Whether a write that is numbered now makes the group reject all those with unknown outcomes. */
  get isPastUnknown(): boolean {
    return this.#lowestPending() > this.#newestUnknown;
  }

  /** Whether `count` more numbers are within the window. */
  fits(count: number): boolean {
    const used = this.#nextSequence - this.#lowestPending();
    return used === 0 || used + count <= this.#window;
  }

  take(count: number): Numbers {
    const link = this.#pending.add(this.#nextSequence);
    this.#nextSequence += count;
    return { numbering: this, link };
  }

  /** Records that a caller has been told that its write under `numbers` may still be applied. */
  markUnknown({ link }: Numbers): void {
    this.#newestUnknown = Math.max(this.#newestUnknown, link.item);
  }

  /** Records that no attempt will use `numbers` again. Idempotent. */
  release({ link }: Numbers): void {
    this.#pending.remove(link);
  }

  /** Returns the ID for an attempt to write the batch that has `numbers`. */
  writeIdOf({ link }: Numbers): WriteId {
    return { sessionId: this.sessionId, sequence: link.item, lowestPending: this.#lowestPending() };
  }

  #lowestPending(): number {
    return this.#pending.first ?? this.#nextSequence;
  }
}
