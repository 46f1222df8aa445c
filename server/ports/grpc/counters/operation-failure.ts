// Operation statuses that unary calls report as gRPC errors.
import { status } from '@grpc/grpc-js';
import { MEMORY_FULL, OVERFLOW, type Result } from '../../../../proto/counters/results.ts';
import { exhausted, notProposed, type Failure } from './failure.ts';

/** The cause and the remedy of the status MEMORY_FULL. */
export const MEMORY_FULL_TEXT =
  "the key is new and the group's memory budget is used up; delete keys, give them a TTL, or " +
  'raise the memory budget';

/**
 * Returns the failure for a result that is an error. Such an operation has changed nothing.
 *
 * @param path - the prefix of the operation's fields in the request.
 */
export function failureOfResult(result: Result, path = ''): Failure | undefined {
  if (result.status === MEMORY_FULL)
    return exhausted('ENOSPC', `${path}name or id: ${MEMORY_FULL_TEXT}`);
  if (result.status !== OVERFLOW) return undefined;
  const message =
    `${path}delta: adding it to ${result.value} overflows int64; use a smaller delta, or reset ` +
    'the counter with Exchange';
  return notProposed({ status: status.OUT_OF_RANGE, reason: 'EINVAL', message });
}
