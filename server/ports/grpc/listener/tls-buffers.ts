import type { ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';

/** Node.js keeps up to this many buffers for each direction. */
const BUFFERS = 2;
/** The size of a buffer for input. Only the part that has been used takes memory. */
const READ_BYTES_MAX = 64 * 1_024;
/** With its framing, a piece fits into the smallest buffer for output. */
const PIECE_BYTES = 12 * 1_024;
/** The share of `CONNECTION_BYTES.tls` that is for the buffers. */
const INCLUDED_BYTES = 40 * 1_024;

/**
 * Estimates the buffers of a TLS connection. They grow to its largest read and write, and Node.js
 * frees them only with the connection.
 */
export class TlsBuffers {
  readonly #socket: Socket;
  #bytesRead: number;
  #bytesWritten: number;
  #largestRead = 0;
  #largestWrite = 0;

  /** @param socket - the TCP connection below the TLS layer, after the handshake. */
  constructor(socket: Socket) {
    this.#socket = socket;
    this.#bytesRead = socket.bytesRead;
    this.#bytesWritten = socket.bytesWritten;
  }

  /** The memory that comes on top of what every connection counts as. */
  get excessBytes(): number {
    const bytes = BUFFERS * (Math.min(this.#largestRead, READ_BYTES_MAX) + this.#largestWrite);
    return Math.max(0, bytes - INCLUDED_BYTES);
  }

  /** Call it after each read and write. Several between two calls count as one. */
  readonly observe = (): void => {
    const { bytesRead, bytesWritten } = this.#socket;
    this.#largestRead = Math.max(this.#largestRead, bytesRead - this.#bytesRead);
    this.#largestWrite = Math.max(this.#largestWrite, bytesWritten - this.#bytesWritten);
    this.#bytesRead = bytesRead;
    this.#bytesWritten = bytesWritten;
  };

  /** Writes a message so that it leaves no large buffer. Each piece takes an event loop turn. */
  writeInPieces(stream: ServerHttp2Stream, bytes: Buffer, written: () => void): void {
    // The stream would otherwise join the pieces that wait.
    Object.assign(stream, { _writev: null });
    let at = 0;
    for (; at + PIECE_BYTES < bytes.length; at += PIECE_BYTES) {
      stream.write(bytes.subarray(at, at + PIECE_BYTES), this.observe);
    }
    stream.write(bytes.subarray(at), written);
  }
}
