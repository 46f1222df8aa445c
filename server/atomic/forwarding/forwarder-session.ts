import type { WriteId } from '../../../proto/counters/write-id.ts';

/** The sequence numbers of one batch. They stay reserved until `isReleased` is set. */
export type Reservation = {
  readonly session: ForwarderSession;
  readonly sequence: number;
  isReleased: boolean;
  next: Reservation | undefined;
};

/** Assigns the sequence numbers of one registered forwarder session (dissertation §6.3). */
export class ForwarderSession {
  readonly #id: number;
  readonly #windowMax: number;
  #nextSequence = 1;
  /** A list in order of sequence numbers. Released reservations leave it from the front. */
  #oldest: Reservation | undefined;
  #newest: Reservation | undefined;

  /** @param windowMax - the number of results that the group may have to store for this session. */
  constructor(id: number, windowMax: number) {
    this.#id = id;
    this.#windowMax = windowMax;
  }

  /** Whether all reservations are released. */
  get isIdle(): boolean {
    return this.#lowestPending() === this.#nextSequence;
  }

  /** Reserves `count` numbers, or returns undefined until older batches have completed. */
  reserve(count: number): Reservation | undefined {
    const sequence = this.#nextSequence;
    const window = sequence - this.#lowestPending();
    if (window > 0 && window + count > this.#windowMax) return undefined;
    const reservation = { session: this, sequence, isReleased: false, next: undefined };
    if (this.#oldest !== undefined && this.#newest !== undefined) this.#newest.next = reservation;
    this.#oldest ??= reservation;
    this.#newest = reservation;
    this.#nextSequence += count;
    return reservation;
  }

  /** Returns the ID for an attempt to write the batch. */
  writeIdOf({ sequence }: Reservation): WriteId {
    return { sessionId: this.#id, sequence, lowestPending: this.#lowestPending() };
  }

  #lowestPending(): number {
    while (this.#oldest?.isReleased === true) {
      const released = this.#oldest;
      this.#oldest = released.next;
      // Otherwise one reservation in V8's old generation would keep all later ones alive.
      released.next = undefined;
    }
    return this.#oldest?.sequence ?? this.#nextSequence;
  }
}
