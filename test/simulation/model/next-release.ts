import { FIRST_FORMAT, SECOND_FORMAT } from '../../../proto/counters/format.ts';
import { decodeRows } from '../../../proto/counters/row-reader.ts';
import type { Formats } from '../../../server/atomic/service/format-check.ts';

/** The second format, with the invention that `expire` and `delete` are new operations in it. */
export const NEXT_RELEASE: Formats = {
  newest: SECOND_FORMAT,
  ofRows: (rows) =>
    decodeRows(rows).some(({ type }) => type === 'expire' || type === 'delete')
      ? NEXT_RELEASE.newest
      : FIRST_FORMAT,
};
