import { Buffer } from 'node:buffer';
import { PIECE_BYTES } from '../../../grpc/held-bytes.ts';

/** Before each frame: its length, the highest byte first. */
export const LENGTH_BYTES = 4;

/**
 * One entry that is too large for a frame still fits one of its own. The first byte of every length is
 * 0 so, with which neither HTTP/2 nor TLS begins: all three share a port.
 */
export const FRAME_BYTES_MAX = 0xff_ffff;

/** Cuts what comes on a connection into frames. */
export class FrameReader {
  /** Longer ones are refused from here on. */
  frameBytesMax: number;
  /** Of a frame that is not whole yet, with its length. */
  #pieces: Buffer[] = [];
  #bytes = 0;
  /** So many bytes it takes to go on. */
  #needed = LENGTH_BYTES;

  constructor(frameBytesMax = FRAME_BYTES_MAX) {
    this.frameBytesMax = frameBytesMax;
  }

  /** What the frame that is not whole yet costs. */
  get held(): number {
    return this.#bytes + this.#pieces.length * PIECE_BYTES;
  }

  /**
   * Hands on each frame that `piece` makes whole, as a view. False: what comes is too long for a frame,
   * and the connection of no further use.
   */
  read(piece: Buffer, take: (frame: Buffer) => void): boolean {
    if (this.#bytes + piece.length < this.#needed) {
      this.#pieces.push(piece);
      this.#bytes += piece.length;
      return true;
    }
    const bytes = this.#bytes === 0 ? piece : Buffer.concat([...this.#pieces, piece]);
    let at = 0;
    let end = endOfFrame(bytes, 0);
    while (end <= bytes.length) {
      if (end - at > LENGTH_BYTES + this.frameBytesMax) return false;
      take(bytes.subarray(at + LENGTH_BYTES, end));
      at = end;
      end = endOfFrame(bytes, at);
    }
    this.#needed = end - at;
    this.#bytes = bytes.length - at;
    // A view would keep all the frames before it in memory.
    this.#pieces = this.#bytes === 0 ? [] : [Buffer.from(bytes.subarray(at))];
    return this.#needed <= LENGTH_BYTES + this.frameBytesMax;
  }
}

/** Where the frame ends that begins at `at`, or at least its length. */
function endOfFrame(bytes: Buffer, at: number): number {
  const start = at + LENGTH_BYTES;
  return start > bytes.length ? start : start + bytes.readUInt32BE(at);
}
