import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import { CHUNK_OVERHEAD_BYTES, type HeldBytes } from './held-bytes.ts';

/** The prefix of a gRPC message: a compression flag and a four-byte length. */
export const PREFIX_BYTES = 5;

/** Whether the server has ended the call with a trailers-only response. */
export function isRejected(stream: ServerHttp2Stream): boolean {
  return stream.headersSent && 'grpc-status' in stream.sentHeaders;
}

/** Limits the bytes that grpc-js buffers for partly received messages. */
export class UnfinishedMessages {
  readonly #held: Pick<HeldBytes<Http2Session>, 'change'>;

  constructor(held: Pick<HeldBytes<Http2Session>, 'change'>) {
    this.#held = held;
  }

  /** Watches a call that grpc-js has begun to read. */
  watch(stream: ServerHttp2Stream): void {
    const { session } = stream;
    // grpc-js does not read a call that it has rejected.
    if (session === undefined || stream.readableFlowing === null) return;
    const message = new PartialMessage();
    let isHeld = false;
    stream.on('data', (chunk: Buffer) => {
      // grpc-js discards the data of a rejected call.
      if (!isHeld && isRejected(stream)) return;
      const more = message.add(chunk);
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

/** Tracks how much of the current message has arrived on one stream. */
class PartialMessage {
  /** The buffered bytes, including overhead; 0 between messages. */
  held = 0;
  #prefixBytes = 0;
  #length = 0;
  #left = 0;

  /** Consumes a chunk, which may complete several messages, and returns the change in `held`. */
  add(chunk: Buffer): number {
    const before = this.held;
    let begin = 0;
    let at = 0;
    while (at < chunk.length) {
      if (this.#left === 0) {
        this.#readPrefix(chunk[at++] ?? 0);
      } else {
        const taken = Math.min(this.#left, chunk.length - at);
        at += taken;
        this.#left -= taken;
      }
      if (this.#left > 0 || this.#prefixBytes > 0) continue;
      this.held = 0;
      begin = at;
    }
    if (begin < chunk.length) this.held += chunk.length - begin + CHUNK_OVERHEAD_BYTES;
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
