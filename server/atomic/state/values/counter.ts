// The arithmetic of counters, on the current key of a cursor (cursor.ts). An int64 is two 32-bit
// halves, because a bigint would allocate.
import { INT64_MAX, INT64_MIN } from '../../../../common/counters/operation.ts';
import { directedSum, saturatedSum } from '../../../../common/counters/operations/add.ts';
import type { Field } from '../../../../common/counters/operations/layout.ts';
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import {
  DONE,
  DONE_BEYOND_BOUND,
  MEMORY_FULL,
  NOT_APPLIED,
  OVERFLOW,
} from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import { REPLACE_TTL } from '../../../../common/counters/rows.ts';
import { readInt64, readWord } from '../../../../common/counters/words.ts';
import type { CounterCursor } from './cursor.ts';
import { NEVER } from '../table/record.ts';

const ADD = OPERATIONS.add.layout.field;

/** Executes an add on the current key, and returns its status. */
export function add(current: CounterCursor, row: RowReader): number {
  if (row.hasField(ADD.saturate)) return addSaturating(current, row);
  const deltaAt = row.offsetOf(ADD.delta);
  const deltaHigh = readWord(row.bytes, deltaAt + 4);
  const low = (current.low + readWord(row.bytes, deltaAt)) | 0;
  const carry = low >>> 0 < current.low >>> 0 ? 1 : 0;
  const high = (current.high + deltaHigh + carry) | 0;
  // The sum overflows if its sign differs from the signs of both operands.
  if (((current.high ^ high) & (deltaHigh ^ high)) < 0) return OVERFLOW;
  if (row.hasField(ADD.min) && compareToField(low, high, row, ADD.min) < 0) return NOT_APPLIED;
  if (row.hasField(ADD.max) && compareToField(low, high, row, ADD.max) > 0) return NOT_APPLIED;
  if (!storeSum(current, row, low, high)) return MEMORY_FULL;
  current.low = low;
  current.high = high;
  return DONE;
}

function addSaturating(current: CounterCursor, row: RowReader): number {
  const { value } = current;
  const delta = readInt64(row.bytes, row.offsetOf(ADD.delta));
  const min = row.int64(ADD.min) ?? INT64_MIN;
  const max = row.int64(ADD.max) ?? INT64_MAX;
  const isBeyond = row.hasField(ADD.keepsDirection) && (value < min || value > max);
  const sum = (isBeyond ? directedSum : saturatedSum)(value, { delta, min, max });
  if (sum - value < INT64_MIN || sum - value > INT64_MAX) return OVERFLOW;
  if (!storeSum(current, row, Number(BigInt.asIntN(32, sum)), Number(sum >> 32n)))
    return MEMORY_FULL;
  return isBeyond ? DONE_BEYOND_BOUND : DONE;
}

function storeSum(current: CounterCursor, row: RowReader, low: number, high: number): boolean {
  const keepsTtl = current.expiresAt !== NEVER && !row.has(REPLACE_TTL);
  const expiresAt = keepsTtl ? current.expiresAt : current.expiryFrom(row);
  if (!current.store(low, high, expiresAt)) return false;
  current.exists = true;
  current.expiresAt = expiresAt;
  return true;
}

/** Returns -1, 0 or 1, as the int64 with the given halves is to a field of the row. */
export function compareToField(low: number, high: number, row: RowReader, field: Field): number {
  const { bytes } = row;
  const at = row.offsetOf(field);
  const otherHigh = readWord(bytes, at + 4);
  if (high !== otherHigh) return high < otherHigh ? -1 : 1;
  const otherLow = readWord(bytes, at);
  if (low === otherLow) return 0;
  return low >>> 0 < otherLow >>> 0 ? -1 : 1;
}
