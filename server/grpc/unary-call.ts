import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { status, type Metadata, type MethodDefinition, type StatusObject } from '@grpc/grpc-js';
import { PREFIX_BYTES } from './unfinished-messages.ts';

/** The view of a unary call that handlers receive. */
export type HandledCall<Request> = {
  readonly request: Request;
  readonly metadata: Pick<Metadata, 'get'>;
  /** The caller's timeout from the grpc-timeout header, if any. */
  readonly timeoutMs: number | undefined;
  /** Sets the metadata that is sent before the response. */
  sendMetadata(metadata: Metadata): void;
};

type UnaryCallback = (error: StatusObject | null, response?: unknown) => void;
export type UnaryHandler = (call: HandledCall<never>, respond: UnaryCallback) => void;
export type UnaryMethod = MethodDefinition<unknown, unknown> & { readonly handler: UnaryHandler };

/** Far above any valid request. Nothing else limits the buffer of an unfinished unary call. */
const REQUEST_BYTES_MAX = 1_024;

const TIMEOUT = /^(\d{1,8})([HMSmun])$/;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 0.001,
  n: 0.000_001,
};

const RESPONSE_HEADERS = { ':status': 200, 'content-type': 'application/grpc+proto' } as const;
const WITH_TRAILERS = { waitForTrailers: true } as const;
const OK_TRAILERS = { 'grpc-status': '0' } as const;

const NOTHING = Buffer.alloc(0);

/** Whether a call uses no optional gRPC feature other than a deadline. */
export function isPlain(headers: IncomingHttpHeaders): boolean {
  const { 'content-type': type = '', 'grpc-encoding': encoding, 'grpc-timeout': timeout } = headers;
  return (
    type.startsWith('application/grpc') &&
    (encoding === undefined || encoding === 'identity') &&
    (timeout === undefined || TIMEOUT.test(String(timeout)))
  );
}

/** One unary gRPC call on an HTTP/2 stream: a request, then a response and a status. */
export class UnaryCall implements HandledCall<never> {
  request!: never;
  readonly metadata = { get: (key: string) => textOf(this.#headers[key]) };
  readonly #stream: ServerHttp2Stream;
  readonly #headers: IncomingHttpHeaders;
  readonly #method: UnaryMethod;
  #received: Buffer = NOTHING;
  #responseHeaders: OutgoingHttpHeaders = RESPONSE_HEADERS;
  #hasResponded = false;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, method: UnaryMethod) {
    this.#stream = stream;
    this.#headers = headers;
    this.#method = method;
    stream.on('data', (chunk: Buffer) => {
      this.#receive(chunk);
    });
    stream.on('end', () => {
      this.#serve();
    });
  }

  get timeoutMs(): number | undefined {
    const [, amount, unit = ''] = TIMEOUT.exec(String(this.#headers['grpc-timeout'])) ?? [];
    return amount === undefined ? undefined : Number(amount) * (UNIT_MS[unit] ?? 0);
  }

  sendMetadata(metadata: Metadata): void {
    this.#responseHeaders = { ...RESPONSE_HEADERS, ...metadata.toHttp2Headers() };
  }

  #receive(chunk: Buffer): void {
    if (this.#hasResponded) return;
    // Copy, because the chunk is a view that would keep the whole socket read buffer alive.
    this.#received = Buffer.concat([this.#received, chunk]);
    if (this.#received.length <= REQUEST_BYTES_MAX) return;
    this.#reject(
      status.RESOURCE_EXHAUSTED,
      `the request is larger than ${REQUEST_BYTES_MAX} bytes`,
    );
  }

  #serve(): void {
    if (this.#hasResponded) return;
    const message = messageIn(this.#received);
    if (message === undefined) {
      this.#reject(status.INTERNAL, 'expected exactly one uncompressed message');
      return;
    }
    try {
      // The method's deserializer returns the request type of its handler.
      this.request = this.#method.requestDeserialize(message) as never;
    } catch {
      this.#reject(status.INTERNAL, 'cannot decode the request');
      return;
    }
    try {
      this.#method.handler(this, (error, response) => {
        if (error !== null) this.#send(trailersOf(error));
        else this.#send(OK_TRAILERS, framed(this.#method.responseSerialize(response)));
      });
    } catch {
      this.#reject(status.UNKNOWN, 'internal error');
    }
  }

  #reject(code: status, details: string): void {
    this.#send(trailersOf({ code, details }));
  }

  #send(trailers: OutgoingHttpHeaders, message?: Buffer): void {
    const stream = this.#stream;
    this.#hasResponded = true;
    if (stream.destroyed || stream.closed) return;
    stream.respond(this.#responseHeaders, WITH_TRAILERS);
    stream.once('wantTrailers', () => {
      stream.sendTrailers(trailers);
    });
    stream.end(message);
  }
}

/** Returns the message if `received` holds exactly one uncompressed gRPC message. */
function messageIn(received: Buffer): Buffer | undefined {
  if (received.length < PREFIX_BYTES || received[0] !== 0) return undefined;
  const message = received.subarray(PREFIX_BYTES);
  return message.length === received.readUInt32BE(1) ? message : undefined;
}

function framed(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, PREFIX_BYTES);
  return frame;
}

function trailersOf(
  error: Pick<StatusObject, 'code' | 'details'> & Partial<StatusObject>,
): OutgoingHttpHeaders {
  return {
    ...error.metadata?.toHttp2Headers(),
    'grpc-status': String(error.code),
    'grpc-message': encodeURI(error.details),
  };
}

function textOf(header: string | string[] | undefined): string[] {
  return typeof header === 'string' ? [header] : (header ?? []);
}
