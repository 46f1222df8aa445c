import type { WriteId } from '../counters/write-id.ts';

/** The sequence numbers of one batch. They stay pending until `isReleased` is set. */
export type Numbers = {
  readonly numbering: Numbering;
  readonly sequence: number;
  isReleased: boolean;
  next: Numbers | undefined;
};

/** Assigns the sequence numbers of one registered session (dissertation §6.3). */
export class Numbering {
  readonly sessionId: number;
  readonly #window: number;
  #nextSequence = 1;
  /** A list in order of sequence numbers. Released numbers leave it from the front. */
  #oldest: Numbers | undefined;
  #newest: Numbers | undefined;

  /** @param window - see window.ts. */
  constructor(sessionId: number, window: number) {
    this.sessionId = sessionId;
    this.#window = window;
  }

  /** Whether all numbers are released. */
  get isIdle(): boolean {
    return this.#lowestPending() === this.#nextSequence;
  }

  /** Whether `count` more numbers are within the window. */
  fits(count: number): boolean {
    const used = this.#nextSequence - this.#lowestPending();
    return used === 0 || used + count <= this.#window;
  }

  take(count: number): Numbers {
    const sequence = this.#nextSequence;
    const numbers = { numbering: this, sequence, isReleased: false, next: undefined };
    if (this.#oldest !== undefined && this.#newest !== undefined) this.#newest.next = numbers;
    this.#oldest ??= numbers;
    this.#newest = numbers;
    this.#nextSequence += count;
    return numbers;
  }

  /** Returns the ID for an attempt to write the batch that has `numbers`. */
  writeIdOf({ sequence }: Numbers): WriteId {
    return { sessionId: this.sessionId, sequence, lowestPending: this.#lowestPending() };
  }

  #lowestPending(): number {
    while (this.#oldest?.isReleased === true) {
      const released = this.#oldest;
      this.#oldest = released.next;
      // Otherwise one element in V8's old generation would keep all later ones alive.
      released.next = undefined;
    }
    return this.#oldest?.sequence ?? this.#nextSequence;
  }
}
