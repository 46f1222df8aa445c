import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { isPlain, UnaryCall, type UnaryHandler, type UnaryMethod } from './unary-call.ts';

/** Handlers by the names that their methods have in a service definition. */
export type UnaryHandlers = Readonly<Record<string, UnaryHandler>>;

/**
 * Answers unary calls from the streams of HTTP/2 themselves. Through grpc-js a call costs its server half
 * as much again. It still gets all streaming calls, and those that ask for more than most do.
 */
export class UnaryCalls {
  readonly #methods = new Map<string, UnaryMethod>();

  add(definition: ServiceDefinition, handlers: UnaryHandlers): void {
    for (const [name, handler] of Object.entries(handlers)) {
      const method = definition[name];
      if (method !== undefined) this.#methods.set(method.path, { ...method, handler });
    }
  }

  /** Answers a call, or returns false: it is for grpc-js. */
  take(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): boolean {
    const method = this.#methods.get(headers[':path'] ?? '');
    if (method === undefined || !isPlain(headers)) return false;
    new UnaryCall(stream, headers, method);
    return true;
  }
}
