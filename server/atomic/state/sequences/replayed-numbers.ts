import {
  DONE,
  RANGE_EXHAUSTED,
  SESSION_UNKNOWN,
  resultAt,
} from '../../../../common/counters/results.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { LINKED } from '../../../../common/counters/rows.ts';
import type { WriteBatch } from '../../../../common/counters/write-batch.ts';
import type { Results } from '../results.ts';
import type { Sequence } from './sequence.ts';

/**
 * Removes the numbers from before a possible loss from the results that a session has replayed. An older
 * disk can commit an entry that the lost history had replaced, and whose numbers another caller has got.
 */
export function withholdOutdatedNumbers(
  sequenceOfAdd: (row: RowReader) => Sequence | undefined,
  {
    batch,
    results,
    at,
  }: { readonly batch: WriteBatch; readonly results: Results; readonly at: number },
): void {
  let followsLink = false;
  for (let row = new RowReader(batch.rows.bytes), index = at; row.next(); index++) {
    const isAlone = batch.transaction !== true && !followsLink && !row.has(LINKED);
    followsLink = row.has(LINKED);
    const sequence = sequenceOfAdd(row);
    if (sequence === undefined || results.statuses[index] !== DONE) continue;
    if (!sequence.isOutdated(resultAt(results, index).value)) continue;
    // The sequence continues above the number anyway, but the rest of a transaction has had its effect.
    if (isAlone) results.reject(index, 1, RANGE_EXHAUSTED);
    else results.reject(at, batch.rows.count, SESSION_UNKNOWN);
  }
}
