// The writes to the keys that a rule covers.
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { DONE, NOT_FOR_SEQUENCE } from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import { readInt64 } from '../../../../common/counters/words.ts';
import type { CounterCursor } from '../values/cursor.ts';
import { NEVER } from '../table/record.ts';
import type { Sequence } from './sequence.ts';
import { exchange } from '../values/any-kind.ts';
import { add } from '../values/counter.ts';
import { HAS_NUMBER } from '../values/kind.ts';

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;

/** Executes a write to a sequence, which accepts only those that cannot make it repeat a number. */
export function writeSequence(current: CounterCursor, sequence: Sequence, row: RowReader): number {
  const { type } = row.layout;
  // A key with a TTL is a bucket from before the rule, which will expire.
  if (row.ttlMs !== undefined || current.expiresAt !== NEVER) return NOT_FOR_SEQUENCE;
  if (!HAS_NUMBER[current.kind]) return NOT_FOR_SEQUENCE;
  if (type === 'add' && !row.hasField(ADD.saturate)) return issue(current, sequence, row);
  if (type !== 'exchange' || row.hasField(EXCHANGE.text)) return NOT_FOR_SEQUENCE;
  const next = readInt64(row.bytes, row.offsetOf(EXCHANGE.value));
  let status = sequence.checkSet(current.value, next);
  if (status === DONE) status = exchange(current, row);
  if (status === DONE) sequence.reach(next);
  return status;
}

function issue(current: CounterCursor, sequence: Sequence, row: RowReader): number {
  const { value } = current;
  const delta = readInt64(row.bytes, row.offsetOf(ADD.delta));
  let status = sequence.checkAdd(value, delta);
  if (status !== DONE) return status;
  const start = sequence.startOf(value);
  if (start !== value) current.value = start;
  status = add(current, row);
  if (status === DONE) sequence.reach(start + delta);
  else current.value = value;
  return status;
}
