// Visits the counters of a table that have given prefixes, for the rare changes that affect many keys.
import { Buffer } from 'node:buffer';
import { UNKNOWN_TICKS } from '../../../../common/counters/rate.ts';
import { DIGIT_NINE } from '../../../../common/counters/operation.ts';
import { NO_RECORD } from '../table/key-chunk.ts';
import type { KeyTable } from '../table/key-table.ts';
import type { KeyVersions } from '../table/key-versions.ts';
import {
  expiryOf,
  INT64_WORDS,
  isExpired,
  KEY_AT,
  keyBitsOf,
  keyText,
  nameLength,
  recordEnd,
  setHeader,
  setInt64,
  valueAt,
} from '../table/record.ts';
import type { Pausable } from '../pausable.ts';
import { isLock, kindOf, RATED_VALUE_WORDS, storedRateOf, type Kind } from './kind.ts';

/** `throttle` would reject a bucket once it has changed. */
const IS_UPDATED: Readonly<Record<Kind, boolean>> = {
  counter: true,
  held: true,
  bucket: false,
  heldBucket: false,
  text: false,
  hash: false,
};

/** A keyspace, as far as a scan needs it. */
type Scanned = {
  readonly counters: { readonly table: KeyTable; readonly versions: KeyVersions };
  readonly timeMs: number;
  readonly format: number;
};

/** Returns the record to store in place of this copy, or undefined to keep the stored one. */
type Update = (record: Int32Array) => Int32Array | undefined;

/** Tests the keys of records. For a name, it allocates nothing. */
export class PrefixTest {
  readonly #text: string;
  readonly #bytes: Uint8Array;

  constructor(prefix: string) {
    this.#text = prefix;
    this.#bytes = Buffer.from(prefix);
  }

  matches(words: Int32Array, at: number): boolean {
    const bytes = this.#bytes;
    if (bytes.length === 0) return true;
    const length = nameLength(words, at);
    if (length === 0)
      return (bytes[0] ?? 0) <= DIGIT_NINE && keyText(words, at).startsWith(this.#text);
    if (length < bytes.length) return false;
    for (let index = 0; index < bytes.length; index++) {
      const word = words[at + KEY_AT + (index >> 2)] ?? 0;
      if (((word >>> (8 * (index & 3))) & 0xff) !== bytes[index]) return false;
    }
    return true;
  }
}

/**
 * Passes a copy of each live counter that a test matches to `update`, and stores the record that it
 * returns, in all databases. It skips locks, which would never become free after a change.
 */
export function updateCounters(
  keyspace: Scanned,
  tests: readonly Pick<PrefixTest, 'matches'>[],
  update: Update,
): Pausable {
  const isSelected = (words: Int32Array, at: number): boolean =>
    tests.some((test) => test.matches(words, at)) &&
    IS_UPDATED[kindOf(words, at, keyspace.format)] &&
    !isLock(words, at);
  return updateRecords(keyspace, isSelected, update);
}

/**
 * Gives `UNKNOWN_TICKS` to each bucket that has no rate, as in format 5. With the feature
 * `strictKinds`, it would otherwise become a counter, which `throttle` rejects.
 */
export function markBuckets(keyspace: Scanned): Pausable {
  const lacksRate = (words: Int32Array, at: number): boolean =>
    kindOf(words, at, keyspace.format) === 'bucket' && storedRateOf(words, at) === undefined;
  return updateRecords(keyspace, lacksRate, (record) => {
    const value = valueAt(record, 0);
    const marked = new Int32Array(value + RATED_VALUE_WORDS);
    marked.set(record);
    setHeader(marked, keyBitsOf(record, 0), RATED_VALUE_WORDS);
    setInt64(marked, value + INT64_WORDS, UNKNOWN_TICKS[0]);
    setInt64(marked, value + 2 * INT64_WORDS, UNKNOWN_TICKS[1]);
    return marked;
  });
}

function* updateRecords(
  { counters: { table, versions }, timeMs }: Scanned,
  isSelected: (words: Int32Array, at: number) => boolean,
  update: Update,
): Pausable {
  for (const chunk of table.chunks()) {
    const { words } = chunk;
    const records: Int32Array[] = [];
    for (let slot = 0; slot < chunk.slotCount; slot++) {
      const at = chunk.recordAt(slot);
      if (at === NO_RECORD || isExpired(expiryOf(words, at), timeMs)) continue;
      if (isSelected(words, at)) records.push(words.slice(at, recordEnd(words, at)));
    }
    for (const record of records) {
      const updated = update(record);
      if (updated === undefined) continue;
      table.set(updated);
      versions.recordWrite(table);
    }
    yield;
  }
}

/** Changes the value of a counter's record, and returns the record. */
export function withValue(record: Int32Array, value: bigint): Int32Array {
  setInt64(record, valueAt(record, 0), value);
  return record;
}
