// The specification of `throttle`: the virtual scheduling algorithm of ITU-T I.371, with times as
// exact fractions. Their unit is 1/count ms, so a token takes `periodMs` units. The model omits the
// rates that the server slows by a millionth; test/unit/atomic/state/throttle.test.ts covers those.
import type { Operation } from '../../../proto/counters/operation.ts';

type Throttle = Extract<Operation, { type: 'throttle' }>;

/** The exact group time at which a bucket is full, and the rate that gives its unit. */
export type FullAt = Pick<Throttle, 'count' | 'periodMs'> & { readonly units: bigint };

type Bucket = { readonly value: bigint; readonly fullAt?: FullAt | undefined };

const NANOS_PER_MS = 1_000_000n;

/** A bucket's key expires in the millisecond in which the bucket becomes full. */
export function isBucket({ value, expiresAt }: Bucket & { readonly expiresAt: number }): boolean {
  if (expiresAt === Infinity) return false;
  const earlyNs = BigInt(expiresAt) * NANOS_PER_MS - value;
  return earlyNs >= 0n && earlyNs < NANOS_PER_MS;
}

/** Returns the nanoseconds until a bucket is full. */
export function debtOf(bucket: Bucket | undefined, timeMs: number): bigint {
  return larger(0n, (bucket?.value ?? 0n) - BigInt(timeMs) * NANOS_PER_MS);
}

/**
 * Returns the key after the cost is taken, or undefined if the bucket holds less. The model keeps the
 * exact time beside the rounded value, so a server whose rate drifts soon differs from it.
 */
export function taken(
  before: Bucket | undefined,
  call: Throttle,
  timeMs: number,
): (Bucket & { readonly expiresAt: number }) | undefined {
  const { count, periodMs, cost, burst = count } = call;
  const now = BigInt(timeMs) * count;
  const units = larger(now, unitsOf(before, call)) + cost * BigInt(periodMs);
  if (units - now > burst * BigInt(periodMs)) return undefined;
  const isExact = count / stepOf(call) <= NANOS_PER_MS;
  return {
    value: roundedUp(units * NANOS_PER_MS, count),
    expiresAt: Number(roundedUp(units, count)),
    fullAt: isExact ? { count, periodMs, units } : undefined,
  };
}

/** Any other value counts as the latest time, up to it, that the rate can have produced. */
function unitsOf(bucket: Bucket | undefined, call: Throttle): bigint {
  const { value = 0n, fullAt } = bucket ?? {};
  if (fullAt?.count === call.count && fullAt.periodMs === call.periodMs) return fullAt.units;
  const units = (value * call.count) / NANOS_PER_MS;
  return units - (units % stepOf(call));
}

/** Returns the most units of which both a millisecond and a token take a whole number. */
function stepOf({ count, periodMs }: Throttle): bigint {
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
