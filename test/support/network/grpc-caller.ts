import { once } from 'node:events';
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { grpcFrame, openHttp2 } from './greedy-callers.ts';

const PREFIX_BYTES = 5;

/** How a call has ended. `response` is its only message, or empty if it had none. */
export type CallEnding = {
  readonly code: number;
  readonly details: string;
  readonly response: Buffer;
};

/** One HTTP/2 connection for gRPC calls with exact headers. It never reconnects or retries. */
export class GrpcCaller implements Disposable {
  readonly session: ClientHttp2Session;
  readonly closed: Promise<unknown>;

  constructor(...how: Parameters<typeof openHttp2>) {
    this.session = openHttp2(...how);
    this.closed = new Promise((resolve) => this.session.once('close', resolve));
  }

  begin(path: string, headers: object = {}): ClientHttp2Stream {
    const usual = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    return this.session.request({ ...usual, ...headers }).on('error', () => undefined);
  }

  /** Without `message`, the call sends only its headers. */
  call(path: string, message?: Uint8Array, headers: object = {}): Promise<CallEnding> {
    const stream = this.begin(path, headers);
    if (message !== undefined) stream.end(grpcFrame(message));
    return endingOf(stream);
  }

  [Symbol.dispose](): void {
    this.session.destroy();
  }
}

/** Reads a call that has just begun to its end. */
export async function endingOf(stream: ClientHttp2Stream): Promise<CallEnding> {
  const ending: IncomingHttpHeaders = {};
  const chunks: Buffer[] = [];
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  for (const event of ['response', 'trailers']) {
    stream.on(event, (received: IncomingHttpHeaders) => Object.assign(ending, received));
  }
  await once(stream, 'end');
  return {
    code: Number(ending['grpc-status']),
    details: decodeURI(String(ending['grpc-message'])),
    response: Buffer.concat(chunks).subarray(PREFIX_BYTES),
  };
}
