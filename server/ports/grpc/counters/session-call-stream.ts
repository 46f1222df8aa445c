// The method SessionCallStream. Its messages carry the metadata that changes from call to call.
import type { sendUnaryData } from '@grpc/grpc-js';
import { POSITION_METADATA } from '../../../../common/model/commit-position.ts';
import {
  AtomicServiceService,
  type SessionCallsRequest,
  type SessionCallsResponse,
  type SessionCallStreamRequest,
  type SessionCallStreamResponse,
} from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { UnaryCall } from './call.ts';

type Handler<Request, Response> = (call: UnaryCall<Request>, done: sendUnaryData<Response>) => void;

/** Returns the handler of one message, which `sessionCalls` serves and reports as its own call. */
export function streamed(
  sessionCalls: Handler<SessionCallsRequest, SessionCallsResponse>,
): Handler<SessionCallStreamRequest, SessionCallStreamResponse> {
  return (stream, done) => {
    const { request, identity, host, unreadMs, guard } = stream;
    const metadata: Record<string, string> = {};
    const call: UnaryCall<SessionCallsRequest> = {
      request,
      identity,
      host,
      unreadMs,
      guard,
      metadata: {
        get: (key) => (key === POSITION_METADATA ? [request.position] : stream.metadata.get(key)),
      },
      get cancelled() {
        return stream.cancelled;
      },
      once: (event, listener) => stream.once(event, listener),
      getDeadline: () => stream.getDeadline(),
      getPath: () => AtomicServiceService.sessionCalls.path,
      sendMetadata: (headers) => Object.assign(metadata, headers.getMap()),
    };
    sessionCalls(call, (error, response) => {
      done(error, response && { results: response.results, metadata });
    });
  };
}
