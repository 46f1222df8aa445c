import type { Socket } from 'node:net';
import { FrameDecoder } from '../codec/frame-decoder.ts';
import { FrameEncoder } from '../codec/frame-encoder.ts';
import { FRAME_BYTES_MAX, FrameReader } from '../codec/frame-reader.ts';
import { hangUp } from './hang-up.ts';
import type { HeldBytes } from '../../../grpc/held-bytes.ts';
import type { TransportContext } from './transport-context.ts';
import type { Frame, ReceivedFrame } from '../codec/wire-frame.ts';

/** What TLS calls this protocol (ALPN). Without TLS a connection is known by its first byte. */
export const PEER_PROTOCOL = 'atomicraft-peer';
/** After so long without a word the system asks whether the other machine is still there. */
const QUIET_MAX_MS = 20_000;
/** Room for a greeting that names a thousand nodes. */
const GREETING_BYTES_MAX = 262_144;

export type ChannelEvents = {
  received(frame: ReceivedFrame): void;
  /** The network takes more again. */
  drained(): void;
  /** The connection ended or broke; called once, and not after `hangUp` or `destroy`. */
  ended(reason: string): void;
};

/** Frames to and from another server over one connection, whoever made it. */
export class PeerChannel {
  /** Whose end this is, for people. */
  readonly address: string;
  readonly #context: TransportContext;
  readonly #socket: Socket;
  readonly #events: ChannelEvents;
  readonly #encoder = new FrameEncoder();
  readonly #decoder = new FrameDecoder();
  readonly #reader = new FrameReader(GREETING_BYTES_MAX);
  /** Where it is counted what the other end has begun to send. */
  #account: HeldBytes<Socket>;
  #isKnown = false;
  #held = 0;
  #framesReceived = 0;
  #closed = false;

  constructor(context: TransportContext, socket: Socket, events: ChannelEvents) {
    this.#context = context;
    this.#socket = socket;
    this.#events = events;
    this.#account = context.heldByStrangers;
    this.address = socket.remoteAddress ?? 'somebody';
    socket.setNoDelay(true);
    socket.setKeepAlive(true, QUIET_MAX_MS);
    socket.on('data', (piece: Buffer) => {
      this.#receive(piece);
    });
    socket.on('drain', () => {
      if (!this.#closed) events.drained();
    });
    socket.on('error', (error) => {
      this.#end(error.message);
    });
    socket.on('close', () => {
      this.#hold(0);
      this.#end('the other server hung up');
    });
  }

  /** Whether the network takes more; what is written all the same waits in memory. */
  get isWritable(): boolean {
    return !this.#socket.writableNeedDrain;
  }

  /** How many have come, empty ones too: signs of life. */
  get framesReceived(): number {
    return this.#framesReceived;
  }

  write(frame: Frame): void {
    if (this.#closed) return;
    const bytes = this.#encoder.encodeWithLength(frame);
    const { traffic } = this.#context;
    traffic.count('framesSent');
    traffic.count('bytesSent', bytes.length);
    traffic.count('messagesSent', frame.messages?.length ?? 0);
    this.#socket.write(bytes);
  }

  /** The other end has greeted: from here on its messages are read, too, and it may send long frames. */
  know(): void {
    if (this.#isKnown) return;
    this.#isKnown = true;
    this.#hold(0);
    this.#account = this.#context.held;
    this.#reader.frameBytesMax = FRAME_BYTES_MAX;
  }

  /** Ends the connection once all that was written has left. */
  hangUp(): void {
    if (this.#closed) return;
    this.#closed = true;
    hangUp(this.#socket, this.#context.clock);
  }

  destroy(): void {
    this.#closed = true;
    this.#socket.destroy();
  }

  #receive(piece: Buffer): void {
    // What still comes after we hung up is taken all the same: what we said last would be lost otherwise.
    if (this.#closed) return;
    this.#context.traffic.count('bytesReceived', piece.length);
    if (this.#reader.read(piece, this.#take)) {
      this.#hold(this.#reader.held);
      return;
    }
    this.#end('a frame that is too long');
    this.#socket.destroy();
  }

  readonly #take = (bytes: Buffer): void => {
    if (this.#closed) return;
    const { traffic } = this.#context;
    this.#framesReceived++;
    traffic.count('framesReceived');
    if (bytes.length === 0) return;
    const frame = this.#isKnown ? this.#decoder.decode(bytes) : this.#decoder.decodeGreeting(bytes);
    for (const reason of frame.malformed) {
      traffic.warn('malformed', 'dropped what is not valid', this.address, reason);
    }
    this.#events.received(frame);
  };

  #hold(bytes: number): void {
    if (bytes === this.#held) return;
    this.#account.change(this.#socket, bytes - this.#held);
    this.#held = bytes;
  }

  #end(reason: string): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#events.ended(reason);
  }
}
