import type { sendUnaryData } from '@grpc/grpc-js';
import type { Operation } from '../../../../common/counters/operation.ts';
import { CLIENT_OPERATIONS, isRead } from '../../../../common/counters/operations/table.ts';
import { DONE, resultAt, type ResultColumns } from '../../../../common/counters/results.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type {
  AtomicResponse,
  AtomicServiceService,
  CompareExchangeRequest,
  ExchangeRequest,
  GetRequest,
} from '../../../../proto/gen/example/atomic.ts';
import { deadlineOf, type UnaryCall } from './call.ts';
import { invalid, type Failure } from '../../../../common/counters/failure.ts';
import type { ServedGroups } from './groups.ts';
import { failureOfResult } from './operation-failure.ts';
import { PermittedService } from './permitted-service.ts';
import { ReportedService } from './reported-service.ts';

type BraftOperation = Extract<Operation, { type: 'get' | 'exchange' | 'compareExchange' }> & {
  readonly key: bigint;
};

/**
 * Creates the handlers of example.AtomicService, which respond as braft's example does: required
 * fields are always set, and a response without old_value is a redirect. Unlike in braft, a
 * redirect is sent only if nothing was proposed; an unknown outcome is a gRPC error.
 */
export function createBraftService(groups: ServedGroups) {
  return {
    get: handlerOf(groups, 'id', ({ id }: GetRequest) => {
      return id === undefined ? undefined : { type: 'get', key: id };
    }),
    exchange: handlerOf(groups, 'id and value', ({ id, value }: ExchangeRequest) => {
      if (id === undefined || value === undefined) return undefined;
      return { type: 'exchange', key: id, value };
    }),
    compareExchange: handlerOf(
      groups,
      'id, expected_value and new_value',
      ({ id, expectedValue, newValue }: CompareExchangeRequest) => {
        if (id === undefined || expectedValue === undefined || newValue === undefined)
          return undefined;
        return { type: 'compareExchange', key: id, expectedValue, newValue };
      },
    ),
  } satisfies Record<keyof typeof AtomicServiceService, unknown>;
}

/** @param operationOf - returns undefined if one of `requiredFields` is missing. */
function handlerOf<Request extends object>(
  groups: ServedGroups,
  requiredFields: string,
  operationOf: (request: Request) => BraftOperation | undefined,
) {
  return (call: UnaryCall<Request>, done: sendUnaryData<AtomicResponse>): void => {
    groups.serve(call, done, ({ core }, reply, identity) => {
      const operation = operationOf(call.request);
      if (operation === undefined) {
        reply.failed(invalid(`${requiredFields}: required`));
        return;
      }
      const succeeded = reply.succeededWith((columns: ResultColumns) => {
        const result = resultAt(columns, 0);
        return (
          failureOfResult(result) ?? responseOf(operation, result.status === DONE, result.value)
        );
      });
      const failed = (failure: Failure): void => {
        if (isRedirect(failure)) reply.succeededWith(redirectTo)(failure.leader);
        else reply.failed(failure);
      };
      const rows = encodeRows([operation]);
      const { seen, report } = reply;
      const deadline = deadlineOf(call, core);
      const permitted = new PermittedService(core.serviceOf(identity.keyspace), identity);
      const service = new ReportedService(permitted, () => report);
      if (isRead(operation)) {
        service.read({
          rows,
          consistency: 'linearizable',
          leaderOnly: true,
          deadline,
          seen,
          succeeded,
          failed,
        });
      } else {
        service.write({ batch: { rows }, deadline, seen, succeeded, failed });
      }
    });
  };
}

function responseOf(operation: BraftOperation, success: boolean, oldValue: bigint): AtomicResponse {
  const [, stored] = CLIENT_OPERATIONS[operation.type].api.change(operation, oldValue);
  return { success, id: operation.key, oldValue, newValue: success ? stored : oldValue };
}

function isRedirect({ outcome, code }: Failure): boolean {
  return outcome === 'notProposed' && (code === 'precondition' || code === 'unavailable');
}

function redirectTo(leader: string | undefined): AtomicResponse {
  return leader === undefined ? { success: false } : { success: false, redirect: leader };
}
