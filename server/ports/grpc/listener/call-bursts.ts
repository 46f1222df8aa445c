import type { Http2Session } from 'node:http2';
import type { Clock } from '../../../raft/clock/clock.ts';

/** A turn is full once it has started this many calls, which one connection cannot, for this long. */
const TURN_CALLS = 1_100;
const TURN_MS = 80;
/** The time alone would not do, because a CPU limit can pause any turn for that long. */
const TURN_REJECTIONS = 128;
/** What a connection may start in a full turn, so that a modest one is not affected. */
const FURTHER_CALLS = 8;

/**
 * Limits the calls that start in one event loop turn. Node.js creates a stream for every request that
 * it reads, and its reading cannot be paused, so a few dozen busy connections could cause an election.
 */
export class CallBursts {
  readonly #clock: Clock;
  #calls = 0;
  #rejections = 0;
  #callsMin = TURN_CALLS;
  #startedAt = 0;
  readonly #further = new Map<Http2Session, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records that a connection has started a call. Its open calls always continue. */
  record(session: Http2Session): void {
    if (this.#calls++ === 0) {
      this.#callsMin = TURN_CALLS;
      this.#startedAt = this.#clock.now();
      this.#clock.afterPendingInput(this.#nextTurn);
    }
    if (this.#calls > this.#callsMin) this.#limit(session);
  }

  /**
   * Records that a call was rejected for overload. Far above the capacity, even rejections would take
   * all the time, so the turn is full sooner for their connections.
   */
  recordOverload(session: Http2Session): void {
    if (++this.#rejections > TURN_REJECTIONS && this.#calls <= this.#callsMin) this.#limit(session);
  }

  #limit(session: Http2Session): void {
    if (this.#clock.now() - this.#startedAt < TURN_MS) return;
    const calls = (this.#further.get(session) ?? 0) + 1;
    this.#further.set(session, calls);
    if (calls !== FURTHER_CALLS || session.destroyed) return;
    // The HTTP/2 library then rejects the other requests by itself, which costs almost nothing.
    session.settings({ maxConcurrentStreams: 0 });
    // After GOAWAY, gRPC clients repeat them on a new connection. For REFUSED_STREAM alone, grpcio
    // 1.86 does not.
    session.close();
  }

  /**
   * Records that a call was rejected for lack of memory. The turn is then full after its time alone,
   * because such a call costs more than one that starts, and closing a connection may follow.
   */
  recordShortage(): void {
    this.#callsMin = 0;
  }

  readonly #nextTurn = (): void => {
    this.#calls = this.#rejections = 0;
    this.#further.clear();
  };
}
