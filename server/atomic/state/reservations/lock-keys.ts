// The keys that locks use: one for each held lock, and the counter of fencing numbers.
import { FENCE_KEY, FENCE_RAISED_MAX } from '../../../../common/counters/locks.ts';
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import {
  DONE,
  MEMORY_FULL,
  NOT_A_COUNTER,
  NOT_APPLIED,
  OVERFLOW,
} from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import { largest } from '../../../../common/counters/sequences.ts';
import { INT64_MAX } from '../../../../common/counters/words.ts';
import type { Environment } from '../environment.ts';
import { sequenceOf } from '../sequences/sequence.ts';
import {
  compareKeys,
  INT64_WORDS,
  KEY_AT,
  keyWords,
  NEVER,
  setHeader,
  setKey,
} from '../table/record.ts';
import { matches } from '../values/any-kind.ts';
import type { CounterCursor } from '../values/cursor.ts';

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;
const DELETE = OPERATIONS.delete.layout.field;

const FENCE_RECORD = new Int32Array(KEY_AT + keyWords(FENCE_KEY.length));
setHeader(FENCE_RECORD, FENCE_KEY.length, INT64_WORDS);
setKey(FENCE_RECORD, new TextEncoder().encode(FENCE_KEY), 0, FENCE_KEY.length);

/** Whether the current key is the counter of fencing numbers. */
export function isFenceKey({ record }: { readonly record: Int32Array }): boolean {
  return compareKeys(record, 0, FENCE_RECORD, 0) === 0;
}

/** Whether a write to the current key could free a lock, keep it taken, or repeat a fencing number. */
export function harmsLocks(current: CounterCursor, row: RowReader): boolean {
  if (current.isLock) return !failsItsCondition(current, row);
  return isFenceKey(current) && !raises(current, row);
}

/** Returns DONE if the current key is free or a lock. A key that will end by itself counts as taken. */
export function checkLockKey({ exists, isLock, expiresAt, holds }: CounterCursor): number {
  if (!exists || isLock) return DONE;
  return expiresAt !== NEVER || holds > 0 ? NOT_APPLIED : NOT_A_COUNTER;
}

/** Increments the counter of fencing numbers, which becomes the current key. Returns the status. */
export function drawFence(current: CounterCursor, { sequences }: Environment): number {
  current.record.set(FENCE_RECORD);
  current.findRecordKey();
  // An application may have stored anything here before the servers had locks.
  const last = largest(current.value, 0n);
  current.holds = 0;
  const sequence = sequenceOf(sequences, current.record);
  const status = last === INT64_MAX ? OVERFLOW : (sequence?.checkAdd(last, 1n) ?? DONE);
  if (status !== DONE) return status;
  current.value = (sequence?.startOf(last) ?? last) + 1n;
  if (!current.store(current.low, current.high, NEVER)) return MEMORY_FULL;
  sequence?.reach(current.value);
  return DONE;
}

/** A library that uses `SET NX` on the same name must find the lock taken, without an error. */
function failsItsCondition(current: CounterCursor, row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'exchange') return row.hasField(EXCHANGE.ifAbsent);
  if (type === 'compareExchange') return !matches(current, row, COMPARE_EXCHANGE);
  return type === 'delete' && row.fieldBits !== 0 && !matches(current, row, DELETE);
}

/** An application that had fencing numbers of its own must be able to continue above them. */
function raises({ value }: CounterCursor, row: RowReader): boolean {
  if (row.layout.type !== 'add' || row.ttlMs !== undefined || row.hasField(ADD.saturate))
    return false;
  const delta = row.int64(ADD.delta) ?? 0n;
  return delta > 0n && value + delta <= FENCE_RAISED_MAX;
}
