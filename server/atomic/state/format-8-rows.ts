// An administrator can keep a group in format 8 for as long as they like. Its leader then logs `once`
// and the saturating add as the rows that a client of 0.8.0 sends for them, whose results the caller
// reads in the same way.
import { formerMarkerOf } from '../../../common/counters/events.ts';
import { FORMAT_OF, supports } from '../../../common/counters/format.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { decodeRows, formatOfRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { Rows } from '../../../common/counters/rows.ts';

/** Returns the rows, or a copy with the substitutes of format 8. A row that has none stays. */
export function asFormat8(rows: Rows): Rows {
  if (formatOfRows(rows) < FORMAT_OF.events) return rows;
  return encodeRows(decodeRows(rows).map(substituteOf));
}

/**
 * Returns the rows that a state of this format executes. Pass the state's format and not Raft's, so
 * that no substitute follows a `once` in the log, whose marker it would not find.
 */
export function rowsForFormat(rows: Rows, format: number): Rows {
  return supports(format, 'events') ? rows : asFormat8(rows);
}

function substituteOf(row: RowOperation): RowOperation {
  if (row.type === 'add') return { ...row, keepsDirection: false };
  if (row.type !== 'once') return row;
  const { ttlMs, modifiers } = row;
  return {
    type: 'exchange',
    key: formerMarkerOf(row),
    value: 1n,
    ttlMs,
    ifAbsent: true,
    modifiers,
  };
}
