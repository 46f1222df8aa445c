// The amounts with which a reservation ends. The checks throw AtomicError `invalidArgument`.
import { settleOperations, type Hold } from '../../common/counters/reservations.ts';
import { largest } from '../../common/counters/sequences.ts';
import { INT64_MAX } from '../../common/counters/words.ts';
import { DIALECT } from '../api/arguments.ts';
import type { Int64 } from '../api/call-types.ts';
import { invalidArgument } from '../api/option-names.ts';
import type { Usage } from './usage.ts';

/** One amount for all keys of a reservation, or one for each. */
export type Amounts = Int64 | readonly Int64[];

/** What a reservation holds. */
export type Holding = {
  readonly id: string;
  readonly holds: readonly Pick<Hold, 'key' | 'amount' | 'ttlMs'>[];
  readonly keepOnExpiry?: boolean | undefined;
};

/** Returns the amounts of a `settle`. Equal ones become one, so equal settlements have equal lists. */
export function settledAmounts({ id, holds }: Holding, given: Amounts): readonly bigint[] {
  const amounts = checked(id, given);
  if (amounts.length !== 1 && amounts.length !== holds.length) {
    const remedy = 'give one amount, or one for each key';
    throw invalidArgument('amounts', `${remedy}; the reservation has ${holds.length}`);
  }
  return amounts.every((amount) => amount === amounts[0]) ? amounts.slice(0, 1) : amounts;
}

/** Returns `spent` plus the amounts of a `spend`. */
export function spentAmounts(
  { id, holds }: Holding,
  spent: readonly bigint[] | undefined,
  given: Amounts,
): readonly bigint[] {
  const sums = checked(id, given).map((amount, at) => amount + (spent?.[at] ?? 0n));
  if (sums.length !== holds.length) {
    const remedy = 'give one amount for each key, and 0 for a key that is not used';
    throw invalidArgument('amounts', `${remedy}; the reservation has ${holds.length}`);
  }
  if (sums.every((sum) => sum <= INT64_MAX)) return sums;
  throw invalidArgument('amounts', 'the sum would be outside int64; use smaller amounts');
}

/**
 * Returns by how much `amounts` exceed what the expiry has charged to each key. That is negative for
 * a key that was charged more.
 */
export function unchargedAmounts(
  { holds, keepOnExpiry }: Holding,
  amounts: readonly bigint[],
  { assumed }: Pick<Usage, 'assumed'>,
): readonly bigint[] {
  return holds.map(({ amount }, at) => {
    const kept = keepOnExpiry === true ? BigInt(amount) : 0n;
    return amountAt(amounts, at) - largest(kept, amountAt(assumed, at));
  });
}

/**
 * Names a settlement in a warning, with all that is needed to repeat it by hand.
 *
 * @param omitted - the positions of the keys that need no remedy.
 */
export function settlementText(
  { id, holds, keepOnExpiry }: Holding,
  amounts: readonly bigint[],
  usage: Pick<Usage, 'recorded' | 'assumed'> | undefined,
  omitted: ReadonlySet<number> | undefined,
): string {
  const parts = holds.flatMap(({ key, amount }, at) => {
    if (omitted?.has(at) === true) return [];
    const total = `${JSON.stringify(String(key))}: ${amountAt(amounts, at)}`;
    const kept = keepOnExpiry === true ? `${amount} kept` : undefined;
    if (usage === undefined) return kept === undefined ? total : `${total} with ${kept}`;
    const bounds = new Set([amountAt(usage.recorded, at), amountAt(usage.assumed, at)]);
    return `${total} with ${[...bounds].join(' to ')} recorded${kept === undefined ? '' : ` and ${kept}`}`;
  });
  return `the settlement of ${JSON.stringify(id)} (${parts.join(', ')})`;
}

function amountAt(amounts: readonly bigint[], at: number): bigint {
  return amounts[at] ?? amounts[0] ?? 0n;
}

function checked(id: string, given: Amounts): bigint[] {
  const amounts = typeof given === 'object' ? [given].flat() : [given];
  settleOperations(id, amounts, DIALECT);
  return amounts.map(BigInt);
}
