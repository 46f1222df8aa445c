import type { Duplex } from 'node:stream';
import type { Reply } from './protocol/reply.ts';

/** The replies that all connections of a port have buffered because their clients do not read. */
export type UnsentReplies = { bytes: number };

/**
 * Many clients send a whole pipeline before they read any reply, and would deadlock if the server
 * stopped as soon as the socket is full. These limits allow for some millions of replies.
 */
const CONNECTION_BYTES_MAX = 32 * (1 << 20);
const TOTAL_BYTES_MAX = 64 * (1 << 20);

/** Writes one connection's replies and limits the memory of those that are unsent. */
export class ReplyWriter {
  readonly #socket: Duplex;
  readonly #total: UnsentReplies;
  #counted = 0;

  /** @param unblocked - called when `isBlocked` has become false. */
  constructor(socket: Duplex, total: UnsentReplies, unblocked: () => void) {
    this.#socket = socket;
    this.#total = total;
    socket.on('drain', () => {
      this.#count(0);
      unblocked();
    });
    socket.on('close', () => {
      this.#count(0);
    });
  }

  /** Whether the connection must not execute more commands until the client has read. */
  get isBlocked(): boolean {
    if (this.#counted === 0) return false;
    return this.#counted > CONNECTION_BYTES_MAX || this.#total.bytes > TOTAL_BYTES_MAX;
  }

  /** The replies that are buffered because the client does not read them fast enough. */
  get unsentBytes(): number {
    return this.#counted;
  }

  write(replies: Reply): void {
    if (replies === '' || !this.#socket.writable) return;
    if (!this.#socket.write(replies, 'latin1')) this.#count(this.#socket.writableLength);
  }

  #count(bytes: number): void {
    this.#total.bytes += bytes - this.#counted;
    this.#counted = bytes;
  }
}
