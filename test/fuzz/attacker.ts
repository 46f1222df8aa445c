import { connect as connectHttp2, type ClientHttp2Session } from 'node:http2';
import { connect, type Socket } from 'node:net';
import type { Attack } from './attacks.ts';

/** Time after which a server that has not reacted is considered hung. */
const HANG_MS = 30_000;

/** Sends malformed input and waits until the server has handled it. */
export class Attacker implements Disposable {
  readonly #sessions = new Map<number, ClientHttp2Session>();

  /** @throws Error if the server neither responds nor closes the connection. */
  async send(attack: Attack): Promise<void> {
    const sent = attack.type === 'connection' ? this.#connect(attack) : this.#call(attack);
    const hang = Promise.withResolvers<undefined>();
    const timer = setTimeout(() => {
      hang.reject(new Error('the server neither responded nor closed the connection'));
    }, HANG_MS);
    try {
      await Promise.race([sent, hang.promise]);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Sends the bytes, half-closes the socket and waits for the server to close it. */
  #connect({ port, bytes }: Extract<Attack, { type: 'connection' }>): Promise<undefined> {
    const closed = Promise.withResolvers<undefined>();
    const socket: Socket = connect({ port, host: '127.0.0.1' });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      closed.resolve(undefined);
    });
    socket.resume();
    socket.end(bytes);
    return closed.promise;
  }

  #call({ port, path, metadata, body }: Extract<Attack, { type: 'call' }>): Promise<undefined> {
    const closed = Promise.withResolvers<undefined>();
    const stream = this.#session(port).request({
      ':method': 'POST',
      ':path': path,
      te: 'trailers',
      'content-type': 'application/grpc',
      ...metadata,
    });
    stream.on('error', () => undefined);
    // Streaming calls stay open until the caller closes them.
    stream.on('response', () => {
      stream.close();
    });
    stream.on('close', () => {
      closed.resolve(undefined);
    });
    stream.resume();
    stream.end(body);
    return closed.promise;
  }

  #session(port: number): ClientHttp2Session {
    const known = this.#sessions.get(port);
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    const session = connectHttp2(`http://127.0.0.1:${String(port)}`);
    session.on('error', () => undefined);
    this.#sessions.set(port, session);
    return session;
  }

  [Symbol.dispose](): void {
    for (const session of this.#sessions.values()) session.destroy();
  }
}
