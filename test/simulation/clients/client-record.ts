import {
  callOf,
  observedResult,
  type HistoryCall,
  type HistoryOperation,
  type HistoryResult,
} from '../../../client/testing/history.ts';
import { canonicalKey } from '../../../proto/counters/operation.ts';
import { CANCELLED, DONE, MEMORY_FULL, OVERFLOW } from '../../../proto/counters/results.ts';
import { clientOperation } from '../../support/client-operation.ts';
import type { CounterOperation, CounterResult } from './counter-service.ts';
import { isMarker } from './write-identity.ts';

/**
 * The outcome that a client observes. `rejected`: definitely not applied. `unknown`: may have been
 * applied, or may be applied later.
 */
export type Seen = CounterResult | { readonly type: 'rejected' } | { readonly type: 'unknown' };

/** One call as a client observed it. The input of the black-box checker. */
export type ClientRecord = {
  readonly client: number;
  readonly request: CounterOperation;
  readonly calledAtMs: number;
  readonly returnedAtMs: number;
  readonly outcome: Seen;
};

/** Converts a record to the format of the linearizability checker. `number` must be unique. */
export function operationsOf(record: ClientRecord, number: number): HistoryOperation[] {
  const { client, request, calledAtMs, returnedAtMs } = record;
  const transaction = isTransaction(request) ? number : undefined;
  const shared = { process: client, invokedAt: calledAtMs, returnedAt: returnedAtMs, transaction };
  return request.operations.flatMap((operation, at) => {
    if (isMarker(operation)) return [];
    const plain = clientOperation(operation);
    if (plain.type === 'throttle') return [];
    const call = callOf(plain);
    return {
      ...shared,
      key: canonicalKey(operation.key),
      call,
      result: resultOf(record, call, at),
    };
  });
}

function isTransaction(request: CounterOperation): boolean {
  return request.type === 'write' && request.transaction;
}

function resultOf(
  { request, outcome }: ClientRecord,
  call: HistoryCall,
  at: number,
): HistoryResult {
  if (outcome.type === 'unknown') return { outcome: 'ambiguous' };
  const results = outcome.type === 'rejected' ? [] : outcome.results;
  const result = results[at];
  // The client library reports these two statuses as errors.
  const hasError = (isTransaction(request) ? results : results.slice(at, at + 1)).some(
    ({ status }) => status === OVERFLOW || status === MEMORY_FULL,
  );
  if (result === undefined || hasError) return { outcome: 'failed' };
  const { status, value, exists } = result;
  const applied = status === DONE;
  return observedResult(call, { applied, cancelled: status === CANCELLED, value, exists });
}
