import {
  INT64_MAX,
  INT64_MIN,
  NAME_BYTES_MAX,
  type Key,
} from '../../../proto/counters/operation.ts';
import type { Field } from '../../../proto/counters/operations/layout.ts';
import { OPERATIONS } from '../../../proto/counters/operations/table.ts';
import {
  CANCELLED,
  DONE,
  KEY_ABSENT,
  MEMORY_FULL,
  NOT_APPLIED,
  NO_TTL,
  OVERFLOW,
  resultAt,
  type ResultColumns,
} from '../../../proto/counters/results.ts';
import { RowReader } from '../../../proto/counters/row-reader.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import {
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  LINKED,
  REPLACE_TTL,
  SATURATE,
  type Rows,
} from '../../../proto/counters/rows.ts';
import { readInt64, readWord } from '../../../proto/counters/words.ts';
import { fail } from '../../raft/index.ts';
import { NO_RECORD, logicalBytes } from './key-chunk.ts';
import type { KeyTable } from './key-table.ts';
import { KeyVersions } from './key-versions.ts';
import {
  INT64_WORDS,
  KEY_AT,
  NEVER,
  WORD_BYTES,
  expiryOf,
  isExpired,
  recordEnd,
  setExpiry,
  setHeader,
  setKey,
  valueAt,
} from './record.ts';
import { Results } from './results.ts';

/** The part of `KeyTable` that operations use. */
export type CounterTable = Pick<
  KeyTable,
  'size' | 'logicalBytes' | 'found' | 'position' | 'remove'
> & {
  find(record: Int32Array): number;
  put(record: Int32Array): void;
};

/** The parts of the replicated state that operations depend on. */
type Environment = {
  readonly timeMs: number;
  readonly settings: { readonly memoryBudgetBytes: number } | undefined;
};

export type ReadResult = {
  readonly results: ResultColumns;
  /** True if one of the keys has a TTL. */
  readonly hasTtl: boolean;
  /** True if one of the keys will be expired once a stamp of the read's time is applied. */
  readonly isDue: boolean;
};

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;
const DELETE = OPERATIONS.delete.layout.field;
const EXPIRE = OPERATIONS.expire.layout.field;

/** The expiry time for a TTL of 0. It is before every group time, and is never stored. */
const PAST = -1;

/** The record that a transaction replaced, or only its key if there was none. */
type Undo = { readonly record: Int32Array; readonly existed: boolean };

/** Defines the operations on counters. Executing one outside a transaction allocates nothing. */
export class Counters<Table extends CounterTable = KeyTable> {
  readonly table: Table;
  /** Increases whenever an operation stores or removes a counter and is not rolled back. */
  changes = 0;
  readonly versions = new KeyVersions();
  readonly #environment: Environment;
  /** The record of the current operation's key. */
  readonly #record = new Int32Array(KEY_AT + NAME_BYTES_MAX / WORD_BYTES + INT64_WORDS);
  /** Offset of the key's record in the table, which may be expired, or `NO_RECORD`. */
  #storedAt = NO_RECORD;
  // The counter as the current operation reports it.
  #exists = false;
  #low = 0;
  #high = 0;
  #expiresAt = NEVER;

  constructor(table: Table, environment: Environment) {
    this.table = table;
    this.#environment = environment;
  }

  /** Number of keys, including expired ones that have not been swept. */
  get size(): number {
    return this.table.size;
  }

  /** Executes the next `count` rows, and writes their results from `at`. */
  execute(row: RowReader, count: number, results: Results, at: number): void {
    checkCapacity(results, at, count);
    for (let index = 0; index < count; index++) {
      if (!row.next()) fail(`the batch has only ${index} of ${count} rows`);
      if (row.has(LINKED)) {
        const linked = linkedRows(row, count - index);
        this.executeLinked(linked, results, at + index);
        index += linked.count - 1;
      } else {
        this.#find(row);
        this.#report(results, at + index, this.#apply(row));
      }
    }
  }

  /** Executes all rows or, if one of them fails, none. */
  executeTransaction(rows: Rows, results: Results, at: number): void {
    checkCapacity(results, at, rows.count);
    this.#executeAtomically(rows, results, at, (status) => status !== DONE);
  }

  /** Executes all rows or, if one of them exceeds the memory budget, none. */
  executeLinked(rows: Rows, results: Results, at: number): void {
    this.#executeAtomically(rows, results, at, (status) => status === MEMORY_FULL);
  }

  /** Reads the keys of `rows`. Remaining TTLs count from `nowMs` and are at least 1 ms. */
  read(rows: Rows, nowMs: number): ReadResult {
    const results = new Results(rows.count);
    const timeMs = Math.max(nowMs, this.#environment.timeMs);
    let hasTtl = false;
    let isDue = false;
    let index = 0;
    for (const row = new RowReader(rows.bytes); row.next(); index++) {
      this.#find(row);
      if (!row.layout.isRead) fail(`row ${index} of a read is the write ${row.layout.type}`);
      const status = this.#apply(row);
      results.set(index, status, this.#low, this.#high);
      results.setTtl(index, this.#ttl(timeMs));
      hasTtl ||= this.#expiresAt !== NEVER;
      isDue ||= isExpired(this.#expiresAt, timeMs);
    }
    checkCount(rows, index);
    return { results: results.columns(0, rows.count), hasTtl, isDue };
  }

  /** Returns the value of a key, or undefined if it is absent. */
  get(key: Key): bigint | undefined {
    const { results } = this.read(encodeRows([{ type: 'get', key }]), 0);
    const { exists, value } = resultAt(results, 0);
    return exists ? value : undefined;
  }

  /** Stores a value without going through the log, for importing data. */
  set(key: Key, value: bigint): void {
    const row = new RowReader(encodeRows([{ type: 'exchange', key, value }]).bytes);
    this.execute(row, 1, new Results(1), 0);
  }

  /** Executes the rows, and undoes all of them at the first status that `aborts`. */
  #executeAtomically(
    rows: Rows,
    results: Results,
    at: number,
    aborts: (status: number) => boolean,
  ): void {
    const { changes } = this;
    const undoLog: Undo[] = [];
    for (let row = new RowReader(rows.bytes), index = at; row.next(); index++) {
      this.#find(row);
      undoLog.push(this.#undo());
      const status = this.#apply(row);
      this.#report(results, index, status);
      if (!aborts(status)) continue;
      this.#rollBack(undoLog);
      this.changes = changes;
      this.#cancel(rows, results, at, index);
      return;
    }
    checkCount(rows, undoLog.length);
  }

  #apply(row: RowReader): number {
    switch (row.layout.type) {
      case 'get':
        return DONE;
      case 'add':
        return row.has(SATURATE) ? this.#addSaturating(row) : this.#add(row);
      case 'exchange':
        if (row.hasField(EXCHANGE.ifAbsent) && this.#exists) return NOT_APPLIED;
        return this.#exchange(row, EXCHANGE.value);
      case 'compareExchange':
        if (!this.#matches(row, COMPARE_EXCHANGE.expectedValue)) return NOT_APPLIED;
        return this.#exchange(row, COMPARE_EXCHANGE.newValue);
      case 'delete':
        return this.#delete(row);
      case 'expire':
        return this.#expire(row);
      case 'count':
        return this.#count();
    }
  }

  #add(row: RowReader): number {
    const deltaAt = row.offsetOf(ADD.delta);
    const deltaHigh = readWord(row.bytes, deltaAt + 4);
    const low = (this.#low + readWord(row.bytes, deltaAt)) | 0;
    const carry = low >>> 0 < this.#low >>> 0 ? 1 : 0;
    const high = (this.#high + deltaHigh + carry) | 0;
    // The sum overflows if its sign differs from the signs of both operands.
    if (((this.#high ^ high) & (deltaHigh ^ high)) < 0) return OVERFLOW;
    if (row.hasField(ADD.min) && compareToField(low, high, row, ADD.min) < 0) return NOT_APPLIED;
    if (row.hasField(ADD.max) && compareToField(low, high, row, ADD.max) > 0) return NOT_APPLIED;
    return this.#storeSum(row, low, high);
  }

  #addSaturating(row: RowReader): number {
    const min = row.int64(ADD.min) ?? INT64_MIN;
    const max = row.int64(ADD.max) ?? INT64_MAX;
    const value = (BigInt(this.#high) << 32n) | BigInt(this.#low >>> 0);
    let sum = value + readInt64(row.bytes, row.offsetOf(ADD.delta));
    if (sum < min) sum = min;
    if (sum > max) sum = max;
    if (sum - value < INT64_MIN || sum - value > INT64_MAX) return OVERFLOW;
    return this.#storeSum(row, Number(BigInt.asIntN(32, sum)), Number(sum >> 32n));
  }

  #storeSum(row: RowReader, low: number, high: number): number {
    const keepsTtl = this.#expiresAt !== NEVER && !row.has(REPLACE_TTL);
    const expiresAt = keepsTtl ? this.#expiresAt : this.#expiryFrom(row);
    if (!this.#store(low, high, expiresAt)) return MEMORY_FULL;
    this.#exists = true;
    this.#low = low;
    this.#high = high;
    this.#expiresAt = expiresAt;
    return DONE;
  }

  #exchange(row: RowReader, value: Field): number {
    if (row.has(IF_EXISTS) && !this.#exists) return NOT_APPLIED;
    const keepsTtl = row.ttlMs === undefined && !row.has(REPLACE_TTL);
    const expiresAt = keepsTtl ? this.#expiresAt : this.#expiryFrom(row);
    const at = row.offsetOf(value);
    const low = readWord(row.bytes, at);
    const high = readWord(row.bytes, at + 4);
    return this.#store(low, high, expiresAt) ? DONE : MEMORY_FULL;
  }

  #delete(row: RowReader): number {
    const { expectedValue } = DELETE;
    if (row.hasField(expectedValue) && !this.#matches(row, expectedValue)) return NOT_APPLIED;
    this.#remove();
    return DONE;
  }

  #expire(row: RowReader): number {
    if (!this.#exists) return DONE;
    const { timeMs } = this.#environment;
    const remainingMs = this.#expiresAt === NEVER ? Infinity : this.#expiresAt - timeMs;
    if (!allowsExpiry(row, remainingMs)) return NOT_APPLIED;
    const expiresAt = this.#expiryFrom(row);
    // PERSIST of a key without a TTL is not a write for WATCH.
    if (expiresAt === NEVER && this.#expiresAt === NEVER) return DONE;
    this.#store(this.#low, this.#high, expiresAt);
    this.#expiresAt = expiresAt;
    return DONE;
  }

  /** Reports the number of keys in place of the current key's value. */
  #count(): number {
    this.#exists = true;
    this.#low = this.table.size | 0;
    this.#high = 0;
    this.#expiresAt = NEVER;
    return DONE;
  }

  #matches(row: RowReader, expected: Field): boolean {
    return compareToField(this.#low, this.#high, row, expected) === 0;
  }

  #expiryFrom({ ttlMs }: RowReader): number {
    if (ttlMs === undefined) return NEVER;
    return ttlMs === 0 ? PAST : this.#environment.timeMs + ttlMs;
  }

  /** Makes the row's key the current one. An expired key is absent. */
  #find(row: RowReader): void {
    const { table } = this;
    setHeader(this.#record, row.hasName ? row.keyLength : 0, INT64_WORDS);
    setKey(this.#record, row.bytes, row.keyAt, row.keyLength);
    const at = table.find(this.#record);
    const words = table.found;
    this.#storedAt = at;
    this.#exists = at !== NO_RECORD && !isExpired(expiryOf(words, at), this.#environment.timeMs);
    if (this.#exists) {
      const value = valueAt(words, at);
      this.#low = words[value] ?? 0;
      this.#high = words[value + 1] ?? 0;
      this.#expiresAt = expiryOf(words, at);
    } else {
      this.#low = 0;
      this.#high = 0;
      this.#expiresAt = NEVER;
    }
  }

  /** Stores the current key. Returns false if it needs a new record that exceeds the budget. */
  #store(low: number, high: number, expiresAt: number): boolean {
    if (expiresAt === PAST) {
      this.#remove();
      return true;
    }
    const record = this.#record;
    const value = valueAt(record, 0);
    if (this.#storedAt === NO_RECORD) {
      const bytes = this.table.logicalBytes + logicalBytes(1, value + INT64_WORDS);
      if (bytes > (this.#environment.settings?.memoryBudgetBytes ?? Infinity)) return false;
    }
    setExpiry(record, 0, expiresAt);
    record[value] = low;
    record[value + 1] = high;
    this.table.put(record);
    this.versions.recordWrite(this.table);
    this.changes++;
    return true;
  }

  #remove(): void {
    if (!this.#exists) return;
    this.table.remove();
    this.versions.recordWrite(this.table);
    this.changes++;
  }

  #report(results: Results, at: number, status: number): void {
    results.set(at, status, this.#low, this.#high);
    results.setTtl(at, this.#ttl(this.#environment.timeMs));
  }

  #ttl(timeMs: number): number {
    if (!this.#exists) return KEY_ABSENT;
    return this.#expiresAt === NEVER ? NO_TTL : Math.max(1, this.#expiresAt - timeMs);
  }

  #undo(): Undo {
    const existed = this.#storedAt !== NO_RECORD;
    const words = existed ? this.table.found : this.#record;
    const at = existed ? this.#storedAt : 0;
    return { record: words.slice(at, recordEnd(words, at)), existed };
  }

  #rollBack(undoLog: readonly Undo[]): void {
    for (const { record, existed } of undoLog.toReversed()) {
      this.table.find(record);
      if (existed) this.table.put(record);
      else this.table.remove();
    }
  }

  /** Reports the current state of the keys of all operations except the one that failed. */
  #cancel(rows: Rows, results: Results, at: number, failedAt: number): void {
    for (let row = new RowReader(rows.bytes), index = at; row.next(); index++) {
      if (index === failedAt) continue;
      this.#find(row);
      this.#report(results, index, CANCELLED);
    }
  }
}

/** A typed array ignores writes beyond its end, which would lose results without a trace. */
function checkCapacity({ statuses: { length } }: Results, at: number, count: number): void {
  if (at + count > length) fail(`cannot write ${count} results at ${at}: there are ${length}`);
}

function checkCount({ count }: Rows, rowsRead: number): void {
  if (rowsRead !== count) fail(`the batch has ${rowsRead} rows, but its count is ${count}`);
}

/** Advances `row` to the last of at most `countMax` linked rows, and returns all of them. */
function linkedRows(row: RowReader, countMax: number): Rows {
  const { startAt } = row;
  let count = 1;
  while (count < countMax && row.has(LINKED) && row.next()) count++;
  return { bytes: row.bytes.subarray(startAt, row.endAt), count };
}

/** Whether the conditions of an expire hold. `remainingMs` is Infinity for a key without a TTL. */
function allowsExpiry(row: RowReader, remainingMs: number): boolean {
  if (row.has(remainingMs === Infinity ? IF_TTL : IF_NO_TTL)) return false;
  const { ttlMs = Infinity } = row;
  const marginMs = row.duration(EXPIRE.marginMs) ?? 0;
  if (row.has(IF_LATER) && ttlMs <= remainingMs + marginMs) return false;
  return !row.has(IF_EARLIER) || ttlMs === 0 || ttlMs < remainingMs - marginMs;
}

/** Returns -1, 0 or 1, as the int64 with the given halves is to a field of the row. */
function compareToField(low: number, high: number, row: RowReader, field: Field): number {
  const { bytes } = row;
  const at = row.offsetOf(field);
  const otherHigh = readWord(bytes, at + 4);
  if (high !== otherHigh) return high < otherHigh ? -1 : 1;
  const otherLow = readWord(bytes, at);
  if (low === otherLow) return 0;
  return low >>> 0 < otherLow >>> 0 ? -1 : 1;
}
