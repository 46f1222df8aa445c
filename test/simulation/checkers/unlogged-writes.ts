import { NOT_APPLIED, NOT_FOR_RATE, type Result } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { IF_LATER } from '../../../common/counters/rows.ts';
import type { Write } from '../clients/write-identity.ts';
import type { KeysModel } from '../model/keys-model.ts';
import { behindWaiters } from '../model/lock-rules.ts';
import { hasModifier } from '../model/row-transition.ts';

/** How far ahead of the last stamp the leader's time is searched, if the results do not show it. */
export const SEARCHED_MS = 10_000;

/**
 * Whether a write changes nothing and has these results in one of the states, so that it needs no
 * entry. The leader's time is ahead of the last stamp, so any later time may explain the results.
 *
 * @param searchedMs - also tries each millisecond up to this far ahead, which is slow.
 */
export function isUnloggedWrite(
  given: Write,
  results: readonly Result[],
  states: readonly KeysModel[],
  searchedMs = 0,
): boolean {
  // As in the log, a name that is a decimal number becomes an ID.
  const rows = decodeRows(encodeRows(given.operations));
  // Waiters, which the model does not know, may be the reason why a lock counts as taken.
  const variants = rows.some(({ type }) => type === 'lock') ? [rows, behindWaiters(rows)] : [rows];
  return variants.some((operations) =>
    isExplained({ ...given, operations }, results, states, searchedMs),
  );
}

function isExplained(
  write: Write,
  results: readonly Result[],
  states: readonly KeysModel[],
  searchedMs: number,
): boolean {
  const possible: KeysModel[] = [];
  // A rate rejects such a row only once its condition holds, which depends on the remaining TTL.
  const dependsOnTtl = write.operations.some(
    (row, at) => hasModifier(row, IF_LATER) && results[at]?.status === NOT_FOR_RATE,
  );
  for (const keys of states) {
    const atStamp = keys.copy().execute(write);
    const isSame = !atStamp.hasChanged && hasSameOutcome(write, atStamp.results, results);
    if (!isSame && !dependsOnTtl) continue;
    const estimates = estimatesOfAheadMs(atStamp.results, results);
    if (estimates.some((aheadMs) => hasResults(keys, aheadMs, write, results))) return true;
    possible.push(keys);
  }
  // The times of a bucket that is converted to another rate do not pass as fast as the leader's.
  for (let aheadMs = 0; aheadMs <= searchedMs; aheadMs++) {
    if (possible.some((keys) => hasResults(keys, aheadMs, write, results))) return true;
  }
  return false;
}

/** No outcome may depend on the time since the stamp, because the next leader continues from that. */
function hasSameOutcome(
  write: Write,
  atStamp: readonly Result[],
  results: readonly Result[],
): boolean {
  // Once a bucket has refilled, a transaction may fail at a later operation instead.
  const mayFailLater =
    write.transaction &&
    write.operations.some(
      ({ type }, at) => type === 'throttle' && atStamp[at]?.status === NOT_APPLIED,
    );
  const isSame = ({ status, exists }: Result, at: number): boolean =>
    status === results[at]?.status && exists === results[at].exists;
  return mayFailLater || atStamp.every(isSame);
}

/** Returns how far ahead of the stamp each result seems to be. */
function estimatesOfAheadMs(atStamp: readonly Result[], results: readonly Result[]): number[] {
  return atStamp.map(({ ttlMs, value }, at) => {
    const found = results[at];
    if (ttlMs !== undefined && ttlMs !== found?.ttlMs)
      return Math.max(0, ttlMs - (found?.ttlMs ?? 0));
    // Values that come from a throttle are times in nanoseconds. Its key need not have a TTL, and
    // a bucket that the transaction itself has created has the same TTL at any time.
    return Math.ceil(Math.abs(Number(value - (found?.value ?? 0n))) / 1e6);
  });
}

function hasResults(
  keys: KeysModel,
  aheadMs: number,
  write: Write,
  results: readonly Result[],
): boolean {
  const later = keys.copy();
  later.stamp(keys.timeMs + aheadMs);
  const { results: expected, hasChanged } = later.execute(write);
  return (
    !hasChanged &&
    expected.length === results.length &&
    expected.every((one, at) => isSameResult(one, results[at]))
  );
}

export function isSameResult(expected: Result, found: Result | undefined): boolean {
  const { status, value, exists, ttlMs } = expected;
  return (
    found?.status === status &&
    found.value === value &&
    found.exists === exists &&
    found.ttlMs === ttlMs
  );
}
