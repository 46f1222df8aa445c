// Operation statuses that unary calls report as gRPC errors.
import { NOT_A_BUCKET_TEXT } from '../../../../common/counters/operations/throttle.ts';
import { MISMATCH, OVERFLOW, type Result } from '../../../../common/counters/results.ts';
import { invalid, notProposed, type Failure } from '../../../../common/counters/failure.ts';
import { REJECTIONS } from '../../../../common/counters/status-table.ts';

/**
 * Returns the failure for a result that is an error. Such an operation has changed nothing.
 *
 * @param path - the prefix of the operation's fields in the request.
 */
export function failureOfResult(result: Result, path = ''): Failure | undefined {
  const rejection = REJECTIONS.get(result.status);
  if (rejection !== undefined)
    return { ...rejection, message: `${path}name or id: ${rejection.message}` };
  if (result.status === MISMATCH) return invalid(`${path}name or id: ${NOT_A_BUCKET_TEXT}`);
  if (result.status !== OVERFLOW) return undefined;
  const message =
    `${path}delta: adding it to ${result.value} overflows int64; use a smaller delta, or reset ` +
    'the counter with Exchange';
  return notProposed({ code: 'outOfRange', reason: 'EINVAL', message });
}
