import { FIRST_FORMAT } from '../../../proto/counters/format.ts';
import { decodeRows } from '../../../proto/counters/row-reader.ts';
import type { Formats } from '../../../server/atomic/service/format-check.ts';

/** An invented next release, in which `expire` and `delete` are new operations. */
export const NEXT_RELEASE: Formats = {
  newest: FIRST_FORMAT + 1,
  ofRows: (rows) =>
    decodeRows(rows).some(({ type }) => type === 'expire' || type === 'delete')
      ? NEXT_RELEASE.newest
      : FIRST_FORMAT,
};
