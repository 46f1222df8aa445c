import type { Operation } from '../../common/counters/operation.ts';
import { CLIENT_OPERATIONS } from '../../common/counters/operations/table.ts';
import { NANOS_PER_MS } from '../../common/counters/rate.ts';
import type { Result } from '../../common/counters/results.ts';
import type { ThrottleResult } from '../api/call-types.ts';

export type Throttle = Extract<Operation, { readonly type: 'throttle' }>;

/**
 * Predicts a bucket from a response that has just arrived, as if no other client used it. It only
 * decides when to send a call: the group decides whether to admit it.
 */
export class BucketEstimate {
  readonly result: ThrottleResult;
  readonly #tokensPerMs: number;
  /** The missing tokens, which return evenly until the bucket is full. */
  readonly #used: number;
  readonly #fullAt: number;

  constructor(operation: Throttle, response: Result) {
    this.result = CLIENT_OPERATIONS.throttle.api.result(response, operation);
    this.#tokensPerMs = tokensPerMs(operation);
    this.#used = (Number(response.value) / Number(NANOS_PER_MS)) * this.#tokensPerMs;
    this.#fullAt = performance.now() + this.result.resetAfterMs;
  }

  /** Returns the monotonic time from which a call fits, after others have taken `ahead` tokens. */
  fitsAt(operation: Throttle, ahead = 0n): number {
    const spare = Number(burstOf(operation) - operation.cost - ahead);
    if (spare < 0) return Infinity;
    // A higher rate applies only once the group has seen it.
    if (spare >= this.#used || tokensPerMs(operation) > this.#tokensPerMs) return -Infinity;
    return this.#fullAt - (this.result.resetAfterMs * spare) / this.#used;
  }

  /** Returns the result of a call that stops waiting. */
  rejectionOf(operation: Throttle): ThrottleResult {
    const now = performance.now();
    const fullAfterMs = Math.max(0, this.#fullAt - now);
    const used = fullAfterMs === 0 ? 0 : (this.#used * fullAfterMs) / this.result.resetAfterMs;
    const remaining = burstOf(operation) - BigInt(Math.ceil(used));
    return {
      applied: false,
      remaining: remaining > 0n ? remaining : 0n,
      retryAfterMs: Math.max(1, Math.ceil(this.fitsAt(operation) - now)),
      resetAfterMs: Math.ceil(fullAfterMs),
    };
  }
}

export function burstOf({ count, burst = count }: Throttle): bigint {
  return burst;
}

function tokensPerMs({ count, periodMs }: Throttle): number {
  return Number(count) / periodMs;
}
