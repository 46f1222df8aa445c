import { CANCELLED, DONE, MEMORY_FULL } from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import type { EvaluatedWrites } from './command.ts';
import type { Counters } from './counters.ts';
import { fingerprintOf, type LoggedBatch } from './fingerprint.ts';
import type { Requests } from './requests.ts';
import { Results } from './results.ts';
import type { Sessions } from './sessions.ts';

type Tables = {
  readonly counters: Counters;
  readonly requests: Requests;
  readonly sessions: Sessions;
};

/** A batch, the index of its log entry, and the position of its first result in `results`. */
export type Execution = {
  readonly batch: LoggedBatch;
  readonly index: number;
  readonly results: Results;
  readonly at: number;
};

/** Executes a batch unless its sequence numbers or its request ID show that it is a duplicate. */
export function executeBatch(tables: Tables, execution: Execution): void {
  const { batch, index, results, at } = execution;
  const { writeId, rows } = batch;
  if (writeId === undefined) {
    executeRequest(tables, execution);
    return;
  }
  const fingerprint = batch.fingerprint ?? fingerprintOf(batch);
  const numbered = { sequence: writeId.sequence, count: rows.count, fingerprint, results, at };
  const session = tables.sessions.admit(writeId, numbered, index);
  if (session === undefined) return;
  executeRequest(tables, execution);
  tables.sessions.record(session, numbered);
}

/**
 * Executes the writes of a batch of procedures, all or nothing, and stores one result for the batch.
 * Returns the results of the writes, or undefined if the batch is a duplicate (DONE), its session
 * rejects it, or its keys no longer fit in the memory budget (CANCELLED).
 */
export function executeEvaluated(
  { counters, sessions }: Tables,
  { batch, index, results, at }: Omit<Execution, 'batch'> & { readonly batch: EvaluatedWrites },
): Results | undefined {
  const { writeId, rows } = batch;
  // The writes of a resent batch can differ, and only members send these, so none is compared.
  const numbered = { sequence: writeId.sequence, count: 1, fingerprint: 0, results, at };
  const session = sessions.admit(writeId, numbered, index);
  if (session === undefined) return undefined;
  const written = new Results(rows.count);
  counters.executeLinked(rows, written, 0);
  const isDone = !written.statuses.includes(MEMORY_FULL);
  results.set(at, isDone ? DONE : CANCELLED, 0, 0);
  if (!isDone) return undefined;
  sessions.record(session, numbered);
  return written;
}

function executeRequest({ counters, requests }: Tables, execution: Execution): void {
  const { batch, results, at } = execution;
  const { requestId, rows } = batch;
  if (requestId !== undefined && !requests.admit(requestId, batch, results, at)) return;
  const { changes } = counters;
  if (batch.transaction === true) counters.executeTransaction(rows, results, at);
  else counters.execute(new RowReader(rows.bytes), rows.count, results, at);
  if (requestId === undefined) return;
  // A request that only lacked memory is not recorded, so that its retry can succeed.
  const mayRetry =
    counters.changes === changes &&
    results.statuses.subarray(at, at + rows.count).includes(MEMORY_FULL);
  if (!mayRetry) requests.record(results, at);
}
