import type {
  AtomicServiceServer,
  CompareExchangeRequest,
  CompareExchangeResponse,
  ExchangeRequest,
  ExchangeResponse,
  GetRequest,
  GetResponse,
  RegisterSessionRequest,
  RegisterSessionResponse,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import type { ServedGroups, ServedStream } from './groups.ts';
import { deadlineOf, type Respond, type UnaryCall, rejectInvalid } from './call.ts';
import { grpcErrorOf } from './failure.ts';
import { SessionStream, consistencyOf, type SessionCall } from './session.ts';
import { UnaryOperations, type UnaryResult } from './unary.ts';

/** Creates the streaming handler (Session) of atomic.v1.AtomicService. */
export function createAtomicStreams(groups: ServedGroups) {
  return {
    session: (call: SessionCall & ServedStream) => {
      groups.open(call, (core) => new SessionStream(call, core));
    },
  };
}

/** Creates the unary handlers of atomic.v1.AtomicService. */
export function createAtomicCalls(groups: ServedGroups) {
  return {
    get: (call: UnaryCall<GetRequest>, done: Respond<GetResponse>) => {
      const { id } = call.request;
      if (id === undefined) {
        rejectInvalid(done, 'id: required');
        return;
      }
      groups.serve(call, done, (core, reply) => {
        const consistency = consistencyOf(call.request.consistency);
        const options = { deadline: deadlineOf(call, core), consistency };
        const reading = new UnaryOperations(core).get(id, options);
        respondWith(reading, reply, ({ oldValue: value }) => ({ value }));
      });
    },
    exchange: (call: UnaryCall<ExchangeRequest>, done: Respond<ExchangeResponse>) => {
      const { id, value, writeId } = call.request;
      if (id === undefined || value === undefined) {
        rejectInvalid(done, 'id and value: required');
        return;
      }
      groups.serve(call, done, (core, reply) => {
        const options = { deadline: deadlineOf(call, core), writeId };
        const writing = new UnaryOperations(core).exchange(id, value, options);
        respondWith(writing, reply, ({ oldValue }) => ({ oldValue }));
      });
    },
    compareExchange: (
      call: UnaryCall<CompareExchangeRequest>,
      done: Respond<CompareExchangeResponse>,
    ) => {
      const { id, expectedValue, newValue, writeId } = call.request;
      if (id === undefined || expectedValue === undefined || newValue === undefined) {
        rejectInvalid(done, 'id, expected_value and new_value: required');
        return;
      }
      groups.serve(call, done, (core, reply) => {
        const options = { deadline: deadlineOf(call, core), writeId };
        const request = { id, expectedValue, newValue };
        const writing = new UnaryOperations(core).compareExchange(request, options);
        respondWith(writing, reply, (result) => ({
          exchanged: result.done,
          oldValue: result.oldValue,
        }));
      });
    },
    registerSession: (
      call: UnaryCall<RegisterSessionRequest>,
      done: Respond<RegisterSessionResponse>,
    ) => {
      groups.serve(call, done, (core, reply) => {
        core.registerSession({
          deadline: deadlineOf(call, core),
          succeeded: (sessionId) => {
            reply(null, { sessionId });
          },
          failed: (failure) => {
            reply(grpcErrorOf(failure));
          },
        });
      });
    },
  } satisfies Partial<AtomicServiceServer>;
}

function respondWith<Response>(
  operation: Promise<UnaryResult>,
  done: Respond<Response>,
  responseOf: (result: Extract<UnaryResult, { ok: true }>) => Response,
): void {
  void operation.then((result) => {
    if (result.ok) done(null, responseOf(result));
    else done(grpcErrorOf(result.failure));
  });
}
