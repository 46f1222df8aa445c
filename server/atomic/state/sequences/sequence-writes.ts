// The writes to the keys that a rule covers.
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { DONE, NOT_FOR_SEQUENCE } from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import type { SetResult } from '../../../../common/counters/sequences.ts';
import { readInt64 } from '../../../../common/counters/words.ts';
import type { CounterCursor } from '../values/cursor.ts';
import { NEVER } from '../table/record.ts';
import type { Sequence } from './sequence.ts';
import { matches } from '../values/any-kind.ts';
import { add } from '../values/counter.ts';
import { HAS_NUMBER } from '../values/kind.ts';

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;

/**
 * Whether a write is executed as if there were no rule, because it changes no sequence's number: it
 * initializes a counter as libraries do, or ends a key that was never a sequence, such as a held lock.
 */
export function isExempt(current: CounterCursor, sequence: Sequence, row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'add') return false;
  if (type === 'exchange' && row.hasField(EXCHANGE.ifAbsent) && current.exists) {
    // The caller of a lock gets an error, because it would wait forever for a sequence to disappear.
    return (
      !row.hasField(EXCHANGE.text) && (row.ttlMs === undefined || row.int64(EXCHANGE.value) === 0n)
    );
  }
  if (isSequence(current, sequence)) return keepsNumber(current, row);
  return type === 'delete' || (type === 'expire' && !HAS_NUMBER[current.kind]);
}

function keepsNumber(current: CounterCursor, row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'compareExchange' && !matches(current, row, COMPARE_EXCHANGE)) return true;
  if (row.ttlMs !== undefined) return false;
  return type === 'expire' || (current.value === 0n && storesZero(row));
}

function storesZero(row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'exchange') return !row.hasField(EXCHANGE.text) && row.int64(EXCHANGE.value) === 0n;
  if (type !== 'compareExchange') return false;
  return !row.hasField(COMPARE_EXCHANGE.newText) && row.int64(COMPARE_EXCHANGE.newValue) === 0n;
}

/** False for a key from before the rule that the rule has not taken over. Only such a key has a TTL or holds. */
function isSequence(current: CounterCursor, sequence: Sequence): boolean {
  return (
    HAS_NUMBER[current.kind] &&
    current.expiresAt === NEVER &&
    current.holds === 0 &&
    !sequence.excludes(current.value)
  );
}

/** Raises the current key to `next`, for an administrator. */
export function raiseSequence(
  current: CounterCursor,
  sequence: Sequence | undefined,
  next: bigint,
): SetResult {
  const { value } = current;
  if (sequence === undefined) return { outcome: 'noRule', value };
  if (sequence.image.state !== 'open') return { outcome: 'notOpen', value };
  if (!isSequence(current, sequence)) return { outcome: 'notASequence', value };
  const isRaised = next > value || !current.exists;
  if (isRaised) {
    current.value = next;
    if (!current.store(current.low, current.high, NEVER)) return { outcome: 'memoryFull', value };
  }
  sequence.reach(next);
  return { outcome: isRaised ? 'raised' : 'unchanged', value: current.value };
}

/** Executes a write to a sequence, which accepts only those that cannot make it repeat a number. */
export function writeSequence(current: CounterCursor, sequence: Sequence, row: RowReader): number {
  const { type } = row.layout;
  // A key with a TTL is a bucket from before the rule, which will expire.
  if (row.ttlMs !== undefined || current.expiresAt !== NEVER) return NOT_FOR_SEQUENCE;
  if (!HAS_NUMBER[current.kind]) return NOT_FOR_SEQUENCE;
  if (type !== 'add' || row.hasField(ADD.saturate)) return NOT_FOR_SEQUENCE;
  // A key that was too large for the rule has kept its holds, whose settlements can lower it.
  return current.holds > 0 ? NOT_FOR_SEQUENCE : issue(current, sequence, row);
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
