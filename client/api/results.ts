// Converts the results of operations to the values that the client's methods return.
import type { Operation } from '../../common/counters/operation.ts';
import { CLIENT_OPERATIONS } from '../../common/counters/operations/table.ts';
import { NOT_APPLIED, type Result } from '../../common/counters/results.ts';
import type { CounterPage as ServicePage } from '../../common/counters/service.ts';
import type { CounterPage, TransactionResult } from './call-types.ts';

export function valueOf({ value }: Result): bigint {
  return value;
}

export function transactionResult(
  operations: readonly Operation[],
  resultOf: (index: number) => Result,
): TransactionResult {
  const failed = operations.findIndex((_, index) => resultOf(index).status === NOT_APPLIED);
  return {
    applied: failed === -1,
    failedIndex: failed === -1 ? undefined : failed,
    results: operations.map((operation, index) =>
      CLIENT_OPERATIONS[operation.type].api.result(resultOf(index), operation),
    ),
  };
}

/** A key of a page, to which the client may have added the spent amount. */
export type ListedKey = ServicePage['counters'][number] & { readonly spent?: bigint };

export function counterPage(
  { nextPosition, usage }: ServicePage,
  counters: readonly ListedKey[],
): CounterPage {
  return {
    counters: counters.map(({ name, value, spent, ttlMs, isText, kind, database, bytes }) => ({
      name,
      value,
      ...(spent !== undefined && { spent }),
      ttlMs,
      ...(isText && { isText }),
      ...(kind && { kind }),
      ...(bytes !== undefined && { database, bytes }),
    })),
    ...(usage && { usage }),
    nextPageToken: nextPosition?.toString(),
  };
}
