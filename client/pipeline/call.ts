import { REJECTIONS } from '../../common/counters/status-table.ts';
import type { Operation, RowOperation } from '../../common/counters/operation.ts';
import { CLIENT_OPERATIONS } from '../../common/counters/operations/table.ts';
import { mismatchOf, rejectedHoldOf } from '../../common/counters/reservations.ts';
import {
  ALREADY_COUNTED,
  MEMORY_FULL,
  RANGE_EXHAUSTED,
  MISMATCH,
  OVERFLOW,
  resultAt,
  type Result,
  type ResultColumns,
} from '../../common/counters/results.ts';
import { failureOfRow } from '../../common/counters/transactions.ts';
import type { MergedCall } from '../../common/session/sender.ts';
import { DIALECT } from '../api/arguments.ts';
import { AtomicError, type AtomicErrorCode } from '../errors/atomic-error.ts';

/** The validated arguments of a call. It has one operation, unless it is a transaction. */
export type ClientRequest<Row extends RowOperation = Operation> = Pick<
  MergedCall,
  'path' | 'transaction' | 'requestId'
> & {
  readonly operations: readonly Row[];
  /** Replaces the name of a transaction that its caller does not know of. */
  readonly method?: string;
  /** The call settles, renews or waits, so the client sends it even in a known outage. */
  readonly keepsTrying?: boolean;
  /** The call keeps what its caller holds, so it must not wait behind the client's other calls. */
  readonly isUpkeep?: boolean;
};

/** Returns whether a call is sent in a known outage. A refund and a debt are settlements too. */
export function keepsTrying(request: ClientRequest<RowOperation>): boolean {
  return request.keepsTrying ?? request.operations.some(correctsRate);
}

function correctsRate(operation: RowOperation): boolean {
  return operation.type === 'throttle' && (operation.cost < 0n || operation.allowDebt === true);
}

/** Returns the name of a call in a trace. */
export function operationNameOf(request: ClientRequest<RowOperation>): string {
  const { operations, transaction, method } = request;
  if (method !== undefined) return method;
  const type = operations[0]?.type ?? '';
  // Other operations, such as `reserve`, may use a transaction that their caller does not know of.
  return transaction === true && isListable(type) ? 'transaction' : type;
}

/** Whether a limit or a condition decides the call. A settlement or renewal only finds its ID or not. */
export function canBeDenied({ path, operations }: ClientRequest<RowOperation>): boolean {
  const type = operations[0]?.type ?? '';
  return path === 'write' && (type === 'reserve' || isListable(type));
}

/** Whether a row can be the first of an application's transaction. */
function isListable(type: string): boolean {
  return type === 'once' || type === 'draw' || type in CLIENT_OPERATIONS;
}

/** Returns the error of a call whose results start at `at`, if one of them is an error. */
export function errorOfResults(
  request: ClientRequest<RowOperation>,
  results: ResultColumns,
  at: number,
): AtomicError | undefined {
  const { operations } = request;
  for (let index = 0; index < operations.length; index++) {
    const status = results.statuses[at + index] ?? 0;
    if (status !== OVERFLOW && status !== MISMATCH && !REJECTIONS.has(status)) continue;
    // The source that has caused the error of a draw has the same status.
    if (operations[index]?.type !== 'draw') return errorOfRow(request, results, at, index);
  }
  return undefined;
}

function errorOfRow(
  request: ClientRequest<RowOperation>,
  results: ResultColumns,
  at: number,
  index: number,
): AtomicError {
  const { operations } = request;
  const row = operations[index];
  const result = resultAt(results, at + index);
  const { status } = result;
  const where = placeOf(request, index);
  if (status === MISMATCH) return mismatchError(row, result, where);
  const key = JSON.stringify(String(row?.key));
  if (row?.type === 'once') return rejectionError(status, 'once: ', failureOfRow({ row, result }));
  if (row?.type === 'source')
    return rejectionError(status, `${where}${key}: `, failureOfRow({ row, result }));
  if (row?.type !== 'reserve') return operationError(status, key, where);
  const parts = operations.slice(index).map((_, part) => resultAt(results, at + index + part));
  return rejectionError(status, `${rejectedHoldOf(parts, DIALECT)}: `);
}

/** Returns the start of an error about an operation, if the caller has passed a list of them. */
function placeOf(
  { transaction, method, operations }: ClientRequest<RowOperation>,
  index: number,
): string {
  if (transaction !== true || method !== undefined) return '';
  const listed = operations
    .slice(0, index + 1)
    .filter(({ type }) => type !== 'once' && type !== 'source');
  return `operations[${listed.length - 1}]: `;
}

function mismatchError(
  operation: RowOperation | undefined,
  result: Result,
  where: string,
): AtomicError {
  const text = operation && mismatchOf(operation, result, DIALECT);
  // `reserve` may use a transaction that its caller does not know of.
  const prefix = operation?.type === 'throttle' ? where : '';
  return DIALECT.error(prefix + (text ?? 'the arguments do not match the stored state'));
}

/** The statuses whose error is not `invalidArgument`. */
const CODES: Partial<Record<number, AtomicErrorCode>> = {
  [OVERFLOW]: 'overflow',
  [RANGE_EXHAUSTED]: 'rangeExhausted',
  [ALREADY_COUNTED]: 'alreadyCounted',
};

function rejectionError(
  status: number,
  where: string,
  failure = REJECTIONS.get(status),
): AtomicError {
  const { reason, message = '' } = failure ?? {};
  if (status === MEMORY_FULL) return new AtomicError('memoryFull', where + message);
  return new AtomicError(CODES[status] ?? 'invalidArgument', where + message, { reason });
}

function operationError(status: number, key: string, where: string): AtomicError {
  if (status === OVERFLOW) {
    const cause = `delta: the new value of ${key} would be outside int64`;
    return new AtomicError(
      'overflow',
      `${where}${cause}; use a smaller delta or reset the counter`,
    );
  }
  if (status !== MEMORY_FULL) return rejectionError(status, `${where}${key}: `);
  const cause = `the new key ${key} does not fit in the keyspace's limit or the group's memory budget`;
  const remedy = 'delete keys, give keys a TTL, or raise the limit or the budget';
  return new AtomicError('memoryFull', `${where}${cause}; ${remedy}`);
}
