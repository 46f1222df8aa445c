import { status } from '@grpc/grpc-js';
import type {
  AtomicResponse,
  AtomicServiceServer,
  CompareExchangeRequest,
  ExchangeRequest,
  GetRequest,
} from '../../../proto/gen/example/atomic.ts';
import { deadlineOf, type Respond, type UnaryCall, rejectInvalid } from './call.ts';
import { grpcErrorOf, type Failure } from './failure.ts';
import type { ServedGroups } from './groups.ts';
import { UnaryOperations, type UnaryResult } from './unary.ts';

/** Status codes that are reported to braft's clients as a redirect to the leader. */
const REDIRECTS: ReadonlySet<status> = new Set([status.FAILED_PRECONDITION, status.UNAVAILABLE]);

/**
 * Creates the handlers of example.AtomicService, which respond as braft's example does: required
 * fields are always set, and a response without old_value is a redirect. Unlike in braft, a
 * redirect is sent only if nothing was proposed; an unknown outcome is a gRPC error.
 */
export function createBraftService(groups: ServedGroups) {
  return {
    get: (call: UnaryCall<GetRequest>, done: Respond<AtomicResponse>) => {
      const { id } = call.request;
      if (id === undefined) {
        rejectInvalid(done, 'id: required');
        return;
      }
      groups.serve(call, done, (core, reply) => {
        const options = { deadline: deadlineOf(call, core), consistency: 'linearizable' } as const;
        respondWith(new UnaryOperations(core).get(id, options), reply, ({ oldValue }) => {
          return { success: true, id, oldValue, newValue: oldValue };
        });
      });
    },
    exchange: (call: UnaryCall<ExchangeRequest>, done: Respond<AtomicResponse>) => {
      const { id, value } = call.request;
      if (id === undefined || value === undefined) {
        rejectInvalid(done, 'id and value: required');
        return;
      }
      groups.serve(call, done, (core, reply) => {
        const options = { deadline: deadlineOf(call, core) };
        const writing = new UnaryOperations(core).exchange(id, value, options);
        respondWith(writing, reply, ({ oldValue }) => {
          return { success: true, id, oldValue, newValue: value };
        });
      });
    },
    compareExchange: (call: UnaryCall<CompareExchangeRequest>, done: Respond<AtomicResponse>) => {
      const { id, expectedValue, newValue } = call.request;
      if (id === undefined || expectedValue === undefined || newValue === undefined) {
        rejectInvalid(done, 'id, expected_value and new_value: required');
        return;
      }
      groups.serve(call, done, (core, reply) => {
        const options = { deadline: deadlineOf(call, core) };
        const request = { id, expectedValue, newValue };
        const writing = new UnaryOperations(core).compareExchange(request, options);
        respondWith(writing, reply, ({ done: success, oldValue }) => {
          return { success, id, oldValue, newValue: success ? newValue : oldValue };
        });
      });
    },
  } satisfies AtomicServiceServer;
}

function respondWith(
  operation: Promise<UnaryResult>,
  done: Respond<AtomicResponse>,
  responseOf: (result: Extract<UnaryResult, { ok: true }>) => AtomicResponse,
): void {
  void operation.then((result) => {
    if (result.ok) done(null, responseOf(result));
    else if (isRedirect(result.failure)) done(null, redirectTo(result.failure.leader));
    else done(grpcErrorOf(result.failure));
  });
}

function isRedirect({ outcome, status: code }: Failure): boolean {
  return outcome === 'notProposed' && REDIRECTS.has(code);
}

function redirectTo(leader: string | undefined): AtomicResponse {
  return leader === undefined ? { success: false } : { success: false, redirect: leader };
}
