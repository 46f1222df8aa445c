// The specification of `throttle`: the virtual scheduling algorithm of ITU-T I.371, with times as
// exact fractions. Their unit is 1/count ms, so a token takes `periodMs` units. The model omits the
// rates that the server slows by a millionth; test/unit/server/atomic/state/values/throttle.test.ts covers those.
import type { Operation } from '../../../common/counters/operation.ts';

type Throttle = Extract<Operation, { type: 'throttle' }>;

export type Rate = Pick<Throttle, 'count' | 'periodMs'>;

/** The exact group time at which a bucket is full, and the rate that gives its unit. */
export type FullAt = Rate & { readonly units: bigint };

export type Bucket = {
  readonly value: bigint;
  readonly expiresAt: number;
  readonly fullAt?: FullAt | undefined;
  /** The rate that the key stores. */
  readonly rate?: Rate | undefined;
};

const NANOS_PER_MS = 1_000_000n;
const DEBT_MS_MAX = 36_525n * 86_400_000n;

/** A bucket's key expires in the millisecond in which the bucket becomes full. */
export function expiresAtItsValue({ value, expiresAt }: Bucket): boolean {
  if (expiresAt === Infinity) return false;
  const earlyNs = BigInt(expiresAt) * NANOS_PER_MS - value;
  return earlyNs >= 0n && earlyNs < NANOS_PER_MS;
}

/** Returns the nanoseconds in which the rate of a call regains the used tokens. */
export function debtOf(bucket: Bucket | undefined, call: Rate, timeMs: number): bigint {
  const value = atRate(bucket, call, timeMs)?.value ?? 0n;
  return larger(0n, value - BigInt(timeMs) * NANOS_PER_MS);
}

/**
 * Returns the key after the cost is taken, or undefined if the bucket holds less. The model keeps the
 * exact time beside the rounded value, so a server whose rate drifts soon differs from it.
 */
export function taken(
  before: Bucket | undefined,
  call: Throttle,
  timeMs: number,
): Bucket | undefined {
  const { count, periodMs, cost, burst = count } = call;
  const now = BigInt(timeMs) * count;
  const used = larger(0n, unitsOf(atRate(before, call, timeMs), call) - now);
  const units = larger(0n, used + cost * BigInt(periodMs));
  if (cost > 0n && call.allowDebt !== true && units > burst * BigInt(periodMs)) return undefined;
  return bucketOf(units, call, timeMs);
}

/** Returns the key after a rejected call, or undefined unless that call raises its rate. */
export function atFasterRate(
  bucket: Bucket | undefined,
  call: Rate,
  timeMs: number,
): Bucket | undefined {
  const old = bucket?.rate ?? call;
  const isFaster = call.count * BigInt(old.periodMs) > old.count * BigInt(call.periodMs);
  return isFaster ? atRate(bucket, call, timeMs) : undefined;
}

/** Returns a bucket with as many used tokens at another rate, which rounds them up to its step. */
function atRate(bucket: Bucket | undefined, rate: Rate, timeMs: number): Bucket | undefined {
  const old = bucket?.expiresAt === Infinity ? undefined : bucket?.rate;
  if (old === undefined || isSameRate(old, rate)) return bucket;
  const used = larger(0n, unitsOf(bucket, old) - BigInt(timeMs) * old.count);
  const steps = roundedUp(used * BigInt(rate.periodMs), BigInt(old.periodMs) * stepOf(rate));
  return bucketOf(steps * stepOf(rate), rate, timeMs);
}

function bucketOf(used: bigint, { count, periodMs }: Rate, timeMs: number): Bucket {
  const units = BigInt(timeMs) * count + (used > DEBT_MS_MAX * count ? DEBT_MS_MAX * count : used);
  const rate = { count, periodMs };
  return {
    value: roundedUp(units * NANOS_PER_MS, count),
    expiresAt: Number(roundedUp(units, count)),
    fullAt: count / stepOf(rate) <= NANOS_PER_MS ? { ...rate, units } : undefined,
    rate,
  };
}

function isSameRate(first: Rate, second: Rate): boolean {
  return first.count === second.count && first.periodMs === second.periodMs;
}

/** Any other value counts as the latest time, up to it, that the rate can have produced. */
function unitsOf(bucket: Bucket | undefined, call: Rate): bigint {
  const { value = 0n, fullAt } = bucket ?? {};
  if (fullAt !== undefined && isSameRate(fullAt, call)) return fullAt.units;
  const units = (value * call.count) / NANOS_PER_MS;
  return units - (units % stepOf(call));
}

/** Returns the most units of which both a millisecond and a token take a whole number. */
function stepOf({ count, periodMs }: Rate): bigint {
  let [step, rest] = [count, BigInt(periodMs)];
  while (rest !== 0n) [step, rest] = [rest, step % rest];
  return step;
}

function roundedUp(numerator: bigint, denominator: bigint): bigint {
  return numerator / denominator + (numerator % denominator > 0n ? 1n : 0n);
}

function larger(first: bigint, second: bigint): bigint {
  return first > second ? first : second;
}
