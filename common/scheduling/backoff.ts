/** A time that doubles with each failure, from `firstMs` up to `lastMs`. */
export type Backoff = {
  readonly firstMs: number;
  readonly lastMs: number;
  /** The share of the time that is random, from 0 to 1. Default: 0. */
  readonly jitter?: number;
};

/**
 * Returns the time in milliseconds after this many earlier `failures`.
 *
 * @param random - uniform from 0 to 1. At 1, the jitter takes nothing off.
 */
export function backoffMs(
  { firstMs, lastMs, jitter = 0 }: Backoff,
  failures: number,
  random = 1,
): number {
  // The power would overflow, and a `firstMs` of 0 would then give NaN.
  const ceilingMs = Math.min(lastMs, firstMs * 2 ** Math.min(failures, 30));
  return ceilingMs * (1 - jitter + jitter * random);
}
