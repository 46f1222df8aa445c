// The messages of batches, and the operations that a transaction (transaction.ts) has in common with them.
import { invalid, isFailure, type Failure } from '../../../../common/counters/failure.ts';
import type { Operation } from '../../../../common/counters/operation.ts';
import { withDirection } from '../../../../common/counters/operations/add.ts';
import {
  OPERATION_TYPES,
  wordsOf,
  type OperationType,
} from '../../../../common/counters/operations/table.ts';
import { resultAt, type Result, type ResultColumns } from '../../../../common/counters/results.ts';
import { detailOf } from '../../../../common/grpc/failure.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, checkOperationCount, within, type ListKind } from './arguments.ts';
import { requestedOperation, responseOf, type OperationRequest } from './messages.ts';
import { failureOfResult } from './operation-failure.ts';

const BATCH_CASES = [...OPERATION_TYPES, 'saturatingAdd'];
const CASES = { batch: BATCH_CASES, transaction: [...BATCH_CASES, 'once', 'draw'] };
/** The field of each case. Computing it would be half the cost of converting an operation. */
const FIELDS = new Map(CASES.transaction.map((type) => [type, wordsOf(type, '_')]));

/** Converts and validates the operations of a batch. @throws ArgumentError */
export function operationsOf(operations: readonly api.Operation[]): Operation[] {
  return operationsOrFailuresOf(operations).map((one) => {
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
): (Operation | Failure)[] {
  checkOperationCount(operations.length, 'batch');
  return operations.map((operation, index) => {
    try {
      return listedOperation(operation, index, 'batch');
    } catch (error) {
      if (!(error instanceof ArgumentError)) throw error;
      return invalid(error.message);
    }
  });
}

/** Converts an element of `operations` that is one row on a key. @throws ArgumentError */
export function listedOperation(
  { request }: api.Operation,
  index: number,
  kind: ListKind,
): Operation {
  if (request === undefined) {
    const fields = CASES[kind].map((type) => FIELDS.get(type)).join(', ');
    throw new ArgumentError(`operations[${index}]: is empty; set one of ${fields}`);
  }
  const { $case } = request;
  if ($case === 'once' || $case === 'draw') {
    const place = $case === 'once' ? 'as the first operation of' : 'in';
    throw new ArgumentError(
      `operations[${index}].${$case}: is only allowed ${place} a transaction`,
    );
  }
  return within(pathOf(index, $case), () => {
    if ($case === 'saturatingAdd') {
      const add = { ...request.saturatingAdd, saturate: true };
      return withDirection(nestedOperation('add', add, kind));
    }
    // A case of a oneof is in the property that `$case` names.
    return nestedOperation($case, Reflect.get(request, $case) as OperationRequest, kind);
  });
}

/** Returns the prefix of the fields of an operation, such as `operations[3].add.`. */
export function pathOf(index: number, type: string): string {
  return `operations[${index}].${FIELDS.get(type) ?? type}.`;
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

export function resultOf(operation: Operation, result: Result): api.OperationResult {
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
