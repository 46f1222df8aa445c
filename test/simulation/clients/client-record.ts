import type {
  HistoryCall,
  HistoryOperation,
  HistoryResult,
} from '../../../client/testing/history.ts';
import type { CounterOperation, CounterResult } from './counter-service.ts';

/**
 * The outcome that a client observes. `rejected`: definitely not applied. `unknown`: may have been
 * applied, or may be applied later.
 */
export type Seen = CounterResult | { readonly type: 'rejected' | 'unknown' };

/** One operation as a client observed it. The input of the black-box checker. */
export type ClientRecord = {
  readonly client: number;
  readonly request: CounterOperation;
  readonly calledAtMs: number;
  readonly returnedAtMs: number;
  readonly outcome: Seen;
};

/** Converts a client record to the operation format of the linearizability checker. */
export function operationOf(record: ClientRecord): HistoryOperation {
  const { client, request, calledAtMs, returnedAtMs, outcome } = record;
  const { key, call } = callOf(request);
  const times = { invokedAt: calledAtMs, returnedAt: returnedAtMs };
  return { process: client, key, call, ...times, result: resultOf(outcome) };
}

function callOf(request: CounterOperation): { readonly key: bigint; readonly call: HistoryCall } {
  if (request.type === 'read') return { key: request.id, call: { kind: 'get' } };
  const { write } = request;
  const { id: key, value: newValue } = write;
  if (write.type === 'exchange') return { key, call: { kind: 'exchange', newValue } };
  return { key, call: { kind: 'compareExchange', expectedValue: write.expected, newValue } };
}

function resultOf(outcome: Seen): HistoryResult {
  switch (outcome.type) {
    case 'written':
      return { outcome: 'ok', ...outcome.result };
    case 'read':
      return { outcome: 'ok', oldValue: outcome.value, exchanged: true };
    case 'rejected':
      return { outcome: 'failed' };
    case 'unknown':
      return { outcome: 'ambiguous' };
  }
}
