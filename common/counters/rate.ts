// The generic cell rate algorithm (ITU-T I.371), in exact arithmetic. A bucket's state is its debt:
// the time until it is full, in nanoseconds, rounded up.

/** 100 years, as the longest TTL. */
const FILL_MS_MAX = 36_525n * 86_400_000n;

export const NANOS_PER_MS = 1_000_000n;
const DEBT_NS_MAX = FILL_MS_MAX * NANOS_PER_MS;

export type RateArguments = {
  readonly count: bigint;
  readonly periodMs: number;
  readonly burst?: bigint | undefined;
};

/** The ticks of a millisecond and of a token, which identify a rate. */
export type Ticks = readonly [perMs: bigint, perToken: bigint];

/**
 * Stands for the rate of a bucket from a format that stored none. No `Rate` has these ticks, because
 * it reduces such a fraction.
 */
export const UNKNOWN_TICKS: Ticks = [2n, 2n];

/** Returns undefined for `UNKNOWN_TICKS`. */
export function knownTicks(ticks: Ticks | undefined): Ticks | undefined {
  return ticks?.[0] === UNKNOWN_TICKS[0] && ticks[1] === UNKNOWN_TICKS[1] ? undefined : ticks;
}

/**
 * Computes in ticks, of which both a millisecond and a token take a whole number. While a tick is at
 * least a nanosecond, rounding the debt down to ticks recovers it exactly, so the rate never drifts.
 */
export class Rate {
  readonly ticks: Ticks;
  readonly #ticksPerMs: bigint;
  readonly #ticksPerToken: bigint;
  /** The debt of an empty bucket. */
  readonly #capacityTicks: bigint;

  constructor({ count, periodMs, burst = count }: RateArguments) {
    this.ticks = ticksOf(count, BigInt(periodMs));
    [this.#ticksPerMs, this.#ticksPerToken] = this.ticks;
    this.#capacityTicks = burst * this.#ticksPerToken;
  }

  /** Returns a debt in whole milliseconds, rounded up. */
  static millisecondsOf(debtNs: bigint): number {
    return Number(divideUp(debtNs, NANOS_PER_MS));
  }

  /** Returns the tokens that a debt stands for, rounded up. */
  static tokensOf(debtNs: bigint, [perMs, perToken]: Ticks): bigint {
    return divideUp((debtNs * perMs) / NANOS_PER_MS, perToken);
  }

  /** Whether an empty bucket is full within the longest TTL. */
  get fillsInTime(): boolean {
    return this.#capacityTicks <= FILL_MS_MAX * this.#ticksPerMs;
  }

  isFasterThan([perMs, perToken]: Ticks): boolean {
    return this.#ticksPerMs * perToken > perMs * this.#ticksPerToken;
  }

  /** Returns the debt at this rate for the tokens that `debtNs` stands for at another, rounded up. */
  converted(debtNs: bigint, [perMs, perToken]: Ticks): bigint {
    if (perMs === this.#ticksPerMs && perToken === this.#ticksPerToken) return debtNs;
    const ticks = (debtNs * perMs) / NANOS_PER_MS;
    return this.#debtOf(divideUp(ticks * this.#ticksPerToken, perToken));
  }

  /** Whether a bucket holds `cost` tokens. A negative cost always fits. */
  covers(debtNs: bigint, cost: bigint): boolean {
    return cost < 0n || this.#ticksOf(debtNs) + cost * this.#ticksPerToken <= this.#capacityTicks;
  }

  /** Returns the debt after taking `cost` tokens, from 0 to 100 years. */
  take(debtNs: bigint, cost: bigint): bigint {
    return this.#debtOf(this.#ticksOf(debtNs) + cost * this.#ticksPerToken);
  }

  remaining(debtNs: bigint): bigint {
    const ticks = this.#capacityTicks - this.#ticksOf(debtNs);
    return ticks > 0n ? ticks / this.#ticksPerToken : 0n;
  }

  /**
   * Returns the time until a bucket that lacks `cost` tokens has them, or undefined for never.
   *
   * @param fullAfterMs - differs from the debt if the bucket still refills at an earlier rate.
   */
  retryAfterMs(debtNs: bigint, cost: bigint, fullAfterMs: number): number | undefined {
    const spareTicks = this.#capacityTicks - cost * this.#ticksPerToken;
    if (spareTicks < 0n) return undefined;
    const ticks = this.#ticksOf(debtNs);
    if (ticks === 0n || fullAfterMs === Rate.millisecondsOf(debtNs))
      return Number(divideUp(ticks - spareTicks, this.#ticksPerMs));
    return Number(divideUp((ticks - spareTicks) * BigInt(fullAfterMs), ticks));
  }

  #debtOf(ticks: bigint): bigint {
    const debtNs = ticks > 0n ? divideUp(ticks * NANOS_PER_MS, this.#ticksPerMs) : 0n;
    return debtNs < DEBT_NS_MAX ? debtNs : DEBT_NS_MAX;
  }

  #ticksOf(debtNs: bigint): bigint {
    return (debtNs * this.#ticksPerMs) / NANOS_PER_MS;
  }
}

/**
 * Returns the ticks of a millisecond and of a token. If the exact ticks would be shorter than a
 * nanosecond, it slows the rate by less than 0.0002 %, so that a burst still has all its tokens. Above
 * a token in each nanosecond that is impossible, and each call is charged up to 1 ns too much instead.
 */
function ticksOf(count: bigint, periodMs: bigint): Ticks {
  const divisor = greatestCommonDivisor(count, periodMs);
  const nanosPerToken = (periodMs * NANOS_PER_MS) / count;
  if (count / divisor <= NANOS_PER_MS || nanosPerToken === 0n) {
    return [count / divisor, periodMs / divisor];
  }
  return [(count * nanosPerToken) / periodMs, nanosPerToken];
}

function divideUp(dividend: bigint, divisor: bigint): bigint {
  return (dividend + divisor - 1n) / divisor;
}

function greatestCommonDivisor(first: bigint, second: bigint): bigint {
  return second === 0n ? first : greatestCommonDivisor(second, first % second);
}
