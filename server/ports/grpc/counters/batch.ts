import { claimOf, PERMITS_MAX } from '../../../../common/counters/locks.ts';
import { TRANSACTION_OPERATIONS_MAX } from '../../../../common/counters/operation.ts';
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { unpackParts } from '../../../../common/counters/procedures.ts';
import type { EvaluateCall } from '../../../../common/counters/service.ts';
import { parseRows, RowReader } from '../../../../common/counters/row-reader.ts';
import type { RowSource } from '../../../../common/counters/rows.ts';
import type { WriteBatch } from '../../../../common/counters/write-batch.ts';
import type { OperationBatch } from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, checkOperationCount, requestIdOf, writeIdOf } from './arguments.ts';

const HOLD = OPERATIONS.hold.layout.field;

/** A valid batch. If `isRead` is true, it does not need a log entry. */
export type ParsedBatch = WriteBatch & { readonly isRead: boolean };

/**
 * Validates the operations of a batch. A member has done so before it forwards them, but an invalid
 * log entry would stop every member, so the leader does not rely on that.
 *
 * @throws ArgumentError or RowError
 */
export function parseBatch(batch: OperationBatch, source: RowSource): ParsedBatch {
  const { transaction } = batch;
  const rows = parseRows(batch.operations, source);
  if (rows.count === 0) throw new ArgumentError('operations: the batch is empty');
  if (transaction) checkOperationCount(rows.count, 'transaction');
  const requestId = requestIdOf(batch.requestId);
  if (requestId !== undefined && rows.count > TRANSACTION_OPERATIONS_MAX) {
    throw new ArgumentError(
      `request_id: a batch with a request ID has at most ${TRANSACTION_OPERATIONS_MAX} ` +
        'operations; split it',
    );
  }
  if (rows.hasLocks && source === 'client') checkLockTries(batch);
  const writeId = writeIdOf(batch.firstWriteId, rows.count);
  const isRead = !rows.hasWrites && writeId === undefined && requestId === undefined;
  return { rows, transaction, requestId, writeId, isRead };
}

/** A client's rows may ask for a lock only as a call of `Lock` without a wait can. @throws ArgumentError or RowError */
function checkLockTries({ operations, transaction, requestId }: OperationBatch): void {
  if (transaction || requestId !== '')
    throw new ArgumentError('operations: send a lock without a transaction or a request ID');
  for (const row = new RowReader(operations); row.next();) {
    if (row.layout.type !== 'lock') continue;
    row.next();
    const [amount, max] = [Number(row.int64(HOLD.amount)), Number(row.int64(HOLD.max))];
    const claim = claimOf(amount === 1 ? max : 1);
    const isClaim = amount === claim.amount && max === claim.max && max >= 1 && max <= PERMITS_MAX;
    if (!isClaim || row.ttlMs !== undefined)
      throw row.error('the amount, maximum or TTL is not valid for a lock; call Lock instead');
  }
}

/**
 * Splits a member's batch of procedures. The evaluator validates each of them.
 *
 * @throws ArgumentError
 */
export function parseProcedures(
  batch: OperationBatch,
): Pick<EvaluateCall, 'procedures' | 'writeId'> {
  const procedures = unpackParts(batch.operations);
  if (procedures === undefined) throw new ArgumentError('operations: are truncated or too many');
  const writeId = writeIdOf(batch.firstWriteId, procedures.length);
  if (writeId === undefined) throw new ArgumentError('first_write_id: procedures need a session');
  return { procedures, writeId };
}
