// The mapping between the atomic.v1 messages of a transaction and its rows.
import { drawOperations, drawResult } from '../../../../common/counters/draws.ts';
import { onceOperation } from '../../../../common/counters/events.ts';
import type { Failure } from '../../../../common/counters/failure.ts';
import type { Operation, RowOperation } from '../../../../common/counters/operation.ts';
import { isOperationType } from '../../../../common/counters/operations/table.ts';
import { NOT_APPLIED, type ResultColumns } from '../../../../common/counters/results.ts';
import {
  checkTransactionSize,
  executedOperations,
  failureOfRow,
  type ExecutedOperation,
} from '../../../../common/counters/transactions.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, checkOperationCount, within } from './arguments.ts';
import { checkedMilliseconds, DIALECT, keyOf } from './messages.ts';
import { failureOfResult } from './operation-failure.ts';
import { listedOperation, pathOf, resultOf } from './operation-list.ts';
import { required } from './reservations.ts';

const ONCE_DIALECT = {
  ...DIALECT,
  nameOf: (field: string): string => (field === 'once' ? 'event_id' : 'ttl'),
};

/** Converts and validates the operations of a transaction. @throws ArgumentError */
export function transactionRowsOf(operations: readonly api.Operation[]): RowOperation[] {
  checkOperationCount(operations.length, 'transaction');
  const first = operations[0]?.request;
  const event = first?.$case === 'once' ? first.once : undefined;
  const rows = operations.flatMap((operation, index) => {
    const { request } = operation;
    if (event !== undefined && index === 0) return [];
    if (request?.$case !== 'draw') return listedOperation(operation, index, 'transaction');
    return within(pathOf(index, 'draw'), () => drawRowsOf(request.draw));
  });
  if (event !== undefined) rows.unshift(onceRowOf(event, rows));
  checkTransactionSize(rows, DIALECT);
  return rows;
}

export function transactionResponseOf(
  rows: readonly RowOperation[],
  columns: ResultColumns,
): api.TransactionResponse | Failure {
  const executed = executedOperations(rows, columns, 0);
  const failure = executed.map(failureOf).find((one) => one !== undefined);
  if (failure !== undefined) return failure;
  const failed = executed.findIndex(({ result }) => result.status === NOT_APPLIED);
  return {
    applied: failed === -1,
    failedIndex: failed === -1 ? undefined : failed,
    results: executed.map(operationResultOf),
  };
}

function onceRowOf({ eventId, ttl }: api.OnceRequest, rows: readonly RowOperation[]): RowOperation {
  if (rows.length === 0)
    throw new ArgumentError('operations: has only once; add the operations of the event after it');
  return within(pathOf(0, 'once'), () => {
    const onceTtlMs = ttl && checkedMilliseconds(ttl, 'ttl');
    return onceOperation({ once: eventId, onceTtlMs }, rows, ONCE_DIALECT);
  });
}

function drawRowsOf(request: api.DrawRequest): RowOperation[] {
  const sources = request.sources.map((source, index) =>
    within(`sources[${index}].`, () => {
      const { min, max, ttl } = source;
      return { key: keyOf(source), min, max, ttlMs: ttl && checkedMilliseconds(ttl, 'ttl') };
    }),
  );
  return drawOperations({ amount: required(request.amount, 'amount'), sources }, DIALECT);
}

function failureOf(operation: ExecutedOperation, index: number): Failure | undefined {
  const { row, result, parts } = operation;
  const path = pathOf(index, row.type);
  if (isOperationType(row.type)) return failureOfResult(result, path);
  const position = parts.findIndex((part) => part.result.status === result.status);
  const failure = failureOfRow(parts[position] ?? operation);
  const field = row.type === 'once' ? 'event_id' : `sources[${position}]`;
  return failure && { ...failure, message: `${path}${field}: ${failure.message}` };
}

function operationResultOf(operation: ExecutedOperation): api.OperationResult {
  const { row, result } = operation;
  if (row.type === 'once')
    return { response: { $case: 'once', once: { duplicate: result.status === NOT_APPLIED } } };
  // `listedOperation` has made all other rows.
  if (row.type !== 'draw') return resultOf(row as Operation, result);
  const { applied, amounts, values } = drawResult(operation);
  const draw = { applied, amounts: [...amounts], values: [...values] };
  return { response: { $case: 'draw', draw } };
}
