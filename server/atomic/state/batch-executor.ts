// Applies each batch of an entry at most once. A resent batch is recognized by its numbers in a
// session (retries/sessions.ts) or by its request ID (retries/requests.ts). counters.ts executes a
// new batch.
import {
  CANCELLED,
  DONE,
  KEYSPACES_FULL,
  RELEASE_PENDING,
} from '../../../common/counters/results.ts';
import { isRejection } from '../../../common/counters/status-table.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import type { Rows } from '../../../common/counters/rows.ts';
import type { EvaluatedWrites } from './command.ts';
import { fingerprintOf, type LoggedBatch } from './fingerprint.ts';
import type { Keyspace } from './keyspace.ts';
import type { Keyspaces } from './keyspaces.ts';
import { isUnlock } from './reservations/reservations.ts';
import { ScratchResults, type Results } from './results.ts';
import { withholdOutdatedNumbers } from './sequences/replayed-numbers.ts';
import type { Pausable } from './pausable.ts';

const WRITTEN = new ScratchResults();

/** A batch, the index of its log entry, and the position of its first result in `results`. */
export type Execution = {
  readonly batch: LoggedBatch;
  readonly index: number;
  readonly results: Results;
  readonly at: number;
};

/** Executes a batch unless its sequence numbers or its request ID show that it is a duplicate. */
export function* executeBatch(keyspaces: Keyspaces, execution: Execution): Pausable {
  const { batch, index, results, at } = execution;
  const { writeId, rows } = batch;
  // A numbered batch cannot create a keyspace: an absent one has no session, and rejects it.
  const keyspace =
    writeId === undefined ? keyspaces.open(batch.keyspace) : keyspaces.view(batch.keyspace);
  if (keyspace === undefined) {
    results.reject(at, rows.count, KEYSPACES_FULL);
    return;
  }
  // No session or request ID records this, so the sender's next attempt is executed.
  if (keyspace.hasReleasesPending && keyspace.counters.touchesHolds(rows)) {
    results.reject(at, rows.count, RELEASE_PENDING);
    return;
  }
  if (writeId === undefined) {
    yield* executeRequest(keyspaces, keyspace, execution);
    return;
  }
  const fingerprint = batch.fingerprint ?? fingerprintOf(batch);
  const numbered = { sequence: writeId.sequence, count: rows.count, fingerprint, results, at };
  const memberBytes = keyspace.sessions.bytesOf(true);
  const session = keyspace.sessions.admit(writeId, numbered, index);
  if (session === undefined) {
    reportUnlocks(keyspace, rows);
    if (keyspace.sequences.length > 0)
      withholdOutdatedNumbers((row) => keyspace.counters.sequenceOfAdd(row), execution);
    return;
  }
  yield* executeRequest(keyspaces, keyspace, execution);
  keyspace.sessions.record(session, numbered);
  keyspaces.limitSessions(keyspace, session.isMember, memberBytes);
}

/**
 * Executes the writes of a batch of procedures, all or nothing, and stores one result for the batch.
 * Returns the results of the writes, which are valid until the next call. Returns undefined if the batch
 * is a duplicate (DONE), its session rejects it, or its keys no longer fit in the quota (CANCELLED).
 */
export function executeEvaluated(
  keyspaces: Keyspaces,
  { batch, index, results, at }: Omit<Execution, 'batch'> & { readonly batch: EvaluatedWrites },
): Results | undefined {
  const { writeId, rows } = batch;
  const keyspace = keyspaces.view(batch.keyspace);
  const { counters, sessions } = keyspace;
  // The writes of a resent batch can differ, and only members send these, so none is compared.
  const numbered = { sequence: writeId.sequence, count: 1, fingerprint: 0, results, at };
  const memberBytes = sessions.bytesOf(true);
  const session = sessions.admit(writeId, numbered, index);
  if (session === undefined) {
    reportUnlocks(keyspace, rows);
    return undefined;
  }
  keyspace.resetQuota();
  const written = WRITTEN.take(rows.count);
  const isDone = counters.executeAtomically(rows, written, 0, 'atRejection');
  results.set(at, isDone ? DONE : CANCELLED, 0, 0);
  if (!isDone) return undefined;
  keyspaces.limitSettlements(keyspace);
  sessions.record(session, numbered);
  keyspaces.limitSessions(keyspace, session.isMember, memberBytes);
  return written;
}

/**
 * The first entry of a resent unlock can have an older term than the arrival of a request that it must
 * cancel, if that request's member had entries of a term that was never committed.
 */
function reportUnlocks(keyspace: Keyspace, rows: Rows): void {
  for (const row = new RowReader(rows.bytes); row.next();) {
    if (isUnlock(row)) keyspace.onUnlock(row.database, row.key());
  }
}

function* executeRequest(keyspaces: Keyspaces, keyspace: Keyspace, execution: Execution): Pausable {
  const { counters, requests } = keyspace;
  const { batch, results, at } = execution;
  const { requestId, rows } = batch;
  keyspace.resetQuota();
  if (requestId !== undefined) {
    const request = { rows, transaction: batch.transaction, openings: counters.openingsOf(rows) };
    if (!requests.admit(requestId, request, results, at)) return;
  }
  const { changes } = counters;
  if (batch.transaction === true) counters.executeAtomically(rows, results, at, 'atAnyFailure');
  else yield* counters.executeWithPauses(rows, results, at);
  keyspaces.limitSettlements(keyspace);
  if (requestId === undefined) return;
  // A request that only met a limit is not recorded, so that its retry can succeed.
  const mayRetry =
    counters.changes === changes &&
    results.statuses.subarray(at, at + rows.count).some(isRejection);
  if (!mayRetry) requests.record(results, at);
}
