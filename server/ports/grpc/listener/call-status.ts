import type { OutgoingHttpHeaders } from 'node:http2';
import type { StatusObject } from '@grpc/grpc-js';
import { shortened } from '../../../../common/text/shortened.ts';

/** The status with which a call ends. */
export type CallStatus = Pick<StatusObject, 'code' | 'details'> & {
  readonly metadata?: StatusObject['metadata'] | null | undefined;
};

/** The size after percent-encoding. Many gRPC clients accept only 8 KiB of trailers in total. */
const DETAILS_BYTES_MAX = 2_048;
/** A UTF-16 code unit takes at most three bytes, each of which is encoded as three characters. */
const ENCODED_BYTES_PER_UNIT_MAX = 9;

/** Returns a status text that is well formed and bounded. Every outgoing status passes through it. */
export function sendableDetails(details: string): string {
  const text = shortened(details, DETAILS_BYTES_MAX).toWellFormed();
  if (encodeURI(text).length <= DETAILS_BYTES_MAX) return text;
  return shortened(text, DETAILS_BYTES_MAX / ENCODED_BYTES_PER_UNIT_MAX);
}

/** Returns the headers of a response that has only a status. */
export function trailersOf({ code, details, metadata }: CallStatus): OutgoingHttpHeaders {
  return {
    ':status': 200,
    'content-type': 'application/grpc+proto',
    ...metadata?.toHttp2Headers(),
    'grpc-status': String(code),
    'grpc-message': encodeURI(sendableDetails(details)),
  };
}
