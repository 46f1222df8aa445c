// The calls that are sent as a transaction, and may count an event once: `transaction`, `draw`, and an
// `add` with `once`.
import { drawResult } from '../../common/counters/draws.ts';
import { onceOperation } from '../../common/counters/events.ts';
import type { RowOperation } from '../../common/counters/operation.ts';
import {
  CLIENT_OPERATIONS,
  isOperationType,
  isRead,
} from '../../common/counters/operations/table.ts';
import { NOT_APPLIED, resultAt, type ResultColumns } from '../../common/counters/results.ts';
import { checkTransactionSize, executedOperations } from '../../common/counters/transactions.ts';
import { typeName } from '../../common/counters/validation.ts';
import { DIALECT, requestIdOf } from '../api/arguments.ts';
import type {
  DrawResult,
  OnceAddResult,
  OnceDrawResult,
  OnceOptions,
  OnceTransactionResult,
  TransactionResult,
  WriteOptions,
} from '../api/call-types.ts';
import type { ClientRequest } from './call.ts';

type Options = WriteOptions & Partial<OnceOptions>;
type Request = ClientRequest<RowOperation>;

/** A period without an ID counts too, so that an event whose ID is undefined causes an error. */
export function hasOnce(options: Options): boolean {
  if (typeName(options) !== 'object') return false;
  return options.once !== undefined || options.onceTtlMs !== undefined;
}

/** @throws AtomicError `invalidArgument` */
export function transactionRequest(rows: readonly RowOperation[], options: Options): Request {
  const operations = hasOnce(options) ? [onceOperation(options, rows, DIALECT), ...rows] : rows;
  checkTransactionSize(operations, DIALECT);
  const path = operations.every(isRead) ? 'linearizable' : 'write';
  return { operations, path, transaction: true, requestId: requestIdOf(options) };
}

export function transactionResult(
  columns: ResultColumns,
  at: number,
  { operations }: Request,
): TransactionResult | OnceTransactionResult {
  const isEvent = operations[0]?.type === 'once';
  if (isEvent && columns.statuses[at] === NOT_APPLIED) {
    return { applied: true, duplicate: true, failedIndex: undefined, results: [] };
  }
  const executed = executedOperations(operations, columns, at).slice(isEvent ? 1 : 0);
  const failed = executed.findIndex(({ result }) => result.status === NOT_APPLIED);
  const results = executed.map((one) => {
    const { row, result } = one;
    if (!isOperationType(row.type)) return drawResult(one);
    return CLIENT_OPERATIONS[row.type].api.result(result, row);
  });
  const failedIndex = failed === -1 ? undefined : failed;
  return { applied: failed === -1, failedIndex, results, ...(isEvent && { duplicate: false }) };
}

export function onceAddResult(
  columns: ResultColumns,
  at: number,
  { operations: [, add = {}] }: { readonly operations: readonly object[] },
): OnceAddResult {
  if (columns.statuses[at] === NOT_APPLIED) {
    return { applied: true, duplicate: true, value: undefined };
  }
  return { ...CLIENT_OPERATIONS.add.api.result(resultAt(columns, at + 1), add), duplicate: false };
}

export function drawCallResult(
  columns: ResultColumns,
  at: number,
  { operations }: Request,
): DrawResult | OnceDrawResult {
  const [first, afterOnce] = executedOperations(operations, columns, at);
  if (first === undefined) throw new TypeError('the draw has no rows');
  if (afterOnce === undefined) return drawResult(first);
  if (first.result.status !== NOT_APPLIED) return { ...drawResult(afterOnce), duplicate: false };
  return { applied: true, duplicate: true, amounts: undefined, values: undefined };
}
