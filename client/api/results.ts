// Converts the results of operations to the values that the client's methods return.
import type { Operation } from '../../proto/counters/operation.ts';
import { DONE, NOT_APPLIED, type Result } from '../../proto/counters/results.ts';
import type { ListResponse } from '../../proto/gen/atomic/v1/atomic.ts';
import type {
  AddResult,
  ChangeResult,
  CompareExchangeResult,
  CounterPage,
  LookupResult,
  OperationResults,
  TransactionResult,
} from './call-types.ts';

export function valueOf({ value }: Result): bigint {
  return value;
}

export function lookupResult({ value, exists, ttlMs }: Result): LookupResult {
  return { value, exists, ttlMs };
}

export function addResult({ status, value, exists, ttlMs }: Result): AddResult {
  return { value, applied: status === DONE, exists, ttlMs };
}

export function compareExchangeResult({ status, value }: Result): CompareExchangeResult {
  return { exchanged: status === DONE, oldValue: value };
}

export function changeResult({ status, value, exists }: Result): ChangeResult {
  return { applied: status === DONE, existed: exists, oldValue: value };
}

const CONVERTERS: { [Type in Operation['type']]: (result: Result) => OperationResults[Type] } = {
  get: lookupResult,
  add: addResult,
  exchange: changeResult,
  compareExchange: compareExchangeResult,
  delete: changeResult,
  expire: lookupResult,
};

export function transactionResult(
  operations: readonly Operation[],
  resultOf: (index: number) => Result,
): TransactionResult {
  const failed = operations.findIndex((_, index) => resultOf(index).status === NOT_APPLIED);
  return {
    applied: failed === -1,
    failedIndex: failed === -1 ? undefined : failed,
    results: operations.map(({ type }, index) => CONVERTERS[type](resultOf(index))),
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
