import { INT64_MAX, INT64_MIN } from '../../../proto/counters/operation.ts';
import { DONE, SESSION_UNKNOWN, resultAt } from '../../../proto/counters/results.ts';
import { decodeRows } from '../../../proto/counters/row-reader.ts';
import { SATURATE, type RowOperation } from '../../../proto/counters/rows.ts';
import type { Logger } from '../../raft/index.ts';
import type { Results } from '../state/results.ts';
import type { WriteBatch } from '../../../proto/counters/write-batch.ts';

/**
 * Logs the operations of an applied entry, one line each, in the form that braft's example uses
 * with --log_applied_task. Omits batches that were rejected as a whole.
 */
export function logWrites(
  logger: Logger,
  applied: {
    readonly batches: readonly WriteBatch[];
    readonly index: number;
    readonly results: Results;
  },
): void {
  const { batches, index, results } = applied;
  const operations = batches.flatMap(({ rows }) => decodeRows(rows));
  for (const [at, operation] of operations.entries()) {
    const { status, value } = resultAt(results, at);
    if (status >= SESSION_UNKNOWN) continue;
    const { type } = operation;
    const name = type === 'compareExchange' ? 'cas' : type;
    const [oldValue, newValue] = status === DONE ? valuesOf(operation, value) : [value, value];
    logger.info(
      `Handled operation ${name} on ${subjectOf(operation)} at log_index=${index} ` +
        `success=${Number(status === DONE)} old_value=${oldValue} new_value=${newValue}`,
    );
  }
}

function subjectOf({ type, key }: RowOperation): string {
  if (type === 'count') return 'all keys';
  return typeof key === 'bigint' ? `id=${key}` : `name=${JSON.stringify(key)}`;
}

/** Returns the values before and after a successful operation that reported `value`. */
function valuesOf(operation: RowOperation, value: bigint): readonly [bigint | 'unknown', bigint] {
  switch (operation.type) {
    case 'get':
    case 'count':
    case 'expire':
      return [value, value];
    case 'add':
      return [mayHaveSaturated(operation, value) ? 'unknown' : value - operation.delta, value];
    case 'exchange':
      return [value, operation.value];
    case 'compareExchange':
      return [value, operation.newValue];
    case 'delete':
      return [value, 0n];
  }
}

/** The result of an add that stopped at a bound does not show how much was added. */
function mayHaveSaturated(add: Extract<RowOperation, { type: 'add' }>, sum: bigint): boolean {
  const { modifiers = 0, min = INT64_MIN, max = INT64_MAX } = add;
  return (modifiers & SATURATE) !== 0 && (sum === min || sum === max);
}
