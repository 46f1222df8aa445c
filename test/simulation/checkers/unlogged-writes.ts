import { NOT_APPLIED, type Result } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { Write } from '../clients/write-identity.ts';
import type { KeysModel } from '../model/keys-model.ts';

/** Whether a write changes nothing and has these results in one of the states, so that it needs no entry. */
export function isUnloggedWrite(
  write: Write,
  results: readonly Result[],
  states: readonly KeysModel[],
): boolean {
  // As in the log, a name that is a decimal number becomes an ID.
  const logged = { ...write, operations: decodeRows(encodeRows(write.operations)) };
  return states.some((keys) => hasResults(keys, logged, results));
}

/**
 * The leader's time is ahead of the last stamp, by as much as the results show. No outcome may
 * depend on that, because the next leader continues from the stamp.
 */
function hasResults(keys: KeysModel, write: Write, results: readonly Result[]): boolean {
  const atStamp = keys.copy().execute(write);
  const isSameOutcome = ({ status, exists }: Result, at: number): boolean =>
    status === results[at]?.status && exists === results[at].exists;
  // Once a bucket has refilled, a transaction may fail at a later operation instead.
  const mayFailLater =
    write.transaction &&
    write.operations.some(
      ({ type }, at) => type === 'throttle' && atStamp.results[at]?.status === NOT_APPLIED,
    );
  if (atStamp.hasChanged || !(mayFailLater || atStamp.results.every(isSameOutcome))) return false;
  const aheadMs = atStamp.results.map(({ ttlMs, value }, at) => {
    const found = results[at];
    if (ttlMs !== undefined && ttlMs !== found?.ttlMs) return ttlMs - (found?.ttlMs ?? 0);
    // Values that come from a throttle are times in nanoseconds. Its key need not have a TTL, and
    // a bucket that the transaction itself has created has the same TTL at any time.
    return Math.ceil(Math.abs(Number(value - (found?.value ?? 0n))) / 1e6);
  });
  const later = keys.copy();
  later.stamp(keys.timeMs + Math.max(0, ...aheadMs));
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
