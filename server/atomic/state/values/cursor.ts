// The cursor is how operations access a key. `find` looks up the key's record (../table/record.ts)
// and decodes it into the cursor's fields; that key is then "the current key". An operation
// (counter.ts, bucket.ts, any-kind.ts) reads the fields, and calls `store` or `remove`.
import { supports } from '../../../../common/counters/format.ts';
import { NAME_BYTES_MAX, TEXT_BYTES_MAX, type Key } from '../../../../common/counters/operation.ts';
import type { Ticks } from '../../../../common/counters/rate.ts';
import { holdsBytes, KEY_ABSENT, NO_TTL } from '../../../../common/counters/results.ts';
import { rowWithKey, type RowReader } from '../../../../common/counters/row-reader.ts';
import { NO_RECORD, logicalBytes } from '../table/key-chunk.ts';
import type { RecordTable } from '../table/key-table.ts';
import { KeyVersions } from '../table/key-versions.ts';
import {
  expiryOf,
  hasEqualValue,
  HASH_MARK,
  INT64_WORDS,
  isExpired,
  KEY_AT,
  keyBitsOf,
  NEVER,
  numberAt,
  recordEnd,
  setExpiry,
  setHeader,
  setInt64,
  setNumber,
  setRowKey,
  setText,
  textOf,
  valueAt,
  WORD_BYTES,
} from '../table/record.ts';
import { fail } from '../../../raft/index.ts';
import type { Environment } from '../environment.ts';
import type { Results } from '../results.ts';
import type { UndoLog } from '../table/undo-log.ts';
import {
  HELD_VALUE_WORDS,
  kindOf,
  LOCK_BIT,
  RATED_VALUE_WORDS,
  storedRateOf,
  type Kind,
} from './kind.ts';

/** The tables that operations change. `keyBytesMax` limits the first two together. */
export type Tables<Table extends RecordTable = RecordTable> = {
  readonly counters: Table;
  readonly reservations: Table;
  readonly settlements: Table;
};

/** The expiry time for a TTL of 0. It is before every group time, and is never stored. */
export const PAST = -1;

/**
 * All cursors share it, because each draft has one, and an array of this size is slow to allocate.
 * An operation first writes its key, and ends before another one starts.
 */
const RECORD = new Int32Array(KEY_AT + (NAME_BYTES_MAX + TEXT_BYTES_MAX) / WORD_BYTES);

/** Reads and writes one counter at a time, without allocating. An expired counter is absent. */
export class CounterCursor {
  /** Increases whenever a counter is stored or removed. */
  changes = 0;
  readonly versions = new KeyVersions();
  // The current counter. Operations change these fields to what their result reports.
  exists = false;
  /** As it was found. An absent key is a counter, and its value is 0, as is that of a text or a hash. */
  kind: Kind = 'counter';
  low = 0;
  high = 0;
  expiresAt = NEVER;
  /** The number of amounts that reservations hold in it. Storing it with 0 detaches those reservations. */
  holds = 0;
  /** Tells the counter from earlier ones with its key. Only valid while it has holds. */
  generation = 0;
  isCreatedByReserve = false;
  /** Whether the counter is a lock that is held. */
  isLock = false;
  /** A record with the current key. */
  readonly record = RECORD;
  readonly #tables: Tables;
  readonly #table: RecordTable;
  readonly #environment: Environment;
  readonly #undo: UndoLog;
  /** Offset of the key's record in the table, which may be expired, or `NO_RECORD`. */
  #storedAt = NO_RECORD;

  constructor(tables: Tables, environment: Environment, undo: UndoLog) {
    this.#tables = tables;
    this.#table = tables.counters;
    this.#environment = environment;
    this.#undo = undo;
  }

  get value(): bigint {
    const { low, high } = this;
    return high === low >> 31 ? BigInt(low) : (BigInt(high) << 32n) | BigInt(low >>> 0);
  }

  set value(value: bigint) {
    this.low = Number(BigInt.asIntN(32, value));
    this.high = Number(value >> 32n);
  }

  /** Only valid for a text or a hash, and until the next change. */
  get text(): string {
    return textOf(this.#table.found, this.#storedAt);
  }

  /** The rate that `storeBucket` has stored, if the key still has one. Only valid until the next change. */
  get ticks(): Ticks | undefined {
    return this.expiresAt === NEVER ? undefined : storedRateOf(this.#table.found, this.#storedAt);
  }

  /** What an existing key counts towards the memory budget. Only valid until the next change. */
  get bytes(): number {
    return logicalBytes(1, recordEnd(this.#table.found, this.#storedAt) - this.#storedAt);
  }

  /** The group time of the current operation. */
  get timeMs(): number {
    return this.#environment.timeMs;
  }

  /**
   * Whether writes that would destroy a rate or held amounts are rejected (`strictKinds`, from
   * format 8).
   */
  get isStrict(): boolean {
    return supports(this.#environment.format, 'strictKinds');
  }

  /** Returns the number of keys in a database, including expired ones that have not been swept. */
  keysIn(database: number): number {
    return this.#table.sizeOf(database);
  }

  /** The part of the quota that is not used. It is negative after the quota was lowered. */
  get freeBytes(): number {
    const { counters, reservations } = this.#tables;
    return this.#environment.quota.keyBytesMax - counters.logicalBytes - reservations.logicalBytes;
  }

  /** See `Quota.memoryBytes`. */
  get memoryBytes(): number {
    return this.#environment.quota.memoryBytes;
  }

  /** As `find`, for a key that is in no row. It allocates. */
  findKey(key: Key, database: number): void {
    this.find(rowWithKey(key, database));
  }

  /** Makes the row's key the current one. */
  find(row: RowReader): void {
    setRowKey(this.record, row, INT64_WORDS);
    this.findRecordKey();
  }

  /** Makes the key that the caller has written to `record` the current one. */
  findRecordKey(): void {
    const at = this.#table.find(this.record);
    const words = this.#table.found;
    this.#storedAt = at;
    const expiresAt = at === NO_RECORD ? PAST : expiryOf(words, at);
    this.exists = !isExpired(expiresAt, this.#environment.timeMs);
    this.kind = this.exists ? kindOf(words, at, this.#environment.format) : 'counter';
    this.expiresAt = this.exists ? expiresAt : NEVER;
    this.low = 0;
    this.high = 0;
    this.holds = 0;
    this.isLock = false;
    if (this.exists) this.#readValue(words, valueAt(words, at));
  }

  /**
   * Stores the current key, once after each `find`. Returns false if it needs a new record that
   * exceeds the quota.
   */
  store(low: number, high: number, expiresAt: number): boolean {
    const { record } = this;
    const value = valueAt(record, 0);
    record[value] = low;
    record[value + 1] = high;
    if (this.kind === 'bucket' && this.isStrict) fail('a write would turn a rate into a counter');
    if (this.holds > 0) {
      if (this.isLock && expiresAt !== NEVER) fail(`a held lock would expire at ${expiresAt}`);
      setHeader(record, keyBitsOf(record, 0), HELD_VALUE_WORDS);
      setNumber(record, value + INT64_WORDS, this.generation);
      record[value + 2 * INT64_WORDS] =
        (this.holds << 1) | Number(this.isCreatedByReserve) | (this.isLock ? LOCK_BIT : 0);
    }
    const isNew = this.#storedAt === NO_RECORD;
    return this.#put(expiresAt, isNew ? logicalBytes(1, value + INT64_WORDS) : 0);
  }

  /** As `store`, for a value within int64. It allocates. */
  storeValue(value: bigint, expiresAt: number): boolean {
    return this.store(Number(BigInt.asIntN(32, value)), Number(value >> 32n), expiresAt);
  }

  /** As `store`. It also returns false if the text is longer than the value and exceeds the quota. */
  storeText(text: Uint8Array, expiresAt: number): boolean {
    setText(this.record, text);
    return this.#putWithoutHolds(expiresAt);
  }

  /** As `storeText`, for a packed hash that has a field. */
  storeHash(packed: Uint8Array, expiresAt: number): boolean {
    setText(this.record, packed, HASH_MARK);
    return this.#putWithoutHolds(expiresAt);
  }

  /** As `store` for the current value, with its rate. In the formats 6 and 7, a stored key gets that only if it fits. */
  storeBucket(ticks: Ticks, expiresAt: number): boolean {
    const { record, low, high } = this;
    if (!supports(this.#environment.format, 'storedRates')) return this.store(low, high, expiresAt);
    if (this.storeWithRate(ticks, expiresAt)) return true;
    if (this.isStrict) return false;
    setHeader(record, keyBitsOf(record, 0), INT64_WORDS);
    return this.#storedAt !== NO_RECORD && this.store(low, high, expiresAt);
  }

  /** As `storeBucket`, but it stores nothing if the rate does not fit. */
  storeWithRate([perMs, perToken]: Ticks, expiresAt: number): boolean {
    const { record } = this;
    const value = valueAt(record, 0);
    record[value] = this.low;
    record[value + 1] = this.high;
    setInt64(record, value + INT64_WORDS, perMs);
    setInt64(record, value + 2 * INT64_WORDS, perToken);
    setHeader(record, keyBitsOf(record, 0), RATED_VALUE_WORDS);
    return this.#putWithoutHolds(expiresAt);
  }

  /** Whether the current key holds this text. It overwrites the value in `record`. */
  hasText(text: Uint8Array): boolean {
    if (this.kind !== 'text') return false;
    const { record } = this;
    const header = record[0] ?? 0;
    setText(record, text);
    const isEqual = hasEqualValue(record, this.#table.found, this.#storedAt);
    record[0] = header;
    return isEqual;
  }

  /** As `store` for an existing key, whose value stays. */
  storeExpiry(expiresAt: number): void {
    if (this.kind === 'counter' && this.isStrict) {
      // This drops a rate that format 7 has left, which could otherwise make the key a bucket again.
      this.store(this.low, this.high, expiresAt);
      return;
    }
    const words = this.#table.found;
    const at = this.#storedAt;
    for (let n = recordEnd(words, at) - at - 1; n >= 0; n--) this.record[n] = words[at + n] ?? 0;
    this.#put(expiresAt, 0);
  }

  remove(): void {
    if (!this.exists) return;
    this.#undo.save(this.#table, this.record, this.#storedAt);
    this.#table.remove();
    this.#recordChange();
  }

  /** Returns the expiry time for a row's TTL. */
  expiryFrom({ ttlMs }: RowReader): number {
    if (ttlMs === undefined) return NEVER;
    return ttlMs === 0 ? PAST : this.#environment.timeMs + ttlMs;
  }

  /** Writes the current counter as a result. Its remaining TTL counts from `timeMs`. */
  report(results: Results, at: number, status: number, timeMs = this.#environment.timeMs): void {
    const ttl = this.expiresAt === NEVER ? NO_TTL : Math.max(1, this.expiresAt - timeMs);
    results.set(at, status, this.low, this.high);
    results.setTtl(at, this.exists ? ttl : KEY_ABSENT);
    if (results.texts !== undefined && holdsBytes(status)) results.texts[at] = this.text;
  }

  #readValue(words: Int32Array, value: number): void {
    switch (this.kind) {
      case 'counter':
      case 'bucket':
        break;
      case 'held':
      case 'heldBucket': {
        const holdsWord = words[value + 2 * INT64_WORDS] ?? 0;
        this.generation = numberAt(words, value + INT64_WORDS);
        this.holds = (holdsWord & ~LOCK_BIT) >>> 1;
        this.isLock = (holdsWord & LOCK_BIT) !== 0;
        this.isCreatedByReserve = (holdsWord & 1) !== 0;
        break;
      }
      case 'text':
      case 'hash':
        return;
    }
    this.low = words[value] ?? 0;
    this.high = words[value + 1] ?? 0;
  }

  /** Stores a `record` that has no room for holds, and may be larger than the stored one. */
  #putWithoutHolds(expiresAt: number): boolean {
    if (this.holds > 0) fail(`a write would drop ${this.holds} holds of a counter`);
    const storedBytes = this.#storedAt === NO_RECORD ? 0 : this.bytes;
    return this.#put(expiresAt, logicalBytes(1, recordEnd(this.record, 0)) - storedBytes);
  }

  #put(expiresAt: number, addedBytes: number): boolean {
    if (expiresAt === PAST) {
      this.remove();
      return true;
    }
    if (addedBytes > 0 && addedBytes > this.freeBytes) return false;
    this.#undo.save(this.#table, this.record, this.#storedAt);
    setExpiry(this.record, 0, expiresAt);
    this.#table.put(this.record);
    this.#recordChange();
    return true;
  }

  #recordChange(): void {
    this.versions.recordWrite(this.#table);
    this.changes++;
  }
}
