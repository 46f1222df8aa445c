import type { DeadlineSweep, Waiting } from '../service/deadlines.ts';

type Held = Waiting & { readonly operations: number };

/**
 * The streams that were refused as busy, and are not read until it is their turn. Reading a request only to
 * refuse it costs a good part of what doing it would: callers that go on regardless would take the time of what
 * was admitted, and of heartbeats.
 */
export class Backpressure {
  readonly #deadlines: DeadlineSweep;
  /** The oldest first. */
  readonly #held = new Set<Held>();
  /** Operations that have ended, and whose room no stream was resumed for yet. */
  #room = 0;

  constructor(deadlines: DeadlineSweep) {
    this.#deadlines = deadlines;
  }

  /**
   * Calls `resume` once: when room was made for the streams before this one and for its `operations`, or at
   * `deadline`, in the clock's milliseconds. The room is not reserved.
   */
  hold(operations: number, deadline: number, resume: () => void): void {
    const expire = (): void => {
      this.#held.delete(held);
      this.#deadlines.remove(held);
      resume();
    };
    const held = { operations, deadline, expire };
    if (this.#held.size === 0) this.#room = 0;
    this.#held.add(held);
    this.#deadlines.add(held);
  }

  /** So many operations are no longer in flight; Infinity resumes all streams. */
  release(operations: number): void {
    if (this.#held.size === 0) return;
    this.#room += operations;
    for (const held of this.#held) {
      if (held.operations > this.#room) return;
      this.#room -= held.operations;
      held.expire();
    }
  }
}
