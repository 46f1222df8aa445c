import type { WriteNumbers } from './batch.ts';

/**
 * Maximum distance between the next sequence number and the lowest pending one. Servers cache the
 * results in this window and evict a session that exceeds their limit. It equals the default
 * limit of operations in flight, so it delays writes only while an earlier batch is stuck.
 */
const SEQUENCE_WINDOW = 8_192;

/**
 * Assigns the sequence numbers of one exactly-once session, starting at 1, and tracks the pending
 * ones. Servers cache results from the lowest pending number upwards.
 */
export class WriteNumbering {
  readonly sessionId: number;
  #nextSequence = 1;
  /** First sequence number of each pending batch, in ascending insertion order. */
  readonly #pending = new Set<number>();

  constructor(sessionId: number) {
    this.sessionId = sessionId;
  }

  /** Assigns sequence numbers to a batch of `count` writes. */
  take(count: number): WriteNumbers {
    const firstSequence = this.#nextSequence;
    this.#nextSequence += count;
    this.#pending.add(firstSequence);
    return { sessionId: this.sessionId, firstSequence };
  }

  /** Number of sequence numbers that may be assigned now. */
  get capacity(): number {
    return SEQUENCE_WINDOW - (this.#nextSequence - this.lowestPending);
  }

  /** Records that the batch will not be resent. */
  release(numbers: WriteNumbers): void {
    this.#pending.delete(numbers.firstSequence);
  }

  /** Sequence numbers below this one will never be resent. */
  get lowestPending(): number {
    const [lowest] = this.#pending;
    return lowest ?? this.#nextSequence;
  }
}
