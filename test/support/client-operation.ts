import type { Operation } from '../../proto/counters/operation.ts';
import { isMemberOnly } from '../../proto/counters/row-reader.ts';
import { encodeRows } from '../../proto/counters/row-writer.ts';
import type { RowOperation } from '../../proto/counters/rows.ts';

/** Narrows a row to an operation of the gRPC API. @throws Error if it is member-only. */
export function clientOperation(row: RowOperation): Operation {
  if (row.type !== 'count' && !isMemberOnly(encodeRows([row]))) return row;
  throw new Error(`the ${row.type} of ${row.key} is member-only`);
}
