// The messages of transactions and batches, which each carry a list of operations.
import { invalid, isFailure, type Failure } from '../../../../common/counters/failure.ts';
import type { Operation } from '../../../../common/counters/operation.ts';
import {
  OPERATION_TYPES,
  wordsOf,
  type OperationType,
} from '../../../../common/counters/operations/table.ts';
import {
  CANCELLED,
  DONE,
  resultAt,
  type Result,
  type ResultColumns,
} from '../../../../common/counters/results.ts';
import { detailOf } from '../../../../common/grpc/failure.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, checkOperationCount, type ListKind } from './arguments.ts';
import { requestedOperation, responseOf, type OperationRequest } from './messages.ts';
import { failureOfResult } from './operation-failure.ts';

/** Converts and validates the operations of a request. @throws ArgumentError */
export function operationsOf(operations: readonly api.Operation[], kind: ListKind): Operation[] {
  return operationsOrFailuresOf(operations, kind).map((one) => {
    if (isFailure(one)) throw new ArgumentError(one.message);
    return one;
  });
}

/**
 * Like `operationsOf`, with a failure in place of each invalid operation.
 *
 * @throws ArgumentError if there are too few or too many.
 */
export function operationsOrFailuresOf(
  operations: readonly api.Operation[],
  kind: ListKind,
): (Operation | Failure)[] {
  checkOperationCount(operations.length, kind);
  return operations.map(({ request }, index) => {
    if (request === undefined) {
      const fields = OPERATION_TYPES.map((type) => wordsOf(type, '_')).join(', ');
      return invalid(`operations[${index}]: is empty; set one of ${fields}`);
    }
    try {
      // A case of a oneof is in the property that `$case` names.
      return nestedOperation(
        request.$case,
        Reflect.get(request, request.$case) as OperationRequest,
        kind,
      );
    } catch (error) {
      if (!(error instanceof ArgumentError)) throw error;
      return invalid(pathOf(index, request.$case) + error.message);
    }
  });
}

/** Returns the prefix of the fields of an operation, such as `operations[3].add.`. */
export function pathOf(index: number, type: OperationType): string {
  return `operations[${index}].${wordsOf(type, '_')}.`;
}

export function transactionResponseOf(
  operations: readonly Operation[],
  columns: ResultColumns,
): api.TransactionResponse {
  const failed = columns.statuses.findIndex((status) => status !== DONE && status !== CANCELLED);
  return {
    applied: failed === -1,
    failedIndex: failed === -1 ? undefined : failed,
    results: operations.map((operation, index) => resultOf(operation, resultAt(columns, index))),
  };
}

/** `columns` has a result for each element of `operations` that is not a failure. */
export function batchResponseOf(
  operations: readonly (Operation | Failure)[],
  columns: ResultColumns,
): api.BatchResponse {
  let row = 0;
  const results = operations.map((operation, index): api.OperationResult => {
    if (isFailure(operation)) return failureResultOf(operation);
    const result = resultAt(columns, row++);
    const failure = failureOfResult(result);
    if (failure === undefined) return resultOf(operation, result);
    return failureResultOf({
      ...failure,
      message: pathOf(index, operation.type) + failure.message,
    });
  });
  return { results };
}

function failureResultOf(failure: Failure): api.OperationResult {
  return { response: { $case: 'failure', failure: detailOf(failure) } };
}

function resultOf(operation: Operation, result: Result): api.OperationResult {
  const { type } = operation;
  const response = { $case: type, [type]: responseOf(operation, result) };
  return { response } as api.OperationResult;
}

function nestedOperation(
  type: OperationType,
  request: OperationRequest,
  kind: ListKind,
): Operation {
  const remedy = `is not allowed in a ${kind}; set the request_id of the ${kind} instead`;
  if ((request.requestId ?? '') !== '') throw new ArgumentError(`request_id: ${remedy}`);
  if (request.writeId !== undefined) throw new ArgumentError(`write_id: ${remedy}`);
  return requestedOperation(type, request);
}
