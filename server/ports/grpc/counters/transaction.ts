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
  type ResultColumns,
} from '../../../../common/counters/results.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, checkTransactionSize } from './arguments.ts';
import { requestedOperation, responseOf, type OperationRequest } from './messages.ts';

/** Converts and validates the operations of a transaction. @throws ArgumentError */
export function operationsOf({ operations }: api.TransactionRequest): Operation[] {
  checkTransactionSize(operations.length);
  return operations.map(({ request }, index) => {
    if (request === undefined) {
      const fields = OPERATION_TYPES.map((type) => wordsOf(type, '_')).join(', ');
      throw new ArgumentError(`operations[${index}]: is empty; set one of ${fields}`);
    }
    try {
      // A case of a oneof is in the property that `$case` names.
      return nestedOperation(
        request.$case,
        Reflect.get(request, request.$case) as OperationRequest,
      );
    } catch (error) {
      if (!(error instanceof ArgumentError)) throw error;
      throw new ArgumentError(pathOf(index, request.$case) + error.message);
    }
  });
}

/** Returns the prefix of the fields of a transaction's operation, such as `operations[3].add.`. */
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
    results: operations.map((operation, index) => {
      const { type } = operation;
      const response = { $case: type, [type]: responseOf(operation, resultAt(columns, index)) };
      return { response } as api.OperationResult;
    }),
  };
}

function nestedOperation(type: OperationType, request: OperationRequest): Operation {
  const remedy = 'is not allowed in a transaction; set the request_id of the transaction instead';
  if ((request.requestId ?? '') !== '') throw new ArgumentError(`request_id: ${remedy}`);
  if (request.writeId !== undefined) throw new ArgumentError(`write_id: ${remedy}`);
  return requestedOperation(type, request);
}
