import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { isPlain, UnaryCall, type UnaryHandler, type UnaryMethod } from './unary-call.ts';

/** Handlers by method name in the service definition. */
export type UnaryHandlers = Readonly<Record<string, UnaryHandler>>;

/**
 * The unary fast path: serves simple unary calls directly from their HTTP/2 streams, which takes a
 * third less CPU than grpc-js. Streaming, compressed and large calls still go to grpc-js.
 */
export class UnaryCalls {
  readonly #methods = new Map<string, UnaryMethod>();

  add(definition: ServiceDefinition, handlers: UnaryHandlers): void {
    for (const [name, handler] of Object.entries(handlers)) {
      const method = definition[name];
      if (method !== undefined) this.#methods.set(method.path, { ...method, handler });
    }
  }

  /** Handles a call, or calls `handOver` as soon as it is clear that grpc-js must handle it. */
  handle(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, handOver: () => void): void {
    const method = this.#methods.get(headers[':path'] ?? '');
    if (method === undefined || !isPlain(headers)) handOver();
    else new UnaryCall(stream, headers, method, handOver);
  }
}
