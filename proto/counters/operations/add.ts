import { FIRST_FORMAT } from '../format.ts';
import { DONE } from '../results.ts';
import { ABSOLUTE, REPLACE_TTL, SATURATE } from '../rows.ts';
import { INT64_MAX, INT64_MIN } from '../words.ts';
import { defineOperation } from './define.ts';
import type { LookupResult } from './get.ts';

/** The state of the key after an add. */
export type AddResult = LookupResult & {
  /** False if the sum would be outside the bounds. Nothing has changed then. */
  readonly applied: boolean;
};

export const add = defineOperation({
  type: 'add',
  code: 4,
  access: 'write',
  since: FIRST_FORMAT,
  fields: {
    /** May be negative. Default: 1. */
    delta: { kind: 'int64', default: 1n },
    /** Inclusive lower bound of the result. */
    min: { kind: 'int64' },
    /** Inclusive upper bound of the result. */
    max: { kind: 'int64' },
    /** Time to live in whole milliseconds, from 1 ms to 100 years. Set only if the key has none. */
    ttlMs: { kind: 'duration' },
  },
  ordered: ['min', 'max'],
  modifiers: REPLACE_TTL | SATURATE | ABSOLUTE,
  result: ({ status, value, exists, ttlMs }): AddResult => {
    return { value, applied: status === DONE, exists, ttlMs };
  },
  change: ({ delta, min = INT64_MIN, max = INT64_MAX, modifiers = 0 }, sum) => {
    const mayHaveSaturated = (modifiers & SATURATE) !== 0 && (sum === min || sum === max);
    return [mayHaveSaturated ? undefined : sum - delta, sum];
  },
  command: {
    summary: 'Add to a counter and print the new value.',
    help: {
      delta: 'a 64-bit integer, which may be negative',
      min: 'change nothing if the result would be lower (exit code 7)',
      max: 'change nothing if the result would be higher (exit code 7)',
      ttlMs: 'set a TTL, such as 30s or 1h30m, if the key has none',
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
