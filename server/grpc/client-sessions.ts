import type { Http2Session, ServerHttp2Stream } from 'node:http2';

const COUNTER_SERVICE_PATH = '/atomic.v1.AtomicService/';

/**
 * The connections that have carried counter calls. Without TLS, nothing else distinguishes a
 * client's connection from a peer's or an administrator's.
 */
export class ClientSessions {
  readonly #sessions = new Set<Http2Session>();

  /** Records the start of a call. */
  called({ session }: ServerHttp2Stream, path: string | undefined): void {
    if (session === undefined || this.#sessions.has(session)) return;
    if (path?.startsWith(COUNTER_SERVICE_PATH) !== true) return;
    this.#sessions.add(session);
    session.once('close', () => this.#sessions.delete(session));
  }

  /** Sends GOAWAY. Calls in flight complete, and clients open a new connection for later ones. */
  goAway(): void {
    for (const session of this.#sessions) session.close();
  }
}
