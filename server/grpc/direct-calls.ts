import type { Socket } from 'node:net';
import { Metadata, status, type ServiceDefinition, type StatusObject } from '@grpc/grpc-js';
import type { Clock } from '../raft/node/clock.ts';
import { greet, type CallLimits } from '../raft/transport/call-frames.ts';
import { ServedCall, type StreamingMethod } from './served-call.ts';
import type { HeldBytes } from '../raft/transport/peer/held-bytes.ts';
import { notFor, type Plane } from './caller-role.ts';

/** Handlers by the names that their methods have in a service definition. */
export type StreamingHandlers = Readonly<Record<string, StreamingMethod['handler']>>;

type DirectCallsOptions = {
  readonly clock: Pick<Clock, 'after'>;
  /** For a caller to say what it wants. */
  readonly handshakeTimeoutMs: number;
  /** Callers that are alive say so more often. */
  readonly silenceMaxMs: number;
  readonly limits: (plane: Plane) => CallLimits;
  readonly held: (plane: Plane) => Pick<HeldBytes<Socket>, 'change'>;
};

/**
 * Serves streaming calls that come on connections of their own. HTTP/2 and grpc-js would cost about as much
 * as all that a server does for a write.
 */
export class DirectCalls {
  readonly #options: DirectCallsOptions;
  readonly #methods = new Map<string, StreamingMethod>();
  /** On which nobody has said yet what it wants. */
  readonly #silent = new Set<Socket>();
  #closed = false;

  constructor(options: DirectCallsOptions) {
    this.#options = options;
  }

  add(definition: ServiceDefinition, handlers: StreamingHandlers): void {
    for (const [name, handler] of Object.entries(handlers)) {
      const method = definition[name];
      if (method !== undefined) this.#methods.set(method.path, { ...method, handler });
    }
  }

  /** Serves a new connection. */
  take(socket: Socket, plane: Plane): void {
    socket.on('error', () => undefined);
    if (this.#closed) {
      socket.destroy();
      return;
    }
    const { clock, handshakeTimeoutMs, silenceMaxMs } = this.#options;
    socket.setNoDelay(true);
    socket.setTimeout(silenceMaxMs, () => {
      socket.destroy();
    });
    this.#silent.add(socket);
    const cancelTimeout = clock.after(handshakeTimeoutMs, () => {
      if (this.#silent.has(socket)) socket.destroy();
    });
    socket.once('close', () => {
      cancelTimeout();
      this.#silent.delete(socket);
    });
    void greet(socket).then((isKnown) => {
      if (isKnown) this.#serve(socket, plane);
      else socket.destroy();
    });
  }

  /** Takes no new calls. */
  close(): void {
    this.#closed = true;
    for (const socket of this.#silent) socket.destroy();
  }

  #serve(socket: Socket, plane: Plane): void {
    const { clock, held, limits } = this.#options;
    new ServedCall(socket, {
      clock,
      held: held(plane),
      limits: limits(plane),
      find: (path) => (plane === 'stranger' ? notFor(plane) : this.#find(path)),
      begun: () => {
        this.#silent.delete(socket);
      },
    });
  }

  #find(path: string): StreamingMethod | StatusObject {
    const details = `there is no ${path} here`;
    const unknown = { code: status.UNIMPLEMENTED, details, metadata: new Metadata() };
    return this.#methods.get(path) ?? unknown;
  }
}
