// The operations that a text or a hash permits. Neither has any of its own; see any-kind.ts.
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import { IF_EXISTS, REPLACE_TTL } from '../../../../common/counters/rows.ts';

const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;
const DELETE = OPERATIONS.delete.layout.field;

/** Whether a row may be executed on a key that holds a text. */
export function acceptsText(row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'exchange') return row.hasField(EXCHANGE.text) || row.has(IF_EXISTS | REPLACE_TTL);
  if (type === 'compareExchange') return row.hasField(COMPARE_EXCHANGE.expectedText);
  if (type === 'delete') return !row.hasField(DELETE.expectedValue);
  return type === 'expire' || type === 'count' || type === 'memoryUsage' || type === 'setHash';
}

/** As `acceptsText`, but a hash cannot be compared with a value. */
export function acceptsHash(row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'delete') return row.fieldBits === 0;
  return type !== 'compareExchange' && acceptsText(row);
}
