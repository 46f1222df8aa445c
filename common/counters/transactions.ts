// What every API needs for a transaction, whose operations may have several rows: its limit, and the
// results and failures of each operation.
import { notProposed, type Failure } from './failure.ts';
import { TRANSACTION_OPERATIONS_MAX, type RowOperation } from './operation.ts';
import { layoutOf, type RowType } from './operations/table.ts';
import {
  HAS_RESERVATIONS,
  MEMORY_FULL,
  OVERFLOW,
  resultAt,
  type Result,
  type ResultColumns,
} from './results.ts';
import { REJECTIONS } from './status-table.ts';
import type { Dialect } from './validation.ts';

type ExecutedRow = { readonly row: RowOperation; readonly result: Result };

/** The first row of an operation and its parts, each with its result. */
export type ExecutedOperation = ExecutedRow & { readonly parts: readonly ExecutedRow[] };

/** @throws the dialect's error if a transaction has too many rows. */
export function checkTransactionSize({ length }: readonly RowOperation[], dialect: Dialect): void {
  if (length <= TRANSACTION_OPERATIONS_MAX) return;
  throw dialect.error(
    `operations: are ${length}, counting once and each source of a draw; use at most ` +
      `${TRANSACTION_OPERATIONS_MAX}`,
  );
}

/** Groups valid rows, whose results start at `at`, into operations. */
export function executedOperations(
  rows: readonly RowOperation[],
  columns: ResultColumns,
  at: number,
): ExecutedOperation[] {
  const operations: (ExecutedRow & { readonly parts: ExecutedRow[] })[] = [];
  for (const [index, row] of rows.entries()) {
    const result = resultAt(columns, at + index);
    if (layoutOf(row.type).isPart) operations.at(-1)?.parts.push({ row, result });
    else operations.push({ row, result, parts: [] });
  }
  return operations;
}

/** The errors whose usual cause or remedy does not hold for an event or a source. */
const MESSAGES: Partial<Record<RowType, Partial<Record<number, string>>>> = {
  once: {
    [MEMORY_FULL]:
      "the event is new, and less than a tenth of the keyspace's memory is free, which is kept for " +
      'other work; deliver it again later, remember events for less time, or raise the memory ' +
      "budget or the keyspace's limit",
  },
  source: {
    [HAS_RESERVATIONS]:
      'the source counts down, but has open reservations, whose amounts would count as a balance; ' +
      'reserve only counters that count up',
  },
};

const SOURCE_OVERFLOWS = notProposed({
  code: 'outOfRange',
  reason: 'EINVAL',
  message: 'the new value would be outside int64; draw a smaller amount, or reset the counter',
});

/** Returns the failure of a row of the type `once` or `source`, if its status is an error. */
export function failureOfRow({ row: { type }, result }: ExecutedRow): Failure | undefined {
  if (result.status === OVERFLOW) return SOURCE_OVERFLOWS;
  const failure = REJECTIONS.get(result.status);
  return failure && { ...failure, message: MESSAGES[type]?.[result.status] ?? failure.message };
}
