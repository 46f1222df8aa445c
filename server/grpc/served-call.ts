import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { Metadata, status, type MethodDefinition, type StatusObject } from '@grpc/grpc-js';
import type { CallEnvelope } from '../../proto/gen/raft/v1/call.ts';
import type { Clock } from '../raft/node/clock.ts';
import {
  CallReader,
  firstFrame,
  lastFrame,
  messageFrame,
  SIGN_OF_LIFE,
  type CallLimits,
} from '../raft/transport/call-frames.ts';
import { hangUp } from '../raft/transport/peer/hang-up.ts';
import type { HeldBytes } from '../raft/transport/peer/held-bytes.ts';

/** For a caller that is behind to take its last answers. */
const LINGER_MS = 10_000;

type Events = {
  data: [request: unknown];
  /** The caller sends nothing more. */
  end: [];
  /** The caller takes more again. */
  drain: [];
  /** The caller has gone without an answer. */
  cancelled: [];
  error: [end: StatusObject];
};

export type StreamingMethod = MethodDefinition<unknown, unknown> & {
  readonly handler: (call: ServedCall) => void;
};

export type ServedCallTools = {
  readonly clock: Pick<Clock, 'after'>;
  /** Where it is counted what callers have sent of messages that are not whole yet. */
  readonly held: Pick<HeldBytes<Socket>, 'change'>;
  readonly limits: CallLimits;
  /** The method that the caller has named, or why it is not served. */
  readonly find: (path: string) => StreamingMethod | StatusObject;
  /** The caller has said what it wants. */
  readonly begun: () => void;
};

/**
 * A streaming call that has its connection for itself. To its handler it is like one of grpc-js, as far
 * as ours need that; to emit an error ends it with that status.
 */
export class ServedCall extends EventEmitter<Events> {
  metadata = new Metadata();
  readonly #socket: Socket;
  readonly #tools: ServedCallTools;
  readonly #reader: CallReader;
  #method: StreamingMethod | undefined;
  #hasAnswered = false;
  #held = 0;
  /** Whether this end is alive, since it last said so. */
  #isAsked = false;
  #closed = false;

  /** `socket`: greeted. */
  constructor(socket: Socket, tools: ServedCallTools) {
    super();
    this.#socket = socket;
    this.#tools = tools;
    const frames = {
      begun: (envelope: CallEnvelope) => {
        this.#begin(envelope);
      },
      message: (bytes: Buffer) => {
        this.#receive(bytes);
      },
      ended: () => {
        this.emit('end');
      },
      signOfLife: () => {
        this.#isAsked = true;
      },
    };
    this.#reader = new CallReader(frames, tools.limits);
    this.on('error', (end) => {
      this.#end(end);
    });
    socket.on('data', (piece: Buffer) => {
      this.#read(piece);
    });
    socket.on('drain', () => {
      this.emit('drain');
    });
    socket.on('close', () => {
      this.#hold(0);
      this.#closed = true;
      this.emit('cancelled');
    });
  }

  /** Before the first answer; otherwise that is sent without. */
  sendMetadata(metadata: Metadata): void {
    this.#hasAnswered = true;
    this.#write(firstFrame({ metadata }));
  }

  /** Sends an answer; false: the next ones should wait for `drain`. */
  write(response: unknown): boolean {
    if (this.#method === undefined) return false;
    if (!this.#hasAnswered) this.sendMetadata(new Metadata());
    return this.#write(messageFrame(this.#method.responseSerialize(response)));
  }

  /** Takes no requests until `resume`. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  end(): void {
    this.#end({ code: status.OK, details: '', metadata: new Metadata() });
  }

  #begin({ path, metadata }: CallEnvelope): void {
    if (this.#closed || this.#method !== undefined) return;
    this.#tools.begun();
    this.metadata = Metadata.fromHttp2Headers(metadata);
    const found = this.#tools.find(path);
    if ('handler' in found) {
      this.#method = found;
      found.handler(this);
    } else {
      this.#end(found);
    }
  }

  #read(piece: Buffer): void {
    // What still comes after the end is taken all the same: what was said last would be lost otherwise.
    if (this.#closed) return;
    const objection = this.#reader.read(piece);
    if (objection !== undefined) {
      this.#refuse(status.RESOURCE_EXHAUSTED, objection);
      return;
    }
    this.#hold(this.#reader.held);
    // Once for all that came, and not to a caller that does not take what it is told.
    if (this.#isAsked && !this.#socket.writableNeedDrain) this.#write(SIGN_OF_LIFE);
    this.#isAsked = false;
  }

  #receive(bytes: Buffer): void {
    if (this.#closed) return;
    if (this.#method === undefined) {
      this.#refuse(status.INTERNAL, 'a call must begin with an envelope');
      return;
    }
    let request: unknown;
    try {
      request = this.#method.requestDeserialize(bytes);
    } catch {
      this.#refuse(status.INTERNAL, 'the request cannot be read');
      return;
    }
    this.emit('data', request);
  }

  #refuse(code: status, details: string): void {
    this.emit('error', { code, details, metadata: new Metadata() });
  }

  #write(frame: Uint8Array): boolean {
    return !this.#closed && this.#socket.write(frame);
  }

  #end({ code, details, metadata }: StatusObject): void {
    if (this.#closed) return;
    this.#write(lastFrame({ status: code, details, metadata }));
    this.#closed = true;
    this.#hold(0);
    this.#socket.resume();
    hangUp(this.#socket, this.#tools.clock, LINGER_MS);
  }

  #hold(bytes: number): void {
    if (bytes === this.#held) return;
    this.#tools.held.change(this.#socket, bytes - this.#held);
    this.#held = bytes;
  }
}
