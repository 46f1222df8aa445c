import type { RowOperation } from '../../../common/counters/operation.ts';
import { CLIENT_OPERATIONS, isOperationType } from '../../../common/counters/operations/table.ts';
import { isApplied, resultAt } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { DATABASE_FLAGS, DATABASE_SHIFT } from '../../../common/counters/rows.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import type { Logger } from '../../raft/index.ts';
import { BATCH_FAILURES } from './failures.ts';
import type { Results } from '../state/results.ts';
import type { LoggedBatch } from '../state/fingerprint.ts';

/**
 * Logs the operations of an applied entry, one line each, in the form that braft's example uses
 * with --log-applied-task. Omits batches that were rejected as a whole. A text appears as 0.
 */
export function logWrites(
  logger: Logger,
  applied: {
    readonly batches: readonly LoggedBatch[];
    readonly index: number;
    readonly results: Results;
  },
): void {
  const { batches, index, results } = applied;
  const operations = batches.flatMap(({ keyspace, rows }) =>
    decodeRows(rows).map((operation) => ({ keyspace, operation })),
  );
  for (const [at, { keyspace, operation }] of operations.entries()) {
    const { status, value } = resultAt(results, at);
    if (BATCH_FAILURES.has(status) || operation.type === 'settlement') continue;
    const { type } = operation;
    const name = type === 'compareExchange' ? 'cas' : type;
    const [oldValue = 'unknown', newValue = 'unknown'] = isApplied(status)
      ? changeOf(operation, value)
      : [value, value];
    logger.info(
      `Handled operation ${name} on ${subjectOf(operation)} at log_index=${index} ` +
        `success=${Number(isApplied(status))} old_value=${oldValue} new_value=${newValue}` +
        (keyspace === DEFAULT_KEYSPACE ? '' : ` keyspace=${keyspace}`),
    );
  }
}

function changeOf(
  operation: RowOperation,
  value: bigint,
): readonly [bigint | undefined, bigint | undefined] {
  const { type } = operation;
  if (isOperationType(type)) return CLIENT_OPERATIONS[type].api.change(operation, value);
  // The share of a source also depends on the sources before it.
  return [value, type === 'source' ? undefined : value];
}

function subjectOf({ type, key, modifiers = 0 }: RowOperation): string {
  const database = (modifiers & DATABASE_FLAGS) >> DATABASE_SHIFT;
  const where = database === 0 ? '' : ` database=${database}`;
  if (type === 'count') return `all keys${where}`;
  return (typeof key === 'bigint' ? `id=${key}` : `name=${JSON.stringify(key)}`) + where;
}
