import type { WriteNumbers } from './batch.ts';

/**
 * Maximum distance between the next sequence number and the lowest pending one. Servers cache the
 * results in this window and evict a session that exceeds their limit.
 */
const SERIALS_AHEAD_MAX = 1_024;

/**
 * Assigns the sequence numbers of one exactly-once session, starting at 1, and tracks the pending
 * ones. Servers cache results from the lowest pending number upwards.
 */
export class WriteNumbering {
  readonly sessionId: number;
  #nextSerial = 1;
  /** First sequence number of each pending batch, in ascending insertion order. */
  readonly #unanswered = new Set<number>();

  constructor(sessionId: number) {
    this.sessionId = sessionId;
  }

  /** Assigns sequence numbers to a batch of `count` writes. */
  take(count: number): WriteNumbers {
    const firstSerial = this.#nextSerial;
    this.#nextSerial += count;
    this.#unanswered.add(firstSerial);
    return { sessionId: this.sessionId, firstSerial };
  }

  /** Number of sequence numbers that may be assigned now. */
  get room(): number {
    return SERIALS_AHEAD_MAX - (this.#nextSerial - this.lowestPending);
  }

  /** Records that the batch will not be resent. */
  release(numbers: WriteNumbers): void {
    this.#unanswered.delete(numbers.firstSerial);
  }

  /** Sequence numbers below this one will never be resent. */
  get lowestPending(): number {
    const [lowest] = this.#unanswered;
    return lowest ?? this.#nextSerial;
  }
}
