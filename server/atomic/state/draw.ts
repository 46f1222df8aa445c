// Executes a draw (common/counters/draws.ts), one source at a time.
import { shareOf } from '../../../common/counters/draws.ts';
import { INT64_MAX } from '../../../common/counters/operation.ts';
import { OPERATIONS } from '../../../common/counters/operations/table.ts';
import {
  CANCELLED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
  OVERFLOW,
} from '../../../common/counters/results.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import { readInt64 } from '../../../common/counters/words.ts';
import { reportPlain } from './reservations/reservations.ts';
import type { Results } from './results.ts';
import { NEVER } from './table/record.ts';
import type { UndoLog } from './table/undo-log.ts';
import type { CounterCursor } from './values/cursor.ts';

const DRAW = OPERATIONS.draw.layout.field;
const SOURCE = OPERATIONS.source.layout.field;

type Dependencies = {
  readonly current: CounterCursor;
  readonly undo: UndoLog;
  /** Returns the status if the current key cannot be a source. */
  readonly checkKey: (source: RowReader) => number | undefined;
};

/** The status of a draw that has failed, and the position of the source that is to blame, if one is. */
type Failure = { readonly status: number; readonly index?: number };

/** Takes all of the amount or nothing, and returns the status. It advances `row` to its last source. */
export function draw(deps: Dependencies, row: RowReader, results: Results, at: number): number {
  const { current, undo } = deps;
  const { parts, endAt } = row;
  const amount = readInt64(row.bytes, row.offsetOf(DRAW.amount));
  for (let left = parts; left > 0; left--) row.next();
  const sources = row.bytes.subarray(endAt, row.endAt);
  const start = undo.begin();
  const failure = take(deps, { amount, sources }, results, at + 1);
  undo.end(start, failure === undefined ? 'keep' : 'undo');
  reportPlain(results, at, failure?.status ?? DONE);
  if (failure === undefined) return DONE;
  for (let source = new RowReader(sources), index = 0; source.next(); index++) {
    current.find(source);
    current.report(results, at + 1 + index, index === failure.index ? failure.status : CANCELLED);
  }
  return failure.status;
}

/** It also checks the sources that it does not need, so that a wrong key is noticed before it is reached. */
function take(
  { current, checkKey }: Dependencies,
  { amount, sources }: { readonly amount: bigint; readonly sources: Uint8Array },
  results: Results,
  at: number,
): Failure | undefined {
  let wanted = amount;
  for (let source = new RowReader(sources), index = 0; source.next(); index++) {
    current.find(source);
    const refusal = checkKey(source);
    if (refusal !== undefined) return { status: refusal, index };
    current.report(results, at + index, DONE);
    const bounds = { min: source.int64(SOURCE.min), max: source.int64(SOURCE.max) };
    const share = shareOf(current.value, bounds, wanted);
    if (share.amount === 0n) continue;
    if (share.value > INT64_MAX) return { status: OVERFLOW, index };
    const expiresAt = current.expiresAt === NEVER ? current.expiryFrom(source) : current.expiresAt;
    if (!current.storeValue(share.value, expiresAt)) return { status: MEMORY_FULL, index };
    wanted -= share.amount;
  }
  return wanted === 0n ? undefined : { status: NOT_APPLIED };
}
