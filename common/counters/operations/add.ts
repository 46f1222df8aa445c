import { FORMAT_OF } from '../format.ts';
import { DONE_BEYOND_BOUND, isApplied } from '../results.ts';
import { ABSOLUTE, REPLACE_TTL } from '../rows.ts';
import { INT64_MAX, INT64_MIN } from '../words.ts';
import { defineOperation } from './define.ts';
import type { LookupResult } from './get.ts';

/** The state of the key after an add. @interface */
export type AddResult = LookupResult & {
  /** False if the sum would be outside the bounds. Nothing has changed then. */
  readonly applied: boolean;
  /** Only with `saturate`: the amount by which the value has changed. */
  readonly added?: bigint;
};

type Sum = {
  readonly delta: bigint;
  readonly min?: bigint | undefined;
  readonly max?: bigint | undefined;
};

/** Returns the sum of a saturating add, which is limited to the bounds and to int64. */
export function saturatedSum(
  value: bigint,
  { delta, min = INT64_MIN, max = INT64_MAX }: Sum,
): bigint {
  const sum = value + delta;
  if (sum > max) return max;
  return sum < min ? min : sum;
}

/**
 * As `saturatedSum`, but a value that is beyond a bound only moves back, and by no more than the delta.
 */
export function directedSum(
  value: bigint,
  { delta, min = INT64_MIN, max = INT64_MAX }: Sum,
): bigint {
  return saturatedSum(value, {
    delta,
    min: value < min ? value : min,
    max: value > max ? value : max,
  });
}

/** Returns an operation of our clients as its row, which has `keepsDirection` if it saturates. */
export function withDirection<Given extends { readonly type: string; readonly saturate?: unknown }>(
  operation: Given,
): Given {
  return operation.saturate === true ? { ...operation, keepsDirection: true } : operation;
}

/** The result's value is that after the add, or with `saturate` that before it. */
export const add = defineOperation({
  type: 'add',
  code: 4,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: true,
  fields: {
    /** May be negative. Default: 1. */
    delta: { kind: 'int64', default: 1n },
    /** Inclusive lower bound of the result. */
    min: { kind: 'int64' },
    /** Inclusive upper bound of the result. */
    max: { kind: 'int64' },
    /** Time to live in whole milliseconds, from 1 ms to 100 years. Set only if the key has none. */
    ttlMs: { kind: 'duration' },
    /** Stops at the bound instead of rejecting a sum beyond it. A value never moves against `delta`. */
    saturate: { kind: 'boolean' },
    /** Without it, `saturate` also stores the bound if the value was beyond it, as INCREX must. */
    keepsDirection: { kind: 'boolean', implied: true, since: FORMAT_OF.directedSaturation },
  },
  ordered: ['min', 'max'],
  modifiers: REPLACE_TTL | ABSOLUTE,
  result: ({ status, value, exists, ttlMs }, operation): AddResult => {
    const applied = isApplied(status);
    if (operation.saturate !== true) return { value, applied, exists, ttlMs };
    // The status decides, because a group in format 8 executes the row without `keepsDirection`.
    const sumOf = status === DONE_BEYOND_BOUND ? directedSum : saturatedSum;
    const sum = applied ? sumOf(value, operation) : value;
    return { value: sum, applied, exists, ttlMs, added: sum - value };
  },
  change: (operation, value) =>
    operation.saturate === true
      ? [value, (operation.keepsDirection === true ? directedSum : saturatedSum)(value, operation)]
      : [value - operation.delta, value],
  command: {
    summary: 'Add to a counter and print the new value.',
    help: {
      delta: 'a 64-bit integer, which may be negative',
      min: 'change nothing if the result would be lower (exit code 7)',
      max: 'change nothing if the result would be higher (exit code 7)',
      ttlMs: 'set a TTL, such as 30s or 1h30m, if the key has none',
      saturate: 'stop at --min or --max instead of changing nothing; never move against the delta',
    },
    explain: ({ delta, min, max }, value) => {
      const sum = value + delta;
      const bound =
        min !== undefined && sum < min ? `below --min ${min}` : `above --max ${String(max)}`;
      return `holds ${value}, and adding ${delta} would give ${sum}, which is ${bound}`;
    },
    failsAtBound: true,
  },
});
