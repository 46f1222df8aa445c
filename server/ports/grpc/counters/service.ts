import type { Operation } from '../../../../proto/counters/operation.ts';
import {
  OPERATION_TYPES,
  isRead,
  type OperationType,
} from '../../../../proto/counters/operations/table.ts';
import { resultAt, type ResultColumns } from '../../../../proto/counters/results.ts';
import { encodeRows } from '../../../../proto/counters/row-writer.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { CounterService } from '../../../../proto/counters/service.ts';
import { ArgumentError, consistencyOf, listQueryOf, requestIdOf, writeIdOf } from './arguments.ts';
import { deadlineOf, type Respond, type UnaryCall } from './call.ts';
import { invalid, type Failure } from '../../../../proto/counters/failure.ts';
import type { Reply, ServedGroups, ServedStream } from './groups.ts';
import {
  listResponseOf,
  requestedOperation,
  responseOf,
  type OperationRequest,
} from './messages.ts';
import { failureOfResult } from './operation-failure.ts';
import { ReceiverStream, type SessionCall } from './receiver-stream.ts';
import { operationsOf, pathOf, transactionResponseOf } from './transaction.ts';

type Call<Response> = Reply<Response> & {
  readonly deadline: number;
  readonly ended: () => AbortSignal;
};

/** Serves one unary call. It may throw ArgumentError before it has called `service`. */
type Method<Request, Response> = (
  request: Request,
  service: CounterService,
  call: Call<Response>,
) => void;

/** Creates the streaming handler (Session) of atomic.v1.AtomicService. */
export function createAtomicStreams(groups: ServedGroups) {
  return {
    session: (call: SessionCall & ServedStream) => {
      groups.open(call, (group, source) => new ReceiverStream(call, group, source));
    },
  };
}

/** Creates the unary handlers of atomic.v1.AtomicService. */
export function createAtomicCalls(groups: ServedGroups) {
  return {
    ...Object.fromEntries(OPERATION_TYPES.map((type) => [type, handlerOf(groups, single(type))])),
    transaction: handlerOf(groups, transaction),
    list: handlerOf(groups, list),
    registerSession: handlerOf(groups, registerSession),
    closeSession: handlerOf(groups, closeSession),
  } satisfies Partial<Record<keyof typeof api.AtomicServiceService, unknown>>;
}

function handlerOf<Request extends object, Response extends object>(
  groups: ServedGroups,
  method: Method<Request, Response>,
) {
  return (call: UnaryCall<Request>, done: Respond<Response>): void => {
    groups.serve(call, done, ({ core, service }, { seen, succeededWith, failed }) => {
      try {
        method(call.request, service, {
          deadline: deadlineOf(call, core),
          ended: () => call.ended(),
          seen,
          succeededWith,
          failed,
        });
      } catch (error) {
        if (!(error instanceof ArgumentError)) throw error;
        failed(invalid(error.message));
      }
    });
  };
}

/** Returns the method that runs one operation. */
function single(type: OperationType): Method<OperationRequest, object> {
  return (request, service, call) => {
    const { deadline, seen, failed } = call;
    const operation = requestedOperation(type, request);
    const rows = encodeRows([operation]);
    const succeeded = call.succeededWith((columns: ResultColumns) => {
      const result = resultAt(columns, 0);
      return failureOfResult(result) ?? responseOf(type, result);
    });
    if (isRead(operation)) {
      const consistency = consistencyOf(request.consistency);
      service.read({ rows, consistency, deadline, seen, succeeded, failed });
      return;
    }
    const requestId = requestIdOf(request.requestId);
    const writeId = writeIdOf(request.writeId, rows.count);
    service.write({ batch: { rows, requestId, writeId }, deadline, seen, succeeded, failed });
  };
}

function transaction(
  request: api.TransactionRequest,
  service: CounterService,
  call: Call<api.TransactionResponse>,
): void {
  const { deadline, seen, failed } = call;
  const operations = operationsOf(request);
  const requestId = requestIdOf(request.requestId);
  const rows = encodeRows(operations);
  const succeeded = call.succeededWith(
    (columns: ResultColumns) =>
      firstFailureOf(operations, columns) ?? transactionResponseOf(operations, columns),
  );
  if (requestId === undefined && operations.every(isRead)) {
    service.read({ rows, consistency: 'linearizable', deadline, seen, succeeded, failed });
  } else {
    service.write({
      batch: { rows, transaction: true, requestId },
      deadline,
      seen,
      succeeded,
      failed,
    });
  }
}

function firstFailureOf(
  operations: readonly Operation[],
  columns: ResultColumns,
): Failure | undefined {
  for (const [index, { type }] of operations.entries()) {
    const failure = failureOfResult(resultAt(columns, index), pathOf(index, type));
    if (failure !== undefined) return failure;
  }
  return undefined;
}

function list(
  request: api.ListRequest,
  service: CounterService,
  call: Call<api.ListResponse>,
): void {
  service.list({
    ...call,
    ...listQueryOf(request),
    signal: call.ended(),
    succeeded: call.succeededWith(listResponseOf),
  });
}

function registerSession(
  _request: api.RegisterSessionRequest,
  service: CounterService,
  call: Call<api.RegisterSessionResponse>,
): void {
  service.registerSession({
    ...call,
    succeeded: call.succeededWith((sessionId: number) => ({ sessionId })),
  });
}

function closeSession(
  { sessionId }: api.CloseSessionRequest,
  service: CounterService,
  call: Call<api.CloseSessionResponse>,
): void {
  service.closeSession({
    ...call,
    sessionId,
    succeeded: call.succeededWith(() => ({})),
  });
}
