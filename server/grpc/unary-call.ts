import {
  sensitiveHeaders,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { status, type Metadata, type MethodDefinition, type StatusObject } from '@grpc/grpc-js';
import { POSITION_METADATA } from '../../proto/model/commit-position.ts';
import { endWithTrailers } from './prompt-trailers.ts';
import { timeoutMsOf } from './timeout-header.ts';
import { PREFIX_BYTES } from './unfinished-messages.ts';

/** The view of a unary call that handlers receive. */
export type HandledCall<Request> = {
  readonly request: Request;
  readonly metadata: Pick<Metadata, 'get'>;
  /** The caller's timeout from the grpc-timeout header, if any. */
  readonly timeoutMs: number | undefined;
  /** Sets the metadata that is sent before a successful response. It must not change later. */
  sendMetadata(metadata: Metadata): void;
};

type CallError = Pick<StatusObject, 'code' | 'details'> & Partial<StatusObject>;
type UnaryCallback = (error: StatusObject | null, response?: unknown) => void;
export type UnaryHandler = (call: HandledCall<never>, respond: UnaryCallback) => void;
export type UnaryMethod = MethodDefinition<unknown, unknown> & { readonly handler: UnaryHandler };

/** A larger request goes to grpc-js, whose buffers count against the port's memory budget. */
const REQUEST_BYTES_MAX = 1_024;

const RESPONSE_HEADERS = { ':status': 200, 'content-type': 'application/grpc+proto' } as const;
/** gRPC does not use the date header. */
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false } as const;
const TRAILERS_ONLY = { endStream: true } as const;
const OK_TRAILERS = { 'grpc-status': '0' } as const;

const NOTHING = Buffer.alloc(0);

/** Whether a call uses no optional gRPC feature other than a deadline. */
export function isPlain(headers: IncomingHttpHeaders): boolean {
  const { 'content-type': type = '', 'grpc-encoding': encoding, 'grpc-timeout': timeout } = headers;
  return (
    type.startsWith('application/grpc') &&
    (encoding === undefined || encoding === 'identity') &&
    (timeout === undefined || timeoutMsOf(headers) !== undefined)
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

  /** @param handOver - passes the stream, with its data unread, to grpc-js. */
  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    method: UnaryMethod,
    handOver: () => void,
  ) {
    this.#stream = stream;
    this.#headers = headers;
    this.#method = method;
    const serve = (): void => {
      this.#serve();
    };
    const receive = (chunk: Buffer): void => {
      // Copy, because the chunk is a view that would keep the whole socket read buffer alive.
      this.#received = Buffer.concat([this.#received, chunk]);
      if (this.#received.length <= REQUEST_BYTES_MAX) return;
      stream.pause().off('data', receive).off('end', serve).unshift(this.#received);
      handOver();
    };
    stream.on('data', receive).on('end', serve);
  }

  get timeoutMs(): number | undefined {
    return timeoutMsOf(this.#headers);
  }

  sendMetadata(metadata: Metadata): void {
    this.#responseHeaders = responseHeadersOf(metadata);
  }

  #serve(): void {
    const message = messageIn(this.#received);
    if (message === undefined) {
      this.#reject(status.INTERNAL, 'expected exactly one uncompressed message');
      return;
    }
    try {
      // The method's deserializer returns the request type of its handler.
      this.request = this.#method.requestDeserialize(message) as never;
    } catch {
      this.#reject(
        status.INTERNAL,
        `cannot decode the request; generate the client from the .proto file of ${this.#method.path}`,
      );
      return;
    }
    try {
      this.#method.handler(this, (error, response) => {
        if (error !== null) this.#fail(error);
        else this.#succeed(framed(this.#method.responseSerialize(response)));
      });
    } catch {
      this.#reject(status.UNKNOWN, 'internal error');
    }
  }

  #reject(code: status, details: string): void {
    this.#fail({ code, details });
  }

  /** gRPC clients retry a call only if they have received no headers before its status. */
  #fail(error: CallError): void {
    if (this.#canRespond()) this.#stream.respond(trailersOf(error), TRAILERS_ONLY);
  }

  #canRespond(): boolean {
    const stream = this.#stream;
    return !stream.destroyed && !stream.closed && !stream.headersSent;
  }

  #succeed(message: Buffer): void {
    if (!this.#canRespond()) return;
    const stream = this.#stream;
    stream.respond(this.#responseHeaders, WITH_TRAILERS);
    endWithTrailers(stream, message, OK_TRAILERS);
  }
}

/** The calls of one log entry respond in a row with the same metadata. */
let latest: { readonly metadata: Metadata; readonly headers: OutgoingHttpHeaders } | undefined;

function responseHeadersOf(metadata: Metadata): OutgoingHttpHeaders {
  if (latest?.metadata !== metadata) {
    // Each position is new, so indexing it would only fill the HPACK table and slow its lookups.
    const neverIndexed = { [sensitiveHeaders]: [POSITION_METADATA] };
    const headers = { ...RESPONSE_HEADERS, ...metadata.toHttp2Headers(), ...neverIndexed };
    latest = { metadata, headers };
  }
  return latest.headers;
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

/** Returns the headers of a response that has only a status. */
export function trailersOf(error: CallError): OutgoingHttpHeaders {
  return {
    ...RESPONSE_HEADERS,
    ...error.metadata?.toHttp2Headers(),
    'grpc-status': String(error.code),
    'grpc-message': encodeURI(error.details),
  };
}

function textOf(header: string | string[] | undefined): string[] {
  return typeof header === 'string' ? [header] : (header ?? []);
}
