import type { Operation } from '../../../../proto/counters/operation.ts';
import {
  CANCELLED,
  DONE,
  resultAt,
  type Result,
  type ResultColumns,
} from '../../../../proto/counters/results.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, checkTransactionSize } from './arguments.ts';
import {
  ADD,
  COMPARE_EXCHANGE,
  DELETE,
  EXCHANGE,
  EXPIRE,
  GET,
  operationOf,
  type Mapping,
  type OperationRequest,
} from './messages.ts';

/** The field of `atomic.v1.Operation` for each type. */
const FIELDS: Readonly<Record<Operation['type'], string>> = {
  add: 'add',
  get: 'get',
  exchange: 'exchange',
  compareExchange: 'compare_exchange',
  delete: 'delete',
  expire: 'expire',
};

/** Converts and validates the operations of a transaction. @throws ArgumentError */
export function operationsOf({ operations }: api.TransactionRequest): Operation[] {
  checkTransactionSize(operations.length);
  return operations.map(({ request }, index) => {
    if (request === undefined) {
      const fields = Object.values(FIELDS).join(', ');
      throw new ArgumentError(`operations[${index}]: is empty; set one of ${fields}`);
    }
    try {
      return convert(request);
    } catch (error) {
      if (!(error instanceof ArgumentError)) throw error;
      throw new ArgumentError(pathOf(index, request.$case) + error.message);
    }
  });
}

/** Returns the prefix of the fields of a transaction's operation, such as `operations[3].add.`. */
export function pathOf(index: number, type: Operation['type']): string {
  return `operations[${index}].${FIELDS[type]}.`;
}

export function transactionResponseOf(
  operations: readonly Operation[],
  columns: ResultColumns,
): api.TransactionResponse {
  const failed = columns.statuses.findIndex((status) => status !== DONE && status !== CANCELLED);
  return {
    applied: failed === -1,
    failedIndex: failed === -1 ? undefined : failed,
    results: operations.map(({ type }, index) => ({
      response: responseOf(type, resultAt(columns, index)),
    })),
  };
}

function convert(request: NonNullable<api.Operation['request']>): Operation {
  switch (request.$case) {
    case 'add':
      return nestedOperationOf(ADD, request.add);
    case 'get':
      return nestedOperationOf(GET, request.get);
    case 'exchange':
      return nestedOperationOf(EXCHANGE, request.exchange);
    case 'compareExchange':
      return nestedOperationOf(COMPARE_EXCHANGE, request.compareExchange);
    case 'delete':
      return nestedOperationOf(DELETE, request.delete);
    case 'expire':
      return nestedOperationOf(EXPIRE, request.expire);
  }
}

function nestedOperationOf<Request extends OperationRequest>(
  mapping: Mapping<Request, unknown>,
  request: Request,
): Operation {
  const remedy = 'is not allowed in a transaction; set the request_id of the transaction instead';
  if ((request.requestId ?? '') !== '') throw new ArgumentError(`request_id: ${remedy}`);
  if (request.writeId !== undefined) throw new ArgumentError(`write_id: ${remedy}`);
  return operationOf(mapping, request);
}

function responseOf(type: Operation['type'], result: Result): api.OperationResult['response'] {
  switch (type) {
    case 'add':
      return { $case: type, add: ADD.responseOf(result) };
    case 'get':
      return { $case: type, get: GET.responseOf(result) };
    case 'exchange':
      return { $case: type, exchange: EXCHANGE.responseOf(result) };
    case 'compareExchange':
      return { $case: type, compareExchange: COMPARE_EXCHANGE.responseOf(result) };
    case 'delete':
      return { $case: type, delete: DELETE.responseOf(result) };
    case 'expire':
      return { $case: type, expire: EXPIRE.responseOf(result) };
  }
}
