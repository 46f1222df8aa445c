// The specification of events, draws and the saturating add that keeps its direction.
import { formerMarkerOf } from '../../../common/counters/events.ts';
import { INT64_MAX, INT64_MIN, type RowOperation } from '../../../common/counters/operation.ts';
import { clamp } from '../../support/linearizability/counter-model.ts';

type Row<Type> = Extract<RowOperation, { type: Type }>;

/** The first format version that has them. */
export const EVENTS_FORMAT = 9;

/** Returns the row that an earlier format executes in place of one. */
export function beforeEvents(row: RowOperation): RowOperation {
  if (row.type === 'add') return { ...row, keepsDirection: false };
  if (row.type !== 'once') return row;
  const { ttlMs, modifiers } = row;
  return {
    type: 'exchange',
    key: formerMarkerOf(row),
    value: 1n,
    ifAbsent: true,
    ttlMs,
    modifiers,
  };
}

/** Returns by how much a source changes while `wanted` is missing. */
export function changeOfSource(value: bigint, { min, max }: Row<'source'>, wanted: bigint): bigint {
  if (min !== undefined) return -clamp(value - min, 0n, wanted);
  return max === undefined ? wanted : clamp(max - value, 0n, wanted);
}

/** Returns the add without bounds that has the same effect, if the row finds its value beyond a bound. */
export function fromBeyondBound(row: RowOperation, value: bigint): Row<'add'> | undefined {
  if (row.type !== 'add' || row.saturate !== true || row.keepsDirection !== true) return undefined;
  const { delta, min = INT64_MIN, max = INT64_MAX } = row;
  if (value >= min && value <= max) return undefined;
  const toBounds = clamp(value + delta, min, max) - value;
  const step = delta < 0n ? clamp(toBounds, delta, 0n) : clamp(toBounds, 0n, delta);
  return { ...row, delta: step, min: undefined, max: undefined };
}
