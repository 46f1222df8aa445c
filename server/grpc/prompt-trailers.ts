import type { OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { clearImmediate, setImmediate } from 'node:timers';

/** The private fields of a Node.js Immediate that this file reads. */
type QueuedImmediate = NodeJS.Immediate & {
  readonly _idlePrev?: QueuedImmediate | null;
  readonly _argv?: readonly unknown[];
};

/**
 * Sends non-empty trailers in the same socket write as the response. Call it from `wantTrailers`.
 *
 * Node.js submits trailers in an Immediate, so they leave one event loop turn after the headers. If
 * the server dies in between, the client has seen headers, and gRPC no longer retries the call. This
 * function runs that Immediate at once; nghttp2 allows trailers to be submitted at this point. If
 * Node.js changes its private fields, the trailers are sent as usual.
 */
export function sendTrailersNow(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders): void {
  stream.sendTrailers(trailers);
  const marker: QueuedImmediate = setImmediate(() => undefined);
  const submission = marker._idlePrev;
  clearImmediate(marker);
  if (submission?._argv?.[0] !== stream) return;
  const submit: unknown = Reflect.get(submission, '_onImmediate');
  const args = submission._argv;
  if (typeof submit !== 'function') return;
  clearImmediate(submission);
  Reflect.apply(submit, undefined, args);
}
