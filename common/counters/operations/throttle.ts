import { FORMAT_OF } from '../format.ts';
import { Rate } from '../rate.ts';
import { DONE, NOT_APPLIED } from '../results.ts';
import { defineOperation } from './define.ts';

/** The state of a rate's bucket after a throttle. */
export type ThrottleResult = {
  /** False if the bucket holds less than the cost. Nothing has changed then. */
  readonly applied: boolean;
  /** The whole tokens in the bucket. */
  readonly remaining: bigint;
  /**
   * Milliseconds until the same call can succeed: 0 unless the rate has rejected it, and undefined
   * if its cost is above the burst.
   */
  readonly retryAfterMs: number | undefined;
  /** Milliseconds until the bucket is full. */
  readonly resetAfterMs: number;
};

/** The cause and the remedy for the status MISMATCH. */
export const NOT_A_BUCKET_TEXT =
  'holds a counter, not a rate; use another key, or delete this one, which also discards its reservations';

/**
 * The result's value is the time until the bucket is full, in nanoseconds. The status is MISMATCH if
 * the key is a counter, so that none is overwritten.
 *
 * If the rate differs from that of the bucket's last change, the used tokens stay used. The bucket
 * refills at the earlier rate until a call changes it, so the key's TTL can differ from that value.
 * A call with a higher rate changes it even if it gets no tokens.
 */
export const throttle = defineOperation({
  type: 'throttle',
  code: 8,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: true,
  fields: {
    /** The tokens that the bucket gains in each period. At least 1. */
    count: { kind: 'int64', required: true, min: 1n },
    /** In whole milliseconds, from 1 ms to 100 years. */
    periodMs: { kind: 'duration', required: true },
    /** The tokens to take. 0 only reads, and a negative cost refunds tokens, up to `burst`. Default: 1. */
    cost: { kind: 'int64', default: 1n },
    /** The capacity of the bucket, which starts full. At least 1. Default: `count`. */
    burst: { kind: 'int64', min: 1n },
    /** Takes the cost even if the bucket holds less. Later calls wait until the debt is paid off. */
    allowDebt: { kind: 'boolean' },
  },
  check: (fields) =>
    new Rate(fields).fillsInTime
      ? undefined
      : ['burst', 'takes more than 100 years to refill at this rate; lower it, or raise the rate'],
  result: ({ status, value, ttlMs }, fields): ThrottleResult => {
    const rate = new Rate(fields);
    const resetAfterMs = value > 0n && ttlMs !== undefined ? ttlMs : Rate.millisecondsOf(value);
    return {
      applied: status === DONE,
      remaining: rate.remaining(value),
      retryAfterMs:
        status === NOT_APPLIED ? rate.retryAfterMs(value, fields.cost, resetAfterMs) : 0,
      resetAfterMs,
    };
  },
  change: (_, value) => [undefined, value],
  command: {
    summary:
      'Apply a rate limit: take tokens from a token bucket that gains <count> in each ' +
      '<period>, and print how many remain.',
    help: {
      count: 'the tokens for each period',
      periodMs: 'such as 1s, 1h or 7d',
      cost:
        'the tokens to take; 0 only reads, and a negative cost refunds; nothing changes if too ' +
        'few remain (exit code 7)',
      burst: 'the capacity of the bucket (default: <count>)',
      allowDebt: 'take the tokens even if too few remain, which makes later calls wait',
    },
    explain: ({ cost }, remaining) => `has ${remaining} tokens, but the cost is ${cost}`,
    failsAtBound: true,
  },
});
