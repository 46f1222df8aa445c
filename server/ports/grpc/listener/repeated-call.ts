// Starting and ending a call is a quarter of a member's time for a message of 64 adds. So a busy
// caller may send its next requests in the same call. They are admitted with the first one, which
// is why the call soon ends: an overload, a GOAWAY or a shutdown then affects it as it does any other.
import type { Duplex } from 'node:stream';
import type { sendUnaryData } from '@grpc/grpc-js';
import type { Clock } from '../../../raft/clock/clock.ts';
import { heldBytesOf } from './request-reader.ts';
import type { ServedCall } from './served-call.ts';

/** The first response after this time is the last one. Clients know the number from atomic.proto. */
const REPEAT_MS = 100;

/**
 * Makes each message of a stream its `request`, and has `start` serve that as a unary call, one at a
 * time. An error ends the stream.
 */
export function repeatCall(
  stream: Duplex & { request?: unknown },
  served: ServedCall,
  clock: Pick<Clock, 'now'>,
  start: (done: sendUnaryData<Buffer>) => void,
): void {
  const endsAt = clock.now() + REPEAT_MS;
  // As for a unary call, a caller that sends nothing has stalled.
  served.isReceiving = true;
  const send = (response?: Buffer | null): void => {
    // The caller can have the response, and rely on its time, long before the write calls back.
    const isLast = clock.now() >= endsAt;
    stream.write(response, () => {
      served.sent(response?.length ?? 0);
      served.isReceiving = !stream.readableEnded;
      if (stream.readableEnded || isLast) stream.end();
      else stream.resume();
    });
  };
  stream.on('data', (request: Buffer) => {
    stream.pause();
    served.isReceiving = false;
    stream.request = request;
    start((error, response) => {
      served.release(heldBytesOf(request.length));
      stream.request = served.request = undefined;
      if (error === null) send(response);
      else stream.emit('error', error);
    });
  });
  stream.on('end', () => {
    // A stream can emit its end while it is paused for its last request.
    if (!stream.isPaused()) stream.end();
  });
}
