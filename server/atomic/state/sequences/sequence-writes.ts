// The writes to the keys that a rule covers.
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { DONE, NOT_FOR_SEQUENCE, RANGE_EXHAUSTED } from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import {
  largest,
  SEQUENCE_SET_MAX,
  type SetResult,
} from '../../../../common/counters/sequences.ts';
import { readInt64 } from '../../../../common/counters/words.ts';
import type { CounterCursor } from '../values/cursor.ts';
import { NEVER } from '../table/record.ts';
import type { Sequence } from './sequence.ts';
import { exchange, matches } from '../values/any-kind.ts';
import { add } from '../values/counter.ts';
import { HAS_NUMBER } from '../values/kind.ts';

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;

/**
 * Decides a row whose key is under a rule. Returns its status, or undefined to execute it as if there
 * were no rule. That is safe if it changes no sequence's number: it initializes a counter as libraries
 * do, or ends a key that was never a sequence, such as a lock.
 */
export type UnderRule = (
  row: RowReader,
  current: CounterCursor,
  sequence: Sequence,
) => number | undefined;

const exemptIf = (isSafe: boolean): number | undefined => (isSafe ? undefined : NOT_FOR_SEQUENCE);

export const ignoreRule: UnderRule = () => undefined;
export const rejectUnderRule: UnderRule = () => NOT_FOR_SEQUENCE;

export const addToSequence: UnderRule = (row, current, sequence) => {
  // A key with a TTL is a bucket from before the rule, which will expire.
  if (row.ttlMs !== undefined || current.expiresAt !== NEVER) return NOT_FOR_SEQUENCE;
  if (!HAS_NUMBER[current.kind] || row.hasField(ADD.saturate)) return NOT_FOR_SEQUENCE;
  // A key that was too large for the rule has kept its holds, whose settlements can lower it.
  return current.holds > 0 ? NOT_FOR_SEQUENCE : issue(current, sequence, row);
};

export const exchangeSequence: UnderRule = (row, current, sequence) => {
  const isNumber = !row.hasField(EXCHANGE.text);
  const storesZero = isNumber && row.int64(EXCHANGE.value) === 0n;
  // The caller of a lock gets an error, because it would wait forever for a sequence to disappear.
  if (row.hasField(EXCHANGE.ifAbsent) && current.exists)
    return exemptIf(storesZero || (isNumber && row.ttlMs === undefined));
  return exemptIf(isSequence(current, sequence) && storesZero && staysZero(row, current));
};

export const compareExchangeSequence: UnderRule = (row, current, sequence) => {
  const { newText, newValue } = COMPARE_EXCHANGE;
  const storesZero = !row.hasField(newText) && row.int64(newValue) === 0n;
  const keepsNumber =
    !matches(current, row, COMPARE_EXCHANGE) || (storesZero && staysZero(row, current));
  return exemptIf(isSequence(current, sequence) && keepsNumber);
};

export const deleteUnderRule: UnderRule = (_row, current, sequence) =>
  exemptIf(!isSequence(current, sequence));

export const expireUnderRule: UnderRule = (row, current, sequence) =>
  exemptIf(isSequence(current, sequence) ? row.ttlMs === undefined : !HAS_NUMBER[current.kind]);

/** Decides every row before the feature `administeredSequences`, when users could set a sequence. */
export const beforeAdministration: UnderRule = (row, current, sequence) => {
  const { type, isRead } = row.layout;
  if (isRead) return undefined;
  if (row.ttlMs !== undefined || current.expiresAt !== NEVER) return NOT_FOR_SEQUENCE;
  if (!HAS_NUMBER[current.kind]) return NOT_FOR_SEQUENCE;
  if (type === 'exchange' && !row.hasField(EXCHANGE.text)) return setByUser(current, sequence, row);
  if (type !== 'add' || row.hasField(ADD.saturate)) return NOT_FOR_SEQUENCE;
  return current.value > sequence.highest ? NOT_FOR_SEQUENCE : issue(current, sequence, row);
};

/** Executes an exchange if no number was issued from its value on. */
function setByUser(current: CounterCursor, sequence: Sequence, row: RowReader): number {
  const next = readInt64(row.bytes, row.offsetOf(EXCHANGE.value));
  const { state, ceiling } = sequence.image;
  const lowest = state === 'pending' ? largest(current.value, 1n) : ceiling + 1n;
  if (next < lowest || next > SEQUENCE_SET_MAX) return NOT_FOR_SEQUENCE;
  // Other histories may have issued numbers beyond the ceiling of a closed rule.
  if (state === 'closed') return RANGE_EXHAUSTED;
  // The new value does not contain the held amounts.
  if (!row.hasField(EXCHANGE.ifAbsent)) current.holds = 0;
  const status = exchange(current, row);
  if (status === DONE) sequence.reach(next);
  return status;
}

/** Whether a row that stores 0 finds 0, and sets no TTL. */
function staysZero(row: RowReader, current: CounterCursor): boolean {
  return row.ttlMs === undefined && current.value === 0n;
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
