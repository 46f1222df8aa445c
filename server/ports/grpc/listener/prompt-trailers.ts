import type { OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { clearImmediate, setImmediate } from 'node:timers';

/** The encoding that a Writable passes to `_write` with a Buffer. Node's types omit it. */
const BUFFER_ENCODING = 'buffer' as BufferEncoding;

/** The private fields of a Node.js Immediate that this file reads. */
type QueuedImmediate = NodeJS.Immediate & {
  readonly _idlePrev?: QueuedImmediate | null;
  readonly _argv?: readonly unknown[];
};

/**
 * Ends a response so that its headers, `body` and non-empty `trailers` leave in one socket write.
 * Call it right after `respond` with `waitForTrailers`.
 *
 * Node.js normally writes the trailers separately. If the server dies between the two writes, the
 * client has seen headers, and gRPC no longer retries the call.
 */
export function endWithTrailers(
  stream: ServerHttp2Stream,
  body: Buffer,
  trailers: OutgoingHttpHeaders,
): void {
  stream.on('wantTrailers', () => {
    sendTrailersNow(stream, trailers);
  });
  // With `end(body)`, Node.js would mark the end of the body only after writing it. It would also
  // create an unused Error for every call, because the stream closes before that write completes.
  stream._write(body, BUFFER_ENCODING, () => undefined);
  stream.end();
}

/**
 * Node.js submits trailers in an Immediate. This function runs that Immediate at once; nghttp2 allows
 * trailers to be submitted at this point. If the private fields change, the Immediate runs as usual.
 */
function sendTrailersNow(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders): void {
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
