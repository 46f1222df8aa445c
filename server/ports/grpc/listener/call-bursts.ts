import type { Http2Session } from 'node:http2';
import type { Clock } from '../../../raft/clock/clock.ts';

/** Starting this many calls takes about 60 ms. It is above what one connection may have open. */
const TURN_CALLS = 1_100;
/** What a connection may start beyond that, so that a modest one is not affected. */
const FURTHER_CALLS = 8;

/**
 * Limits the calls that start in one event loop turn. Node.js creates a stream for every request that
 * it reads, and its reading cannot be paused, so a few dozen busy connections could cause an election.
 *
 * Beyond the limit, a connection briefly gets SETTINGS_MAX_CONCURRENT_STREAMS 0 (RFC 9113 §6.5.2). The
 * HTTP/2 library then rejects its other requests with REFUSED_STREAM, which gRPC clients retry.
 */
export class CallBursts {
  readonly #clock: Clock;
  readonly #concurrentStreamsMax: number;
  #calls = 0;
  readonly #further = new Map<Http2Session, number>();

  constructor(clock: Clock, concurrentStreamsMax: number) {
    this.#clock = clock;
    this.#concurrentStreamsMax = concurrentStreamsMax;
  }

  /** Records that a connection has started a call. */
  record(session: Http2Session): void {
    if (this.#calls++ === 0) this.#clock.afterPendingInput(this.#nextTurn);
    if (this.#calls <= TURN_CALLS) return;
    const calls = (this.#further.get(session) ?? 0) + 1;
    this.#further.set(session, calls);
    if (calls === FURTHER_CALLS) this.#limit(session, 0);
  }

  readonly #nextTurn = (): void => {
    this.#calls = 0;
    for (const [session, calls] of this.#further) {
      if (calls >= FURTHER_CALLS) this.#limit(session, this.#concurrentStreamsMax);
    }
    this.#further.clear();
  };

  #limit(session: Http2Session, maxConcurrentStreams: number): void {
    if (!session.destroyed) session.settings({ maxConcurrentStreams });
  }
}
