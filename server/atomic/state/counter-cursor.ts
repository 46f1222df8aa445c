// The value of a counter's record is its int64 (2 words). While reservations hold amounts in it,
// its generation (2) and twice their number (1) follow. The lowest bit of that word says that
// `reserve` has created the counter.
import { NAME_BYTES_MAX } from '../../../proto/counters/operation.ts';
import { KEY_ABSENT, NO_TTL } from '../../../proto/counters/results.ts';
import type { RowReader } from '../../../proto/counters/row-reader.ts';
import { NO_RECORD, logicalBytes } from './key-chunk.ts';
import type { RecordTable } from './key-table.ts';
import { KeyVersions } from './key-versions.ts';
import {
  INT64_WORDS,
  KEY_AT,
  NEVER,
  WORD_BYTES,
  expiryOf,
  isExpired,
  nameLength,
  numberAt,
  recordEnd,
  setExpiry,
  setHeader,
  setNumber,
  setRowKey,
  valueAt,
} from './record.ts';
import type { Quota } from './quota.ts';
import type { Results } from './results.ts';
import type { UndoLog } from './undo-log.ts';
import type { Sequence } from './sequence.ts';

/** The parts of the replicated state that operations depend on, besides the tables. */
export type Environment = {
  readonly timeMs: number;
  readonly quota: Readonly<Pick<Quota, 'keyBytesMax'>>;
  readonly sequences: readonly Sequence[];
};

/** The tables that `keyBytesMax` limits together. */
export type Tables<Table extends RecordTable = RecordTable> = {
  readonly counters: Table;
  readonly reservations: Table;
};

/** The expiry time for a TTL of 0. It is before every group time, and is never stored. */
export const PAST = -1;

const HELD_VALUE_WORDS = 2 * INT64_WORDS + 1;
/**
 * All cursors share it, because each draft has one, and an array of this size is slow to allocate.
 * An operation first writes its key, and ends before another one starts.
 */
const RECORD = new Int32Array(KEY_AT + NAME_BYTES_MAX / WORD_BYTES + HELD_VALUE_WORDS);

/** Reads and writes one counter at a time, without allocating. An expired counter is absent. */
export class CounterCursor {
  /** Increases whenever a counter is stored or removed. */
  changes = 0;
  readonly versions = new KeyVersions();
  // The current counter. Operations change these fields to what their result reports.
  exists = false;
  low = 0;
  high = 0;
  expiresAt = NEVER;
  /** The number of amounts that reservations hold in it. 0 ends their claim on it when it is stored. */
  holds = 0;
  /** Tells the counter from earlier ones with its key. Only valid while it has holds. */
  generation = 0;
  isCreatedByReserve = false;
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
    return (BigInt(this.high) << 32n) | BigInt(this.low >>> 0);
  }

  set value(value: bigint) {
    this.low = Number(BigInt.asIntN(32, value));
    this.high = Number(value >> 32n);
  }

  /** The part of the quota that is not used. It is negative after the quota was lowered. */
  get freeBytes(): number {
    const { counters, reservations } = this.#tables;
    return this.#environment.quota.keyBytesMax - counters.logicalBytes - reservations.logicalBytes;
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
    this.holds = 0;
    this.exists = at !== NO_RECORD && !isExpired(expiryOf(words, at), this.#environment.timeMs);
    if (!this.exists) {
      this.low = 0;
      this.high = 0;
      this.expiresAt = NEVER;
      return;
    }
    const value = valueAt(words, at);
    this.low = words[value] ?? 0;
    this.high = words[value + 1] ?? 0;
    this.expiresAt = expiryOf(words, at);
    if (recordEnd(words, at) - value === INT64_WORDS) return;
    const holdsWord = words[value + 2 * INT64_WORDS] ?? 0;
    this.generation = numberAt(words, value + INT64_WORDS);
    this.holds = holdsWord >>> 1;
    this.isCreatedByReserve = (holdsWord & 1) !== 0;
  }

  /**
   * Stores the current key, once after each `find`. Returns false if it needs a new record that
   * exceeds the quota.
   */
  store(low: number, high: number, expiresAt: number): boolean {
    if (expiresAt === PAST) {
      this.remove();
      return true;
    }
    const { record } = this;
    const value = valueAt(record, 0);
    const isNew = this.#storedAt === NO_RECORD;
    if (isNew && logicalBytes(1, value + INT64_WORDS) > this.freeBytes) return false;
    this.#undo.save(this.#table, record, this.#storedAt);
    setExpiry(record, 0, expiresAt);
    record[value] = low;
    record[value + 1] = high;
    if (this.holds > 0) {
      setHeader(record, nameLength(record, 0), HELD_VALUE_WORDS);
      setNumber(record, value + INT64_WORDS, this.generation);
      record[value + 2 * INT64_WORDS] = (this.holds << 1) | Number(this.isCreatedByReserve);
    }
    this.#table.put(record);
    this.#recordChange();
    return true;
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
  }

  #recordChange(): void {
    this.versions.recordWrite(this.#table);
    this.changes++;
  }
}
