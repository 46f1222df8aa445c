// Finds out how much of each listed counter is spent, as opposed to held by reservations.
import type { Description } from '../../common/counters/descriptions.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import type { ListedKey } from './results.ts';

type Describe = (key: ListedKey) => Promise<Description>;

/** A server accepts 64 descriptions and pages at a time from one client. */
const DESCRIPTIONS_IN_FLIGHT_MAX = 16;
const ATTEMPTS_MAX = 5;

/**
 * Adds `spent` to the counters and sequences, and omits those that have vanished meanwhile.
 *
 * @throws AtomicError `upgradePending` if the server does not flag holds, or `busy` if a key keeps
 * changing while the server adds up its holds.
 */
export async function withSpentAmounts(
  keys: readonly ListedKey[],
  describe: Describe,
): Promise<ListedKey[]> {
  if (keys.some(({ kind, hasHolds }) => kind === 'counter' && hasHolds === undefined)) {
    const cause = 'withSpent: a server does not report which counters have holds';
    throw new AtomicError('upgradePending', `${cause}; upgrade all servers to 0.8.0`);
  }
  const results = keys.filter(({ hasHolds }) => hasHolds !== true).map((key) => spentOf(key, 0n));
  const held = keys.filter(({ hasHolds }) => hasHolds === true);
  while (held.length > 0) {
    const next = held.splice(0, DESCRIPTIONS_IN_FLIGHT_MAX);
    results.push(...(await Promise.all(next.map((key) => described(key, describe)))).flat());
  }
  return results;
}

function spentOf(key: ListedKey, held: bigint): ListedKey {
  const isCounted = key.kind === 'counter' || key.kind === 'sequence';
  return isCounted ? { ...key, spent: key.value - held } : key;
}

/** The value and the held sum must be of the same moment, so both come from one description. */
async function described(key: ListedKey, describe: Describe): Promise<ListedKey[]> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { kind, value, held, ttlMs } = await describe(key);
    if (value === undefined || (kind !== 'counter' && kind !== 'sequence')) return [];
    if (kind === 'sequence' || held !== undefined)
      return [spentOf({ ...key, kind, value, ttlMs }, held ?? 0n)];
  }
  const cause = `the holds of ${JSON.stringify(key.name)} kept changing while the server added them up`;
  throw new AtomicError('busy', `${cause}; try again later`);
}
