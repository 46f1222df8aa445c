import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { Metadata, status, type MethodDefinition } from '@grpc/grpc-js';
import type { CallEnvelope } from '../proto/gen/raft/v1/call.ts';
import {
  CallReader,
  firstFrame,
  lastFrame,
  messageFrame,
  SIGN_OF_LIFE,
} from '../server/raft/transport/call-frames.ts';
import type { CallEnd } from './errors/failure.ts';

type Events<Response> = {
  metadata: [metadata: Metadata];
  data: [response: Response];
  drain: [];
  status: [end: CallEnd];
};

/** How often it is looked whether anything has come. */
const LOOK_MS = 1_000;
/** A server that was silent for so many looks is asked whether it is alive. */
const LOOKS_UNTIL_ASKED = 4;
/** One that does not say so by then is taken for gone. A process that froze keeps its connections. */
const LOOKS_UNTIL_LOST = 7;

/** A streaming call that has its connection for itself; to its owner it is like one of grpc-js. */
export class DirectCall<Request, Response> extends EventEmitter<Events<Response>> {
  readonly #socket: Socket;
  readonly #method: MethodDefinition<Request, Response>;
  readonly #watch: NodeJS.Timeout;
  #silentLooks = 0;
  #bytesHeard = 0;
  #ended = false;

  /** `socket`: greeted. */
  constructor(socket: Socket, method: MethodDefinition<Request, Response>, metadata: Metadata) {
    super();
    this.#socket = socket;
    this.#method = method;
    const reader = new CallReader({
      begun: (envelope) => {
        if (!this.#ended) this.emit('metadata', Metadata.fromHttp2Headers(envelope.metadata));
      },
      message: (bytes) => {
        this.#receive(bytes);
      },
      ended: (envelope) => {
        this.#end(endOf(envelope));
      },
      signOfLife: () => undefined,
    });
    socket.on('data', (piece) => {
      const objection = reader.read(piece);
      if (objection !== undefined) this.#lose(`the server sent ${objection}`);
    });
    socket.on('drain', () => {
      this.emit('drain');
    });
    socket.on('error', ({ message }) => {
      this.#lose(message);
    });
    socket.on('close', () => {
      this.#lose('the server hung up');
    });
    this.#watch = setInterval(() => {
      this.#look();
    }, LOOK_MS);
    // Outstanding operations keep the process alive, not the look at how they are doing.
    this.#watch.unref();
    socket.write(firstFrame({ path: method.path, metadata }));
  }

  /** Sends a request; false: the next ones should wait for `drain`. */
  write(request: Request): boolean {
    return this.#socket.write(messageFrame(this.#method.requestSerialize(request)));
  }

  /** Nothing more will be sent. What is under way is still answered. */
  end(): void {
    this.#socket.write(lastFrame());
  }

  /** Ends the call now. Nothing follows. */
  cancel(): void {
    this.#ended = true;
    clearInterval(this.#watch);
    this.#socket.destroy();
  }

  #receive(bytes: Buffer): void {
    if (this.#ended) return;
    let response: Response;
    try {
      response = this.#method.responseDeserialize(bytes);
    } catch {
      this.#lose('the server sent an answer that cannot be read');
      return;
    }
    this.emit('data', response);
  }

  #look(): void {
    const { bytesRead } = this.#socket;
    this.#silentLooks = bytesRead === this.#bytesHeard ? this.#silentLooks + 1 : 0;
    this.#bytesHeard = bytesRead;
    if (this.#silentLooks === LOOKS_UNTIL_ASKED) this.#socket.write(SIGN_OF_LIFE);
    if (this.#silentLooks === LOOKS_UNTIL_LOST) this.#lose('the server does not answer');
  }

  #lose(details: string): void {
    this.#end({ code: status.UNAVAILABLE, details, metadata: new Metadata() });
  }

  #end(end: CallEnd): void {
    if (this.#ended) return;
    this.cancel();
    this.emit('status', end);
  }
}

function endOf({ status: code, details, metadata }: CallEnvelope): CallEnd {
  return { code, details, metadata: Metadata.fromHttp2Headers(metadata) };
}
