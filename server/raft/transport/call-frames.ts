import { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import type { Metadata } from '@grpc/grpc-js';
import { CallEnvelope } from '../../../proto/gen/raft/v1/call.ts';
import { FRAME_BYTES_MAX, FrameReader, LENGTH_BYTES } from './codec/frame-reader.ts';

/** What TLS calls direct calls (ALPN); see proto/raft/v1/call.proto. */
export const CALL_PROTOCOL = 'atomicraft-call';
/**
 * What both ends say first. Frames between servers, HTTP/2 and TLS begin with another byte; and it is as long
 * as the greeting of HTTP/2, so that whoever waits for that one sees at once that it does not come.
 */
export const CALL_GREETING = Buffer.from('\x01atomicraft direct call\n', 'latin1');

/** Asks for a sign of life, and is one. */
export const SIGN_OF_LIFE = Buffer.alloc(LENGTH_BYTES);

/** What a frame holds, by its first byte. */
const MESSAGE = 0;
const FIRST = 1;
const LAST = 2;
const KIND_BYTES = 1;

/** What a direct call consists of, in this order. */
export type CallFrames = {
  begun(envelope: CallEnvelope): void;
  message(bytes: Buffer): void;
  ended(envelope: CallEnvelope): void;
  /** At any time: the other end is alive, or asks whether this one is. */
  signOfLife(): void;
};

/** Longer ones are refused. */
export type CallLimits = { readonly messageBytesMax: number; readonly envelopeBytesMax: number };

const NO_LIMITS: CallLimits = {
  messageBytesMax: FRAME_BYTES_MAX - KIND_BYTES,
  envelopeBytesMax: FRAME_BYTES_MAX - KIND_BYTES,
};

type Words = Partial<Omit<CallEnvelope, 'metadata'>> & { readonly metadata?: Metadata };

/** Greets; resolves with whether the other end knows direct calls, false also when it hangs up. */
export function greet(socket: Socket): Promise<boolean> {
  return new Promise((resolve) => {
    const settle = (isKnown: boolean): void => {
      socket.off('readable', look);
      socket.off('end', hungUp);
      socket.off('close', hungUp);
      resolve(isKnown);
    };
    const look = (): void => {
      const greeting: unknown = socket.read(CALL_GREETING.length);
      if (greeting instanceof Buffer) settle(greeting.equals(CALL_GREETING));
    };
    const hungUp = (): void => {
      settle(false);
    };
    socket.on('readable', look);
    socket.on('end', hungUp);
    socket.on('close', hungUp);
    socket.write(CALL_GREETING);
  });
}

export function messageFrame(message: Uint8Array): Buffer {
  return frame(MESSAGE, message);
}

export function firstFrame(words: Words): Buffer {
  return frame(FIRST, encoded(words));
}

export function lastFrame(words: Words = {}): Buffer {
  return frame(LAST, encoded(words));
}

/** Cuts what comes on the connection of a direct call into what it means. */
export class CallReader {
  readonly #reader: FrameReader;
  readonly #frames: CallFrames;
  readonly #limits: CallLimits;
  #objection: string | undefined;

  constructor(frames: CallFrames, limits = NO_LIMITS) {
    this.#frames = frames;
    this.#limits = limits;
    this.#reader = new FrameReader(limits.envelopeBytesMax + KIND_BYTES);
  }

  /** What the frame that is not whole yet costs. */
  get held(): number {
    return this.#reader.held;
  }

  /** Why nothing more can be read, if that is so. */
  read(piece: Buffer): string | undefined {
    const isReadable = this.#reader.read(piece, this.#take);
    return (
      this.#objection ?? (isReadable ? undefined : tooLong(this.#reader.frameBytesMax - KIND_BYTES))
    );
  }

  readonly #take = (bytes: Buffer): void => {
    if (this.#objection !== undefined) return;
    const [kind] = bytes;
    if (kind === undefined) {
      this.#frames.signOfLife();
      return;
    }
    const content = bytes.subarray(KIND_BYTES);
    if (kind === MESSAGE) this.#frames.message(content);
    else this.#open(kind, content);
  };

  #open(kind: number, bytes: Buffer): void {
    const { envelopeBytesMax, messageBytesMax } = this.#limits;
    if (bytes.length > envelopeBytesMax) {
      this.#objection = tooLong(envelopeBytesMax);
      return;
    }
    const envelope = envelopeFrom(bytes);
    if (envelope === undefined || kind > LAST) {
      this.#objection = 'what cannot be read';
    } else if (kind === LAST) {
      this.#frames.ended(envelope);
    } else {
      this.#reader.frameBytesMax = messageBytesMax + KIND_BYTES;
      this.#frames.begun(envelope);
    }
  }
}

function tooLong(bytesMax: number): string {
  return `a message of more than ${bytesMax} bytes`;
}

function envelopeFrom(bytes: Uint8Array): CallEnvelope | undefined {
  try {
    return CallEnvelope.decode(bytes);
  } catch {
    return undefined;
  }
}

function frame(kind: number, content: Uint8Array): Buffer {
  const length = KIND_BYTES + content.length;
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES + length);
  bytes.writeUInt32BE(length, 0);
  bytes[LENGTH_BYTES] = kind;
  bytes.set(content, LENGTH_BYTES + KIND_BYTES);
  return bytes;
}

function encoded({ metadata, ...rest }: Words): Uint8Array {
  const headers = Object.entries(metadata?.toHttp2Headers() ?? {});
  const texts = headers.map(([name, value]) => [name, String(value)] as const);
  const envelope = { ...rest, metadata: Object.fromEntries(texts) };
  return CallEnvelope.encode(CallEnvelope.fromPartial(envelope)).finish();
}
