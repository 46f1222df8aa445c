// Validation of the atomic.v1 fields that are not part of an `Operation`.
import {
  NAME_BYTES_MAX,
  REQUEST_ID_BYTES_MAX,
  TRANSACTION_OPERATIONS_MAX,
} from '../../../../common/counters/operation.ts';
import { checkText } from '../../../../common/counters/validation.ts';
import {
  Consistency,
  type ListRequest,
  type ListReservationsRequest,
} from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { ReadConsistency } from '../../../raft/index.ts';
import { positionOfPageToken, type ListQuery } from '../../../../common/counters/service.ts';
import type { WriteId } from '../../../../common/counters/write-id.ts';

const PAGE_SIZE_DEFAULT = 100;
const PAGE_SIZE_MAX = 1_000;

/** A request is invalid. The message starts with the path of the field and ends with the remedy. */
export class ArgumentError extends Error {
  override readonly name = 'ArgumentError';
}

/** Converts a nested message, and puts its path before the field that an ArgumentError names. */
export function within<Value>(path: string, convert: () => Value): Value {
  try {
    return convert();
  } catch (error) {
    if (!(error instanceof ArgumentError)) throw error;
    throw new ArgumentError(path + error.message);
  }
}

/** @throws ArgumentError if the decoder marked `text` as invalid UTF-8, or if it is too long. */
function checkString(field: string, text: string, bytesMax: number): void {
  const problem = checkText(text, bytesMax);
  if (problem !== undefined) throw new ArgumentError(`${field}: ${problem}`);
}

/** Returns the request ID, or undefined if it is not set. @throws ArgumentError */
export function requestIdOf(requestId: string | undefined): string | undefined {
  if (requestId === undefined || requestId === '') return undefined;
  checkString('request_id', requestId, REQUEST_ID_BYTES_MAX);
  return requestId;
}

/** Returns the write ID of the first of `count` operations. @throws ArgumentError */
export function writeIdOf(writeId: WriteId | undefined, count: number): WriteId | undefined {
  if (writeId === undefined) return undefined;
  const { sequence, lowestPending } = writeId;
  if (sequence < 1 || !Number.isSafeInteger(sequence + count)) {
    throw new ArgumentError('write_id: sequence numbers must be at least 1 and below 2^53');
  }
  if (lowestPending > sequence) {
    throw new ArgumentError('write_id: lowest_pending is greater than sequence; lower it');
  }
  return writeId;
}

/** What an error message calls a request with several operations. */
export type ListKind = 'transaction' | 'batch';

/** @throws ArgumentError unless a Transaction or Batch may have this many operations. */
export function checkOperationCount(count: number, kind: ListKind): void {
  if (count === 0) throw new ArgumentError('operations: is empty; send at least one operation');
  if (count <= TRANSACTION_OPERATIONS_MAX) return;
  throw new ArgumentError(
    `operations: a ${kind} has at most ${TRANSACTION_OPERATIONS_MAX} operations; split it`,
  );
}

/** Converts a list request. @throws ArgumentError */
export function listQueryOf(request: ListRequest): ListQuery {
  const { prefix, pageToken, pageSize } = request;
  checkString('prefix', prefix, NAME_BYTES_MAX);
  const position = positionOfPageToken(pageToken);
  if (position === undefined) {
    throw new ArgumentError(
      'page_token: is not valid; pass the next_page_token of the previous page, or omit it',
    );
  }
  return {
    prefix,
    position,
    ...(request.withUsage === true && { withUsage: true }),
    pageSize: pageSize === 0 ? PAGE_SIZE_DEFAULT : Math.min(pageSize, PAGE_SIZE_MAX),
  };
}

/** Converts a request for reservations. @throws ArgumentError */
export function reservationsQueryOf(request: ListReservationsRequest): ListQuery {
  const { name } = request;
  checkString('name', name, NAME_BYTES_MAX);
  return { ...listQueryOf(request), reservations: { key: name === '' ? undefined : name } };
}

/** Converts a request's consistency level. The default is linearizable. */
export function consistencyOf(consistency: Consistency | undefined): ReadConsistency {
  switch (consistency) {
    case Consistency.CONSISTENCY_LEASE:
      return 'lease';
    case Consistency.CONSISTENCY_MEMBER:
      return 'member';
    default:
      return 'linearizable';
  }
}
