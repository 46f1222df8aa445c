import { TRANSACTION_OPERATIONS_MAX } from '../../../../proto/counters/operation.ts';
import { RowError, parseRows } from '../../../../proto/counters/row-reader.ts';
import type { OperationBatch } from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { WriteBatch } from '../../../../proto/counters/write-batch.ts';
import { ArgumentError, checkTransactionSize, requestIdOf, writeIdOf } from './arguments.ts';
import { invalid, type Failure } from '../../../../proto/counters/failure.ts';

/** A valid batch. If `isRead` is true, it does not need a log entry. */
export type ParsedBatch = WriteBatch & { readonly isRead: boolean };

/** Validates a batch, or returns why it is invalid. */
export function parseBatch(batch: OperationBatch): ParsedBatch | Failure {
  try {
    return checkedBatch(batch);
  } catch (error) {
    if (error instanceof ArgumentError || error instanceof RowError) return invalid(error.message);
    throw error;
  }
}

function checkedBatch(batch: OperationBatch): ParsedBatch {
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
