// Raises counters in a state that no server uses, before it is restored.
import type { Raise } from '../../../proto/backup/raise.ts';
import { INT64_MAX } from '../../../proto/counters/operation.ts';
import { Rate } from '../../../proto/counters/rate.ts';
import type { AtomicState } from './atomic-state.ts';
import { NO_RECORD } from './key-chunk.ts';
import type { KeyTable } from './key-table.ts';
import { NEVER, expiryOf, int64At, isExpired, keyText, recordEnd, valueAt } from './record.ts';

export type RaiseResult = {
  /** The number of counters that were raised. */
  readonly counters: number;
  /** The rules that match no counter. */
  readonly unmatched: readonly Raise[];
};

/**
 * Adds to each counter the largest amount among the rules that match it. TTLs, reservations and
 * stored results stay as they are. Expired keys and the keys of `throttle` are not raised.
 *
 * @throws Error that names the key if a sum exceeds int64. The state must then be discarded.
 */
export function raiseCounters(state: AtomicState, rules: readonly Raise[]): RaiseResult {
  const unmatched = new Set(rules);
  let counters = 0;
  for (const keyspace of state.keyspaces.all) {
    const own = rules
      .filter((rule) => rule.keyspace === keyspace.name)
      .toSorted((a, b) => Number(BigInt(b.amount) - BigInt(a.amount)));
    if (own.length === 0) continue;
    const { table } = keyspace.counters;
    for (const record of liveCounters(table, state.timeMs)) {
      const key = keyText(record, 0);
      const matching = own.filter(({ prefix }) => key.startsWith(prefix));
      const [largest] = matching;
      if (largest === undefined) continue;
      for (const rule of matching) unmatched.delete(rule);
      add(record, largest);
      // A record of the same size is replaced in place, so the iteration is not disturbed.
      table.set(record);
      counters++;
    }
  }
  return { counters, unmatched: [...unmatched] };
}

/** Generates copies of the records. */
function* liveCounters(table: KeyTable, timeMs: number): Generator<Int32Array> {
  for (const chunk of table.chunks()) {
    for (let slot = 0; slot < chunk.slotCount; slot++) {
      const at = chunk.recordAt(slot);
      if (at === NO_RECORD) continue;
      const record = chunk.words.slice(at, recordEnd(chunk.words, at));
      if (!isExpired(expiryOf(record, 0), timeMs) && !isBucket(record)) yield record;
    }
  }
}

/** `throttle` stores the time at which the key expires, and would reject the key once that differs. */
function isBucket(record: Int32Array): boolean {
  const expiresAt = expiryOf(record, 0);
  if (expiresAt === NEVER) return false;
  return expiresAt === Rate.millisecondsOf(int64At(record, valueAt(record, 0)));
}

function add(record: Int32Array, { keyspace, amount }: Raise): void {
  const at = valueAt(record, 0);
  const value = int64At(record, at);
  const sum = value + BigInt(amount);
  if (sum > INT64_MAX) {
    const key = `the key ${JSON.stringify(keyText(record, 0))} of keyspace ${keyspace}`;
    throw new Error(
      `cannot raise ${key} from ${value} by ${amount}, because the sum exceeds ${INT64_MAX}; ` +
        'lower the amount, or choose a prefix that excludes the key',
    );
  }
  record[at] = Number(BigInt.asIntN(32, sum));
  record[at + 1] = Number(sum >> 32n);
}
