import type { Socket } from 'node:net';
import type { Clock } from '../../raft/index.ts';

/** A handshake takes one or two milliseconds, so these take less than a tenth of a core. */
const INTERVAL_MS = 20;
/** They wait for up to two seconds, and take up to 5 MiB. */
const SOCKETS_MAX = 100;
const TIMEOUT_MS = 5_000;

/**
 * Keeps the connections beyond the limit of a TLS port, which can get their error only after a
 * handshake. It limits their number, their time, and the rate of their handshakes.
 */
export class LateHandshakes {
  readonly #clock: Clock;
  readonly #sockets = new Set<Socket>();
  /** The functions that start the waiting handshakes, oldest first. */
  readonly #waiting = new Map<Socket, () => void>();
  /** Defined during the pause that follows the start of a handshake. */
  #cancelPause: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Keeps a socket, or closes it if there are too many for the spare `descriptors`. */
  add(socket: Socket, descriptors: number): void {
    if (this.#sockets.size >= Math.min(SOCKETS_MAX, descriptors)) {
      socket.destroy();
      return;
    }
    const cancelTimeout = this.#clock.after(TIMEOUT_MS, () => socket.destroy());
    this.#sockets.add(socket);
    socket.once('close', () => {
      cancelTimeout();
      this.#sockets.delete(socket);
      this.#waiting.delete(socket);
    });
  }

  has(socket: Socket): boolean {
    return this.#sockets.has(socket);
  }

  /** Runs `start` when the handshake of a socket may begin, which is at once unless it was added. */
  schedule(socket: Socket, start: () => void): void {
    if (!this.has(socket)) {
      start();
      return;
    }
    this.#waiting.set(socket, start);
    if (this.#cancelPause === undefined) this.#startNext();
  }

  close(): void {
    this.#cancelPause?.();
    for (const socket of this.#sockets) socket.destroy();
  }

  readonly #startNext = (): void => {
    const [next] = this.#waiting;
    this.#cancelPause = next && this.#clock.after(INTERVAL_MS, this.#startNext);
    if (next === undefined) return;
    const [socket, start] = next;
    this.#waiting.delete(socket);
    if (!socket.destroyed) start();
  };
}
