import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import type { Clock } from '../raft/node/clock.ts';

type Use = { openCalls: number; lastAt: number };

/**
 * Closes idle connections. grpc-js's own idle timeout does not see calls on the unary fast path.
 */
export class IdleSessions {
  readonly #clock: Clock;
  readonly #idleMaxMs: number;
  readonly #uses = new WeakMap<Http2Session, Use>();

  constructor(clock: Clock, idleMaxMs: number) {
    this.#clock = clock;
    this.#idleMaxMs = idleMaxMs;
  }

  /** Closes `session` once it has had no calls for `idleMaxMs`. */
  watch(session: Http2Session): void {
    const use = { openCalls: 0, lastAt: this.#clock.now() };
    this.#uses.set(session, use);
    const check = (): void => {
      const idleMs = use.openCalls > 0 ? 0 : this.#clock.now() - use.lastAt;
      if (idleMs >= this.#idleMaxMs) session.close();
      else cancel = this.#clock.after(this.#idleMaxMs - idleMs, check);
    };
    let cancel = this.#clock.after(this.#idleMaxMs, check);
    session.once('close', () => {
      cancel();
    });
  }

  /** Records the start of a call. */
  called(stream: ServerHttp2Stream): void {
    const use = stream.session && this.#uses.get(stream.session);
    if (use === undefined) return;
    use.openCalls++;
    stream.once('close', () => {
      use.openCalls--;
      use.lastAt = this.#clock.now();
    });
  }
}
