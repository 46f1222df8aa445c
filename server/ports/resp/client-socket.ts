import type { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import type { Reply } from './protocol/reply.ts';

/** The memory that a buffered write takes in addition to its content. */
const WRITE_OVERHEAD_BYTES = 128;

export type SocketListener = {
  receive(chunk: Buffer): void;
  /** Called when `unsentBytes` has returned to 0. */
  drained(): void;
};

/** Reads one client's input, writes its replies, and measures the memory of those that are unsent. */
export class ClientSocket {
  readonly #socket: Duplex;
  #bufferedWrites = 0;

  constructor(socket: Duplex, listener: SocketListener) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      listener.receive(chunk);
      // The stream would otherwise schedule a tick for each chunk, only to make this call.
      socket.read(0);
    });
    socket.on('drain', () => {
      this.#bufferedWrites = 0;
      listener.drained();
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
