import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import { PIECE_BYTES, type HeldBytes } from './held-bytes.ts';

/** Before each gRPC message: whether it is compressed, and its length in four bytes. */
export const PREFIX_BYTES = 5;

/** Whether the server has ended the call with a trailers-only response. */
export function isRejected(stream: ServerHttp2Stream): boolean {
  return stream.headersSent && 'grpc-status' in stream.sentHeaders;
}

/** Bounds what grpc-js keeps of messages that their callers have not finished. */
export class UnfinishedMessages {
  readonly #held: Pick<HeldBytes<Http2Session>, 'change'>;

  constructor(held: Pick<HeldBytes<Http2Session>, 'change'>) {
    this.#held = held;
  }

  /** Watches a call that grpc-js has begun to read. */
  watch(stream: ServerHttp2Stream): void {
    const { session } = stream;
    // A call that it has refused is read by nobody.
    if (session === undefined || stream.readableFlowing === null) return;
    const message = new PartialMessage();
    let isHeld = false;
    stream.on('data', (piece: Buffer) => {
      // grpc-js discards the data of a rejected call.
      if (!isHeld && isRejected(stream)) return;
      const more = message.add(piece);
      if (more === 0) return;
      if (!isHeld) {
        isHeld = true;
        stream.once('close', () => {
          this.#held.change(session, -message.held);
        });
      }
      this.#held.change(session, more);
    });
  }
}

/** How much of a message has come on one stream. */
class PartialMessage {
  /** 0 when the last message is whole. */
  held = 0;
  #prefixBytes = 0;
  #length = 0;
  #left = 0;

  /** Takes the next piece, which may end several messages; returns by how much `held` has changed. */
  add(piece: Buffer): number {
    const before = this.held;
    let begin = 0;
    let at = 0;
    while (at < piece.length) {
      if (this.#left === 0) {
        this.#readPrefix(piece[at++] ?? 0);
      } else {
        const taken = Math.min(this.#left, piece.length - at);
        at += taken;
        this.#left -= taken;
      }
      if (this.#left > 0 || this.#prefixBytes > 0) continue;
      this.held = 0;
      begin = at;
    }
    if (begin < piece.length) this.held += piece.length - begin + PIECE_BYTES;
    return this.held - before;
  }

  #readPrefix(byte: number): void {
    this.#length = this.#prefixBytes === 0 ? 0 : this.#length * 256 + byte;
    this.#prefixBytes++;
    if (this.#prefixBytes < PREFIX_BYTES) return;
    this.#prefixBytes = 0;
    this.#left = this.#length;
  }
}
