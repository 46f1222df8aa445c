// A counter as the sum of what was settled and what is held. The server stores only that sum, and
// recognizes a counter's holds by a generation. Here each counter lists its holds instead.
import { clamp } from '../../support/linearizability/counter-model.ts';
import { INT64_MAX, INT64_MIN } from '../../../common/counters/operation.ts';
import type { FullAt, Rate } from './bucket.ts';
import type { Stored } from './row-transition.ts';

/** The amount of the key at `position` of the reservation `id`. */
type Hold = { readonly id: string; readonly position: number; readonly amount: bigint };

export type HeldCounter = {
  /** Always `settled` plus the amounts of `holds`. */
  readonly value: bigint;
  /** The effect of all other writes, and of the reservations that have ended. */
  readonly settled: bigint;
  readonly holds: readonly Hold[];
  readonly expiresAt: number;
  readonly isCreatedByReserve: boolean;
  /** From the grant that creates the key until its last hold ends. */
  readonly isLock?: boolean | undefined;
  /** Only if the last write was a throttle whose rate must not drift. */
  readonly fullAt?: FullAt | undefined;
  /** The rate of a bucket. In format 7, it stays in a key whose TTL is changed. */
  readonly rate?: Rate | undefined;
  readonly text?: string | undefined;
  readonly isHash?: boolean | undefined;
};

/** Returns the counter after a write. One that overwrites the value passes no `before`. */
export function written(
  { value, expiresAt, text, isHash }: Stored,
  before: HeldCounter | undefined,
): HeldCounter {
  const { holds = [], isCreatedByReserve = false } = before ?? {};
  return {
    value,
    settled: value - sumOf(holds),
    holds,
    expiresAt,
    isCreatedByReserve,
    text,
    isHash,
  };
}

/** @param expiresAt - applies only if the counter has no TTL. */
export function withHold(
  before: HeldCounter | undefined,
  hold: Hold,
  expiresAt: number,
): HeldCounter {
  const { settled = 0n, holds: earlier = [], isCreatedByReserve = true } = before ?? {};
  const holds = [...earlier, hold];
  return {
    value: settled + sumOf(holds),
    settled,
    holds,
    expiresAt: before === undefined || before.expiresAt === Infinity ? expiresAt : before.expiresAt,
    isCreatedByReserve,
  };
}

/** Gives a hold another amount, unless the counter is a successor of the one that the reservation held. */
export function withRaisedHold(before: HeldCounter, raised: Hold): HeldCounter {
  const isRaised = ({ id, position, amount }: Hold): boolean =>
    id === raised.id && position === raised.position && amount < raised.amount;
  if (!before.holds.some(isRaised)) return before;
  const holds = before.holds.map((hold) => (isRaised(hold) ? raised : hold));
  const value = clamp(before.settled + sumOf(holds), INT64_MIN, INT64_MAX);
  return written({ value, expiresAt: before.expiresAt }, { ...before, holds });
}

/** Replaces a hold with the actual amount. Returns undefined if that removes the counter. */
export function withoutHold(
  before: HeldCounter,
  { id, position }: Omit<Hold, 'amount'>,
  actual: bigint,
): HeldCounter | undefined {
  const holds = before.holds.filter((hold) => hold.id !== id || hold.position !== position);
  // The counter is a successor of the one that the reservation held.
  if (holds.length === before.holds.length) return before;
  const value = clamp(before.settled + actual + sumOf(holds), INT64_MIN, INT64_MAX);
  if (before.isCreatedByReserve && holds.length === 0 && value === 0n) return undefined;
  const isCreatedByReserve = before.isCreatedByReserve && holds.length > 0;
  const after = written(
    { value, expiresAt: before.expiresAt },
    { ...before, holds, isCreatedByReserve },
  );
  return { ...after, isLock: before.isLock === true && holds.length > 0 };
}

function sumOf(holds: readonly Hold[]): bigint {
  return holds.reduce((sum, { amount }) => sum + amount, 0n);
}
