// The operations on token buckets. A bucket's value is the group time at which it is full, in
// nanoseconds, and it expires then. Its debt is the time until then.
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import { knownTicks, NANOS_PER_MS, Rate } from '../../../../common/counters/rate.ts';
import {
  DONE,
  MEMORY_FULL,
  MISMATCH,
  NOT_APPLIED,
  OVERFLOW,
} from '../../../../common/counters/results.ts';
import type { RowReader } from '../../../../common/counters/row-reader.ts';
import { readInt64 } from '../../../../common/counters/words.ts';
import { PAST, type CounterCursor } from './cursor.ts';
import { NEVER } from '../table/record.ts';

const THROTTLE = OPERATIONS.throttle.layout.field;
const SET_RATE = OPERATIONS.setRate.layout.field;

/** Executes a throttle on the current key, and returns its status. */
export function throttle(current: CounterCursor, row: RowReader): number {
  const cost = readInt64(row.bytes, row.offsetOf(THROTTLE.cost));
  const rate = rateOf(row);
  const debtNs = reportDebt(current, rate);
  if (current.exists && current.kind !== 'bucket') return MISMATCH;
  if (!rate.fillsInTime) return OVERFLOW;
  if (cost === 0n) return DONE;
  if (row.hasField(THROTTLE.allowDebt) || rate.covers(debtNs, cost)) {
    return storeDebt(current, rate, rate.take(debtNs, cost));
  }
  // Otherwise a caller whose rate was raised would have to wait for a token at the old one.
  if (rate.isFasterThan(current.ticks ?? rate.ticks)) storeDebt(current, rate, debtNs);
  return NOT_APPLIED;
}

/** Executes a `setRate` on the current key, and returns its status. */
export function setRate(current: CounterCursor, row: RowReader): number {
  const { value, expiresAt, holds } = current;
  if (expiresAt === NEVER || expiresAt !== Rate.millisecondsOf(value) || holds > 0) return MISMATCH;
  const perMs = readInt64(row.bytes, row.offsetOf(SET_RATE.ticksPerMs));
  const perToken = readInt64(row.bytes, row.offsetOf(SET_RATE.ticksPerToken));
  return current.storeWithRate([perMs, perToken], expiresAt) ? DONE : MEMORY_FULL;
}

/** Replaces the debt that the current key reports, and stores it with its rate. */
function storeDebt(current: CounterCursor, rate: Rate, nextDebtNs: bigint): number {
  const { timeMs } = current;
  const debtNs = current.value;
  const expiresAt = nextDebtNs === 0n ? PAST : timeMs + Rate.millisecondsOf(nextDebtNs);
  current.value = BigInt(timeMs) * NANOS_PER_MS + nextDebtNs;
  const isStored = current.storeBucket(rate.ticks, expiresAt);
  current.value = isStored ? nextDebtNs : debtNs;
  if (!isStored) return MEMORY_FULL;
  current.exists = nextDebtNs > 0n;
  current.expiresAt = expiresAt;
  return DONE;
}

/** Reports the bucket's debt at a rate in place of the current key's value, and returns it. */
export function reportDebt(current: CounterCursor, rate: Rate): bigint {
  const ticks = knownTicks(current.ticks) ?? rate.ticks;
  const debtNs = current.value - BigInt(current.timeMs) * NANOS_PER_MS;
  return (current.value = debtNs > 0n ? rate.converted(debtNs, ticks) : 0n);
}

export function rateOf(row: RowReader): Rate {
  return new Rate({
    count: readInt64(row.bytes, row.offsetOf(THROTTLE.count)),
    periodMs: row.duration(THROTTLE.periodMs) ?? 1,
    burst: row.int64(THROTTLE.burst),
  });
}
