// The calls that are one batch of rows, and do not wait. Each runs as a gRPC method of its own, or
// with others in SessionCalls. The functions that prepare one throw ArgumentError.
import { invalid, isFailure, type Failure } from '../../../../common/counters/failure.ts';
import { lockOperations } from '../../../../common/counters/locks.ts';
import type { Operation, RowOperation } from '../../../../common/counters/operation.ts';
import { isRead as isReadOperation } from '../../../../common/counters/operations/table.ts';
import {
  mismatchOf,
  rejectedHoldOf,
  reserveResult,
} from '../../../../common/counters/reservations.ts';
import {
  DONE,
  NO_COLUMNS,
  resultAt,
  type Result,
  type ResultColumns,
} from '../../../../common/counters/results.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { CounterService, WriteCall } from '../../../../common/counters/service.ts';
import { REJECTIONS } from '../../../../common/counters/status-table.ts';
import type { WriteBatch } from '../../../../common/counters/write-batch.ts';
import type { WriteId } from '../../../../common/counters/write-id.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { requestIdOf } from './arguments.ts';
import { lockResponseOf, lockTryOf, unlockOperationsOf } from './locks.ts';
import { DIALECT } from './messages.ts';
import { batchResponseOf, operationsOf, operationsOrFailuresOf } from './operation-list.ts';
import {
  extendOperationsOf,
  reportOperationsOf,
  reportResponseOf,
  reserveOperationsOf,
  settleOperationsOf,
} from './reservations.ts';
import { transactionResponseOf, transactionRowsOf } from './transaction.ts';

/** A valid call. */
export type PreparedCall<Response> = {
  readonly batch: Omit<WriteBatch, 'writeId'>;
  /** The batch needs no log entry, unless it has a write ID. */
  readonly isRead?: boolean;
  /** How many malformed operations were left out of the batch. */
  readonly omitted?: number;
  /** A failure means that the batch was executed, and has changed nothing. */
  readonly responseOf: (columns: ResultColumns) => Response | Failure;
};

type OperationList = { readonly operations: api.Operation[]; readonly requestId?: string };

// A call keeps its request until it ends. Decoded, each operation takes about 300 bytes that the
// caller memory does not count, so these three functions remove them from it.

export function prepareTransaction(request: OperationList): PreparedCall<api.TransactionResponse> {
  const operations = transactionRowsOf(request.operations.splice(0));
  const requestId = requestIdOf(request.requestId);
  return {
    batch: { rows: encodeRows(operations), transaction: true, requestId },
    isRead: requestId === undefined && operations.every(isReadOperation),
    responseOf: (columns) => transactionResponseOf(operations, columns),
  };
}

export function prepareBatch(request: OperationList): PreparedCall<api.BatchResponse> {
  return batchOf(operationsOf(request.operations.splice(0)), request);
}

/** Like `prepareBatch`, but a malformed operation fails alone. A session allows the gap in its numbers. */
export function prepareSharedBatch(request: OperationList): PreparedCall<api.BatchResponse> {
  return batchOf(operationsOrFailuresOf(request.operations.splice(0)), request);
}

export function prepareReserve(request: api.ReserveRequest): PreparedCall<api.ReserveResponse> {
  return onReservation(reserveOperationsOf(request), request.requestId, (results) => {
    const { values, ...outcome } = reserveResult(results);
    return { ...outcome, values: [...values] };
  });
}

export function prepareSettle(request: api.SettleRequest): PreparedCall<api.SettleResponse> {
  return onReservation(settleOperationsOf(request), request.requestId, appliedOf);
}

export function prepareExtend(request: api.ExtendRequest): PreparedCall<api.ExtendResponse> {
  return onReservation(extendOperationsOf(request), request.requestId, appliedOf);
}

export function prepareReportUsage(
  request: api.ReportUsageRequest,
): PreparedCall<api.ReportUsageResponse> {
  const rows = encodeRows(reportOperationsOf(request));
  const counts = request.usages.splice(0).map(({ totals }) => totals.length);
  return { batch: { rows }, responseOf: (columns) => reportResponseOf(counts, columns) };
}

export function prepareUnlock(request: api.UnlockRequest): PreparedCall<api.UnlockResponse> {
  return onReservation(unlockOperationsOf(request), undefined, appliedOf);
}

export function prepareLockTry(request: api.LockRequest): PreparedCall<api.LockResponse> {
  return {
    batch: { rows: encodeRows(lockOperations(lockTryOf(request))) },
    responseOf: (columns) => lockResponseOf(resultAt(columns, 0)),
  };
}

/** Runs a call as a write or, if it needs no log entry, as a linearizable read. */
export function runPrepared(
  service: CounterService,
  { batch, isRead = false }: PreparedCall<unknown>,
  call: Omit<WriteCall, 'batch'>,
  writeId?: WriteId,
): void {
  const { rows } = batch;
  if (rows.count === 0) call.succeeded(NO_COLUMNS);
  else if (isRead && writeId === undefined)
    service.read({ ...call, rows, consistency: 'linearizable' });
  else service.write({ ...call, batch: { ...batch, writeId } });
}

function batchOf(
  requested: readonly (Operation | Failure)[],
  request: OperationList,
): PreparedCall<api.BatchResponse> {
  const operations = requested.filter((one): one is Operation => !isFailure(one));
  const requestId = requestIdOf(request.requestId);
  return {
    batch: { rows: encodeRows(operations), requestId },
    isRead: requestId === undefined && operations.every(isReadOperation),
    omitted: requested.length - operations.length,
    responseOf: (columns) => batchResponseOf(requested, columns),
  };
}

function onReservation<Response>(
  operations: readonly RowOperation[],
  requestId: string | undefined,
  toResponse: (results: readonly Result[]) => Response,
): PreparedCall<Response> {
  return {
    batch: { rows: encodeRows(operations), requestId: requestIdOf(requestId) },
    responseOf: (columns) => {
      const first = resultAt(columns, 0);
      const mismatch = operations[0] && mismatchOf(operations[0], first, DIALECT);
      if (mismatch !== undefined) return invalid(mismatch);
      const results = operations.map((_, index) => resultAt(columns, index));
      const rejection = REJECTIONS.get(first.status);
      if (rejection === undefined) return toResponse(results);
      if (operations[0]?.type !== 'reserve') return rejection;
      return { ...rejection, message: `${rejectedHoldOf(results, DIALECT)}: ${rejection.message}` };
    },
  };
}

function appliedOf([first]: readonly Result[]): { applied: boolean } {
  return { applied: first?.status === DONE };
}
