// The two encodings of a Session batch: rows, and the columns of format version 1.
import { checkColumns, rowsFromColumns } from '../../../../proto/counters/columns.ts';
import { TRANSACTION_OPERATIONS_MAX } from '../../../../proto/counters/operation.ts';
import { DONE, MEMORY_FULL, type ResultColumns } from '../../../../proto/counters/results.ts';
import { RowError, parseRows } from '../../../../proto/counters/row-reader.ts';
import { GET } from '../../../../proto/counters/rows.ts';
import type { OperationBatch } from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { WriteBatch } from '../../../../proto/counters/write-batch.ts';
import { ArgumentError, checkTransactionSize, requestIdOf, writeIdOf } from './arguments.ts';
import { exhausted, invalid, type Failure } from '../../../../proto/counters/failure.ts';
import { MEMORY_FULL_TEXT } from '../../../../proto/counters/failure.ts';

/** A valid batch. If `isRead` is true, it does not need a log entry. */
export type ParsedBatch = WriteBatch & { readonly isRead: boolean };

/** Validates a batch and converts it to rows, or returns why it is invalid. */
export function parseBatch(batch: OperationBatch): ParsedBatch | Failure {
  try {
    return usesColumns(batch) ? parseColumnBatch(batch) : parseRowBatch(batch);
  } catch (error) {
    if (error instanceof ArgumentError || error instanceof RowError) return invalid(error.message);
    throw error;
  }
}

export function usesColumns(batch: OperationBatch): boolean {
  return batch.operations.length === 0;
}

/** Returns the size of a batch's operations in bytes. */
export function bytesOf(batch: OperationBatch): number {
  return batch.operations.length + columnBytesOf(batch);
}

/**
 * Returns a failure if the results have a status that format version 1 lacks, because its clients
 * would read that status as a failed comparison or as success.
 */
export function failureOfColumnResults({ statuses }: ResultColumns): Failure | undefined {
  const index = statuses.indexOf(MEMORY_FULL);
  if (index === -1) return undefined;
  const failure = exhausted('ENOSPC', `ids[${index}]: ${MEMORY_FULL_TEXT}`);
  if (!statuses.includes(DONE)) return failure;
  const message = `${failure.message}. Other writes of the batch were applied`;
  return { ...failure, outcome: 'unknown', message };
}

function parseRowBatch(batch: OperationBatch): ParsedBatch {
  if (columnBytesOf(batch) > 0) {
    throw new ArgumentError('operations: is set together with columns; use only one encoding');
  }
  const { transaction } = batch;
  const rows = parseRows(batch.operations, 'client');
  if (transaction) checkTransactionSize(rows.count);
  const requestId = requestIdOf(batch.requestId);
  if (requestId !== undefined && rows.count > TRANSACTION_OPERATIONS_MAX) {
    throw new ArgumentError(
      `request_id: a batch with a request ID has at most ${TRANSACTION_OPERATIONS_MAX} ` +
        'operations; split it',
    );
  }
  const writeId = writeIdOf(batch.firstWriteId, rows.count);
  const isRead = !rows.hasWrites && writeId === undefined && requestId === undefined;
  return { rows, transaction, requestId, writeId, isRead };
}

function parseColumnBatch(batch: OperationBatch): ParsedBatch {
  const problem = checkColumns(batch);
  if (problem !== undefined) throw new ArgumentError(problem);
  if (batch.transaction || batch.requestId !== '') {
    throw new ArgumentError(
      'kinds: columns support neither transaction nor request_id; send the batch in operations',
    );
  }
  const rows = rowsFromColumns(batch);
  if (batch.kinds[0] === GET) return { rows, isRead: true };
  return { rows, writeId: writeIdOf(batch.firstWriteId, rows.count), isRead: false };
}

function columnBytesOf({ kinds, ids, expectedValues, newValues }: OperationBatch): number {
  return kinds.length + ids.length + expectedValues.length + newValues.length;
}
