import type { Duplex } from 'node:stream';
import type { Reply } from './protocol/reply.ts';

/** The memory that a buffered write takes in addition to its content. */
const WRITE_OVERHEAD_BYTES = 128;

/** Writes one connection's replies and measures the memory of those that are unsent. */
export class ReplyWriter {
  readonly #socket: Duplex;
  #bufferedWrites = 0;

  /** @param drained - called when `unsentBytes` has returned to 0. */
  constructor(socket: Duplex, drained: () => void) {
    this.#socket = socket;
    socket.on('drain', () => {
      this.#bufferedWrites = 0;
      drained();
    });
  }

  /** The replies that are buffered because the client does not read them fast enough. */
  get unsentBytes(): number {
    if (this.#bufferedWrites === 0) return 0;
    return this.#socket.writableLength + this.#bufferedWrites * WRITE_OVERHEAD_BYTES;
  }

  /** Returns by how much `unsentBytes` has grown, at most. */
  write(replies: Reply): number {
    if (replies === '' || !this.#socket.writable) return 0;
    if (this.#socket.write(replies, 'latin1')) return 0;
    this.#bufferedWrites++;
    return replies.length + WRITE_OVERHEAD_BYTES;
  }
}
