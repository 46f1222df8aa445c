import type { Operation } from '../../proto/counters/operation.ts';
import { MEMORY_FULL, OVERFLOW, type ResultColumns } from '../../proto/counters/results.ts';
import type { MergedCall } from '../../proto/session/sender.ts';
import { AtomicError } from '../errors/atomic-error.ts';

/** The validated arguments of a call. It has one operation, unless it is a transaction. */
export type Request = Pick<MergedCall, 'path' | 'transaction' | 'requestId'> & {
  readonly operations: readonly Operation[];
};

/** Returns the error of a call whose results start at `at`, if one of them is an error. */
export function errorOfResults(
  { operations, transaction }: Request,
  { statuses }: ResultColumns,
  at: number,
): AtomicError | undefined {
  for (let index = 0; index < operations.length; index++) {
    const status = statuses[at + index];
    if (status !== OVERFLOW && status !== MEMORY_FULL) continue;
    const where = transaction === true ? `operations[${index}]: ` : '';
    return operationError(status, JSON.stringify(String(operations[index]?.key)), where);
  }
  return undefined;
}

function operationError(
  status: typeof OVERFLOW | typeof MEMORY_FULL,
  key: string,
  where: string,
): AtomicError {
  if (status === OVERFLOW) {
    const cause = `delta: the new value of ${key} would be outside int64`;
    return new AtomicError(
      'overflow',
      `${where}${cause}; use a smaller delta or reset the counter`,
    );
  }
  const cause = `the new key ${key} does not fit in the group's memory budget`;
  const remedy = 'delete keys, give keys a TTL, or raise the budget';
  return new AtomicError('memoryFull', `${where}${cause}; ${remedy}`);
}
