import type { Socket } from 'node:net';
import type { Clock } from '../../raft/index.ts';
import type { Reply } from './protocol/reply.ts';

/** These descriptors come out of the reserve of the process, so there are few. */
const LINGERING_MAX = 8;
const LINGER_MS = 1_000;

/**
 * Sends rejected clients their error. A socket stays open for a moment, because closing it with
 * unread input resets the connection, and the client may then report that instead of the error.
 */
export class Rejections {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #lingering = new Set<Socket>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  send(socket: Socket, reply: Reply): void {
    if (socket.destroyed) return;
    const close = (): void => {
      socket.destroy();
    };
    const cancel = this.#clock.after(LINGER_MS, close);
    socket.on('error', close).once('close', () => {
      cancel();
      this.#lingering.delete(socket);
    });
    // A listener for the data also works if the first byte was peeked at, unlike `resume`.
    socket.on('data', () => undefined).end(reply, 'latin1');
    this.#lingering.add(socket);
    const [oldest = socket] = this.#lingering;
    if (this.#lingering.size <= LINGERING_MAX) return;
    this.#lingering.delete(oldest);
    oldest.destroy();
  }

  close(): void {
    for (const socket of this.#lingering) socket.destroy();
  }
}
