import { MEMORY_FULL, SESSION_UNKNOWN } from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import type { Counters } from './counters.ts';
import type { Requests } from './requests.ts';
import type { Results } from './results.ts';
import { blockAt, type Session, type Sessions } from './sessions.ts';
import type { WriteBatch } from '../../../proto/counters/write-batch.ts';
import type { WriteId } from '../../../proto/counters/write-id.ts';

type Tables = {
  readonly counters: Counters;
  readonly requests: Requests;
  readonly sessions: Sessions;
  readonly forwarders: Sessions;
};

/** A batch, the index of its log entry, and the position of its first result in `results`. */
export type Execution = {
  readonly batch: WriteBatch;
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
  const sessions = tables.forwarders.has(writeId.sessionId) ? tables.forwarders : tables.sessions;
  const session = sessions.use(writeId, index);
  if (session === undefined) {
    results.reject(at, rows.count, SESSION_UNKNOWN);
  } else if (isNew(session, writeId, rows.count)) {
    executeRequest(tables, execution);
    record(sessions, session, writeId.sequence, execution);
  } else if (batch.transaction !== true && batch.requestId === undefined) {
    executeMissing({ ...tables, sessions }, session, writeId, execution);
  } else if (!replay(session, writeId, execution)) {
    results.reject(at, rows.count, SESSION_UNKNOWN);
  }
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

/** Returns true if the session has a result for none of the `count` sequence numbers. */
function isNew(session: Session, { sequence }: WriteId, count: number): boolean {
  const { block, nextStart } = blockAt(session, sequence);
  return block === undefined && sequence + count <= nextStart;
}

function record(sessions: Sessions, session: Session, sequence: number, from: Execution): void {
  const { count } = from.batch.rows;
  if (count === 0) return;
  const { statuses, values, ttls } = from.results.copy(from.at, count);
  sessions.record(session, { firstSequence: sequence, statuses, values, ttls });
}

/** Copies the stored results of a batch. Returns false if the session lacks some of them. */
function replay(session: Session, id: WriteId, { batch, results, at }: Execution): boolean {
  for (let first = 0; first < batch.rows.count;) {
    const { block } = blockAt(session, id.sequence + first);
    if (block === undefined) return false;
    const from = id.sequence + first - block.firstSequence;
    const count = Math.min(batch.rows.count - first, block.statuses.length - from);
    results.copyFrom(block, from, { at: at + first, count });
    first += count;
  }
  return true;
}

/**
 * Executes the operations that the session has not seen and copies the stored results of the
 * others. A client may combine retried and new independent operations in one batch.
 */
function executeMissing(tables: Tables, session: Session, id: WriteId, execution: Execution): void {
  const { batch, results } = execution;
  const row = new RowReader(batch.rows.bytes);
  for (let first = 0; first < batch.rows.count;) {
    const sequence = id.sequence + first;
    const at = execution.at + first;
    const { block, nextStart } = blockAt(session, sequence);
    const end = block === undefined ? nextStart : block.firstSequence + block.statuses.length;
    const count = Math.min(batch.rows.count - first, Math.max(1, end - sequence));
    if (block === undefined) {
      tables.counters.execute(row, count, results, at);
      tables.sessions.record(session, { firstSequence: sequence, ...results.copy(at, count) });
    } else {
      results.copyFrom(block, sequence - block.firstSequence, { at, count });
      for (let skipped = 0; skipped < count; skipped++) row.next();
    }
    first += count;
  }
}
