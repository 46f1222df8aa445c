import type { Operation } from '../../proto/counters/operation.ts';
import { formatOfRows } from '../../proto/counters/row-reader.ts';
import { encodeRows } from '../../proto/counters/row-writer.ts';
import type { RowOperation } from '../../proto/counters/rows.ts';

/** Narrows a row to an operation of the gRPC API. @throws Error if it needs format version 3. */
export function format2Operation(row: RowOperation): Operation {
  if (row.type !== 'count' && formatOfRows(encodeRows([row])) === 2) return row;
  throw new Error(`the ${row.type} of ${row.key} needs format version 3`);
}
