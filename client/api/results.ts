// Converts the results of operations to the values that the client's methods return.
import type { Operation } from '../../proto/counters/operation.ts';
import { CLIENT_OPERATIONS } from '../../proto/counters/operations/table.ts';
import { NOT_APPLIED, type Result } from '../../proto/counters/results.ts';
import type { ListResponse } from '../../proto/gen/atomic/v1/atomic.ts';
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
    results: operations.map(({ type }, index) =>
      CLIENT_OPERATIONS[type].api.result(resultOf(index)),
    ),
  };
}

export function counterPage({ counters, nextPageToken }: ListResponse): CounterPage {
  return {
    counters: counters.map(({ name, value = 0n, ttl }) => ({
      name,
      value,
      ttlMs: ttl && Number(ttl.seconds) * 1_000 + Math.ceil(ttl.nanos / 1_000_000),
    })),
    nextPageToken: nextPageToken === '' ? undefined : nextPageToken,
  };
}
