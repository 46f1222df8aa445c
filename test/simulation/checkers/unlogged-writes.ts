import { NOT_APPLIED, type Result } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { Write } from '../clients/write-identity.ts';
import { KeysModel } from '../model/keys-model.ts';

/** Far more entries than a keyspace commits during one call. */
const STATES_MAX = 4_096;

/** Explains the responses to writes that have no log entry, by the recent states of one keyspace. */
export class UnloggedWrites {
  /** The keys from each log index on, oldest first. */
  readonly #states: { readonly from: number; readonly keys: KeysModel }[] = [];

  committed(index: number, keys: KeysModel): void {
    this.#states.push({ from: index, keys: keys.copy() });
    if (this.#states.length > 2 * STATES_MAX) this.#states.splice(0, STATES_MAX);
  }

  /** Whether the write changes nothing and has these results in a state between two commit indexes. */
  explains(
    write: Write,
    results: readonly Result[],
    span: { readonly calledAfter: number; readonly returnedAt: number },
  ): boolean {
    // As in the log, a name that is a decimal number becomes an ID.
    const logged = { ...write, operations: decodeRows(encodeRows(write.operations)) };
    for (let at = this.#states.length - 1; at >= -1; at--) {
      const { from, keys } = this.#states[at] ?? { from: 0, keys: new KeysModel() };
      if (from <= span.returnedAt && hasResults(keys, logged, results)) return true;
      if (from <= span.calledAfter) break;
    }
    return false;
  }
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
