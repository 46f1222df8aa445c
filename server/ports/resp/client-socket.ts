import type { Buffer } from 'node:buffer';
import type { Duplex } from 'node:stream';
import type { Reply } from './protocol/reply.ts';

/** The memory that a buffered write takes in addition to its content. */
const WRITE_OVERHEAD_BYTES = 128;

/**
 * A TLS socket of Node.js 26 keeps a buffer as large as its largest write for as long as it is open,
 * and it joins the writes that it has buffered into one. With those, this fits in one TLS record.
 */
const WRITE_BYTES_MAX = 12 * 1_024;

export type SocketListener = {
  receive(chunk: Buffer): void;
  /** Called when `unsentBytes` has returned to 0. */
  drained(): void;
};

/** Reads one client's input, writes its replies, and measures the memory of those that are unsent. */
export class ClientSocket {
  readonly #socket: Duplex;
  /** The replies that wait for the socket to drain, of which the first may be partly written. */
  readonly #waiting: Reply[] = [];
  #waitingBytes = 0;
  #writtenOfFirst = 0;
  /** The calls of `write` since the client last had read everything. */
  #bufferedWrites = 0;
  #onEnded: (() => void) | undefined;

  constructor(socket: Duplex, listener: SocketListener) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      listener.receive(chunk);
      // The stream would otherwise schedule a tick for each chunk, only to make this call.
      socket.read(0);
    });
    socket.on('drain', () => {
      this.#flush();
      if (this.#bufferedWrites === 0) listener.drained();
    });
  }

  /** The replies that are buffered because the client does not read them fast enough. */
  get unsentBytes(): number {
    if (this.#bufferedWrites === 0) return 0;
    const overheadBytes = this.#bufferedWrites * WRITE_OVERHEAD_BYTES;
    return this.#socket.writableLength + this.#waitingBytes + overheadBytes;
  }

  /** Returns by how much `unsentBytes` has grown, at most. */
  write(replies: Reply): number {
    if (replies === '' || !this.#socket.writable || this.#onEnded !== undefined) return 0;
    if (this.#bufferedWrites === 0 && replies.length <= WRITE_BYTES_MAX) {
      if (this.#socket.write(replies, 'latin1')) return 0;
    } else {
      this.#enqueue(replies);
      this.#flush();
      if (!this.#socket.writableNeedDrain) return 0;
    }
    this.#bufferedWrites++;
    return replies.length + WRITE_OVERHEAD_BYTES;
  }

  /** Ends the output after the replies that have been written. */
  end(onEnded: () => void): void {
    this.#onEnded = onEnded;
    this.#flush();
  }

  #enqueue(replies: Reply): void {
    const last = this.#waiting.at(-1);
    if (last === undefined || last.length >= WRITE_BYTES_MAX) this.#waiting.push(replies);
    else this.#waiting[this.#waiting.length - 1] = last + replies;
    this.#waitingBytes += replies.length;
  }

  #flush(): void {
    const socket = this.#socket;
    for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
      if (!socket.writable || socket.writableNeedDrain) return;
      const part = first.slice(this.#writtenOfFirst, this.#writtenOfFirst + WRITE_BYTES_MAX);
      this.#writtenOfFirst += part.length;
      if (this.#writtenOfFirst === first.length) {
        this.#waiting.shift();
        this.#waitingBytes -= first.length;
        this.#writtenOfFirst = 0;
      }
      socket.write(part, 'latin1');
    }
    if (!socket.writableNeedDrain) this.#bufferedWrites = 0;
    if (this.#onEnded !== undefined) socket.end(this.#onEnded);
  }
}
