// Visits the counters of a table that have given prefixes, for the rare changes that affect many keys.
import { Buffer } from 'node:buffer';
import { DIGIT_NINE } from '../../../../common/counters/operation.ts';
import { NO_RECORD } from '../table/key-chunk.ts';
import type { KeyTable } from '../table/key-table.ts';
import type { KeyVersions } from '../table/key-versions.ts';
import {
  expiryOf,
  isExpired,
  KEY_AT,
  keyText,
  nameLength,
  recordEnd,
  setInt64,
  valueAt,
} from '../table/record.ts';
import type { Pausable } from '../pausable.ts';
import { isLock, kindOf, type Kind } from './kind.ts';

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
export function* updateCounters(
  { counters: { table, versions }, timeMs, format }: Scanned,
  tests: readonly Pick<PrefixTest, 'matches'>[],
  update: (record: Int32Array) => Int32Array | undefined,
): Pausable {
  for (const chunk of table.chunks()) {
    const { words } = chunk;
    const records: Int32Array[] = [];
    for (let slot = 0; slot < chunk.slotCount; slot++) {
      const at = chunk.recordAt(slot);
      if (at === NO_RECORD || isExpired(expiryOf(words, at), timeMs)) continue;
      if (!tests.some((test) => test.matches(words, at)) || !IS_UPDATED[kindOf(words, at, format)])
        continue;
      if (!isLock(words, at)) records.push(words.slice(at, recordEnd(words, at)));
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
