// The keys and reservations that the cases use, and the Redis commands that create them.
import { NAME_BYTES_MAX } from '../../../common/counters/operation.ts';
import { HOLDS_MAX } from '../../../common/counters/operations/reservation-rows.ts';
import type { Request } from '../../support/resp/raw-client.ts';
import type { Setup } from './case.ts';

export const MIB = 1 << 20;
export const HOUR_MS = 3_600_000;
/** A bound that no case reaches. */
export const PLENTY = 10n ** 18n;

export function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** The longest names. They differ only at the end, so a comparison reads all of them. */
export const longKey = (index: number): string => String(index).padStart(NAME_BYTES_MAX, 'a');
export const shortKey = (index: number): string => `k${index}`;

/** It exists, with the value 1 and a TTL. */
export const KEY = longKey(0);
export const HELD_KEYS = times(HOLDS_MAX, (index) => longKey(1_000_000 + index));

/** The IDs are short, so that a tiny request touches the largest record. `idOf(0)` exists. */
export const idOf = (index: number): string => `r${index}`;

export function reserveRequest(id: string, keys = HELD_KEYS): Request {
  const holds = keys.flatMap((key) => [key, '1', String(PLENTY)]);
  return ['ATOMIC.RESERVE', id, String(HOUR_MS), 'RELEASE', ...holds];
}

const setRequest = (key: string): Request => ['SET', key, '1', 'PX', String(HOUR_MS)];

export const BASE_SEED: readonly Request[] = [
  setRequest(KEY),
  setRequest(shortKey(0)),
  reserveRequest(idOf(0)),
];

/** A transaction can settle this many reservations and have one more row. */
export const FEW = 63;
/** About as many of the largest reservations as 64 MiB hold. */
export const MANY = 7_000;

const reservations = (count: number): Request[] => times(count, (n) => reserveRequest(idOf(n)));
const longKeys = (count: number): Request[] => times(count, (n) => setRequest(longKey(n)));

export const FEW_RESERVATIONS: Setup = { seed: () => reservations(FEW) };
export const MANY_RESERVATIONS: Setup = { limitMib: 64, seed: () => reservations(MANY) };
export const LONG_KEYS: Setup = { seed: () => longKeys(1_500) };
/** No further long key fits. */
export const FULL: Setup = { seed: () => [...reservations(FEW), ...longKeys(1_000)] };
export const ROOMY: Setup = { limitMib: 64 };
