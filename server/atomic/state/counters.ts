import { INT64_MAX, INT64_MIN, type Key } from '../../../common/counters/operation.ts';
import { saturatedSum } from '../../../common/counters/operations/add.ts';
import type { Field } from '../../../common/counters/operations/layout.ts';
import { OPERATIONS, type OperationType } from '../../../common/counters/operations/table.ts';
import { NANOS_PER_MS, Rate } from '../../../common/counters/rate.ts';
import {
  CANCELLED,
  DONE,
  HOLDS_TEXT,
  isRejection,
  MEMORY_FULL,
  MISMATCH,
  NOT_A_COUNTER,
  NOT_APPLIED,
  NOT_FOR_SEQUENCE,
  OVERFLOW,
  resultAt,
  type ResultColumns,
} from '../../../common/counters/results.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import {
  DATABASE_SHIFT,
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  LINKED,
  REPLACE_TTL,
  type Rows,
} from '../../../common/counters/rows.ts';
import { readInt64, readWord } from '../../../common/counters/words.ts';
import { fail } from '../../raft/index.ts';
import type { Environment } from './environment.ts';
import { CounterCursor, PAST, type Tables } from './values/cursor.ts';
import type { KeyTable, RecordTable } from './table/key-table.ts';
import type { KeyVersions } from './table/key-versions.ts';
import { NEVER, isExpired, setRowKey } from './table/record.ts';
import { Reservations, reportPlain } from './reservations/reservations.ts';
import { Results } from './results.ts';
import { sequenceOf, type Sequence } from './sequences/sequence.ts';
import { Settlements } from './reservations/settlements.ts';
import type { Steps } from './steps.ts';
import { UndoLog } from './table/undo-log.ts';

export type ReadResult = {
  readonly results: ResultColumns;
  /** True if one of the keys has a TTL. */
  readonly hasTtl: boolean;
  /** True if one of the keys will be expired once a stamp of the read's time is applied. */
  readonly isDue: boolean;
  /** True if reservations hold amounts in one of the keys. */
  readonly hasHolds: boolean;
};

const ADD = OPERATIONS.add.layout.field;
const EXCHANGE = OPERATIONS.exchange.layout.field;
const COMPARE_EXCHANGE = OPERATIONS.compareExchange.layout.field;
const DELETE = OPERATIONS.delete.layout.field;
const EXPIRE = OPERATIONS.expire.layout.field;
const THROTTLE = OPERATIONS.throttle.layout.field;

/** The rows whose key is not that of a counter. */
const WITHOUT_COUNTER: ReadonlySet<string> = new Set([
  'count',
  'reserve',
  'settle',
  'settlement',
  'extend',
]);

/** A step of this many of the costliest rows takes about 10 ms. */
const STEP_ROWS = 128;

/** When a unit of rows is undone. */
type Atomicity = 'atAnyFailure' | 'atRejection' | 'atRejectionOrText';

/** Defines the operations on counters. Executing a plain one outside a transaction allocates nothing. */
export class Counters<Table extends RecordTable = KeyTable> {
  readonly table: Table;
  readonly reservationTable: Table;
  readonly settlementTable: Table;
  readonly #environment: Environment;
  readonly #undo = new UndoLog();
  /** The counter of the current operation. */
  readonly #current: CounterCursor;
  #createdReservations: Reservations | undefined;

  constructor(tables: Tables<Table>, environment: Environment) {
    this.table = tables.counters;
    this.reservationTable = tables.reservations;
    this.settlementTable = tables.settlements;
    this.#environment = environment;
    this.#current = new CounterCursor(tables, environment, this.#undo);
  }

  /** Created on first use, because a round of scripts has an instance for each keyspace. */
  get #reservations(): Reservations {
    return (this.#createdReservations ??= new Reservations({
      table: this.reservationTable,
      settlements: new Settlements(this.settlementTable, this.#environment, this.#undo),
      counter: this.#current,
      environment: this.#environment,
      undo: this.#undo,
    }));
  }

  /** Number of keys, including expired ones that have not been swept. */
  get size(): number {
    return this.table.size;
  }

  /** Increases whenever an operation changes a counter or a reservation and is not undone. */
  get changes(): number {
    return this.#current.changes;
  }

  get versions(): KeyVersions {
    return this.#current.versions;
  }

  /** Executes the next `count` rows, and writes their results from `at`. */
  execute(row: RowReader, count: number, results: Results, at: number): void {
    checkCapacity(results, at, count);
    for (let index = 0; index < count;) {
      index += this.#executeNext(row, count - index, results, at + index);
    }
  }

  /** As `execute` for all rows. A step never ends within an operation or between linked ones. */
  *executeInSteps({ bytes, count }: Rows, results: Results, at: number): Steps {
    checkCapacity(results, at, count);
    const row = new RowReader(bytes);
    for (let index = 0, stepEnd = STEP_ROWS; index < count;) {
      if (index >= stepEnd) {
        yield;
        stepEnd = index + STEP_ROWS;
      }
      index += this.#executeNext(row, count - index, results, at + index);
    }
  }

  /** As `execute` for all rows, but stops after the first operation that changes something. */
  executeUntilChange({ bytes, count }: Rows, results: Results): void {
    checkCapacity(results, 0, count);
    const row = new RowReader(bytes);
    const { changes } = this;
    for (let index = 0; index < count && this.changes === changes;) {
      index += this.#executeNext(row, count - index, results, index);
    }
  }

  /** Executes all rows or none. Returns whether it has executed them. */
  executeAtomically(rows: Rows, results: Results, at: number, atomicity: Atomicity): boolean {
    checkCapacity(results, at, rows.count);
    const { changes } = this;
    const { sequences } = this.#environment;
    const highest = sequences.map((sequence) => sequence.highest);
    const start = this.#undo.begin();
    let index = 0;
    for (const row = new RowReader(rows.bytes); row.next();) {
      const end = index + 1 + row.parts;
      const status = this.#run(row, results, at + index);
      if (status !== DONE && undoes(status, atomicity)) {
        this.#undo.end(start, 'undo');
        sequences.forEach((sequence, n) => (sequence.highest = highest[n] ?? 0n));
        this.#current.changes = changes;
        this.#cancel(rows, results, at, { from: index, to: end });
        return false;
      }
      index = end;
    }
    this.#undo.end(start, 'keep');
    checkCount(rows, index);
    return true;
  }

  /** Ends expired reservations; see `dueReservations`. */
  expireReservations(records: readonly Int32Array[]): void {
    for (const record of records) this.#reservations.expire(record);
  }

  /**
   * Whether rows must wait while expired reservations remain: their result could depend on a held
   * amount, or they add a reservation, which could make the wait of the others endless.
   */
  touchesHolds({ bytes }: Rows): boolean {
    for (const row = new RowReader(bytes); row.next();) {
      if (row.layout.type === 'reserve') return true;
      if (WITHOUT_COUNTER.has(row.layout.type)) continue;
      this.#current.find(row);
      if (this.#current.holds > 0) return true;
    }
    return false;
  }

  /** Reads the keys of `rows`. Remaining TTLs count from `nowMs` and are at least 1 ms. */
  read(rows: Rows, nowMs: number): ReadResult {
    const current = this.#current;
    const results = new Results(rows.count);
    const timeMs = Math.max(nowMs, this.#environment.timeMs);
    let hasTtl = false;
    let isDue = false;
    let hasHolds = false;
    let index = 0;
    for (const row = new RowReader(rows.bytes); row.next(); index++) {
      if (!row.layout.isRead) fail(`row ${index} of a read is the write ${row.layout.type}`);
      current.report(results, index, this.#run(row, results, index), timeMs);
      hasTtl ||= current.expiresAt !== NEVER;
      isDue ||= isExpired(current.expiresAt, timeMs);
      hasHolds ||= current.holds > 0;
    }
    checkCount(rows, index);
    return { results: results.columns(0, rows.count), hasTtl, isDue, hasHolds };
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

  /** Deletes a key if it is a sequence, for an administrator. Returns whether it has. */
  deleteSequence(key: Key, database: number): boolean {
    const current = this.#find(key, database);
    if (sequenceOf(this.#environment.sequences, current.record) === undefined) return false;
    current.remove();
    return current.exists;
  }

  /** Returns a number that changes when a sequence among the keys of the rows is closed by a new lineage. */
  openingsOf({ bytes }: Rows): number {
    const { sequences } = this.#environment;
    const { record } = this.#current;
    let openings = 0;
    for (const row = new RowReader(bytes); sequences.length > 0 && row.next();) {
      if (row.layout.type !== 'add') continue;
      setRowKey(record, row, 0);
      openings += sequenceOf(sequences, record)?.openings ?? 0;
    }
    return openings;
  }

  /** Returns the generation of a key while reservations hold amounts in it. */
  generationOf(key: Key, database: number): number | undefined {
    const { holds, generation } = this.#find(key, database);
    return holds > 0 ? generation : undefined;
  }

  #find(key: Key, database: number): CounterCursor {
    const modifiers = database << DATABASE_SHIFT;
    const row = new RowReader(encodeRows([{ type: 'get', key, modifiers }]).bytes);
    row.next();
    this.#current.find(row);
    return this.#current;
  }

  /** Executes the next operation and those linked to it, and returns how many of `left` rows they have. */
  #executeNext(row: RowReader, left: number, results: Results, at: number): number {
    if (!row.next()) fail(`the batch ends ${left} rows too early`);
    const { parts } = row;
    if (!row.has(LINKED)) {
      this.#run(row, results, at);
      return 1 + parts;
    }
    const linked = linkedRows(row, left);
    this.executeAtomically(linked, results, at, 'atRejectionOrText');
    return linked.count;
  }

  /** Executes a row with its parts, writes their results, and returns the status. */
  #run(row: RowReader, results: Results, at: number): number {
    const { type } = row.layout;
    if (type === 'reserve' || type === 'settle' || type === 'extend') {
      const { changes } = this;
      const status = this.#reservations[type](row, results, at);
      if (status !== DONE) this.#current.changes = changes;
      return status;
    }
    if (type === 'hold' || type === 'settlement') fail(`a ${type} row is not part of an operation`);
    this.#current.find(row);
    const { sequences } = this.#environment;
    const sequence = row.layout.isRead ? undefined : sequenceOf(sequences, this.#current.record);
    let status = type === 'get' ? HOLDS_TEXT : NOT_A_COUNTER;
    if (sequence !== undefined) status = this.#applyTo(sequence, row);
    else if (!this.#current.isText || acceptsText(row)) status = this.#apply(type, row);
    this.#current.report(results, at, status);
    return status;
  }

  #apply(type: OperationType | 'count', row: RowReader): number {
    switch (type) {
      case 'get':
        return DONE;
      case 'add':
        return this.#add(row);
      case 'exchange':
        if (row.hasField(EXCHANGE.ifAbsent) && this.#current.exists) return NOT_APPLIED;
        return this.#exchange(row, EXCHANGE.value, EXCHANGE.text);
      case 'compareExchange':
        if (!this.#matches(row, COMPARE_EXCHANGE)) return NOT_APPLIED;
        return this.#exchange(row, COMPARE_EXCHANGE.newValue, COMPARE_EXCHANGE.newText);
      case 'delete':
        return this.#delete(row);
      case 'expire':
        return this.#expire(row);
      case 'throttle':
        return this.#throttle(row);
      case 'count':
        return this.#count(row);
    }
  }

  /** Executes a write to a sequence, which accepts only those that cannot make it repeat a number. */
  #applyTo(sequence: Sequence, row: RowReader): number {
    const { type } = row.layout;
    // A key with a TTL is a bucket from before the rule, which will expire.
    if (row.ttlMs !== undefined || this.#current.expiresAt !== NEVER) return NOT_FOR_SEQUENCE;
    if (this.#current.isText) return NOT_FOR_SEQUENCE;
    if (type === 'add' && !row.hasField(ADD.saturate)) return this.#issue(sequence, row);
    if (type !== 'exchange' || row.hasField(EXCHANGE.text)) return NOT_FOR_SEQUENCE;
    const next = readInt64(row.bytes, row.offsetOf(EXCHANGE.value));
    let status = sequence.checkSet(this.#current.value, next);
    if (status === DONE) status = this.#apply(type, row);
    if (status === DONE) sequence.reach(next);
    return status;
  }

  #issue(sequence: Sequence, row: RowReader): number {
    const current = this.#current;
    const { value } = current;
    const delta = readInt64(row.bytes, row.offsetOf(ADD.delta));
    let status = sequence.checkAdd(value, delta);
    if (status !== DONE) return status;
    const start = sequence.startOf(value);
    if (start !== value) current.value = start;
    status = this.#add(row);
    if (status === DONE) sequence.reach(start + delta);
    else current.value = value;
    return status;
  }

  #add(row: RowReader): number {
    if (row.hasField(ADD.saturate)) return this.#addSaturating(row);
    const current = this.#current;
    const deltaAt = row.offsetOf(ADD.delta);
    const deltaHigh = readWord(row.bytes, deltaAt + 4);
    const low = (current.low + readWord(row.bytes, deltaAt)) | 0;
    const carry = low >>> 0 < current.low >>> 0 ? 1 : 0;
    const high = (current.high + deltaHigh + carry) | 0;
    // The sum overflows if its sign differs from the signs of both operands.
    if (((current.high ^ high) & (deltaHigh ^ high)) < 0) return OVERFLOW;
    if (row.hasField(ADD.min) && compareToField(low, high, row, ADD.min) < 0) return NOT_APPLIED;
    if (row.hasField(ADD.max) && compareToField(low, high, row, ADD.max) > 0) return NOT_APPLIED;
    if (!this.#storeSum(row, low, high)) return MEMORY_FULL;
    current.low = low;
    current.high = high;
    return DONE;
  }

  #addSaturating(row: RowReader): number {
    const { value } = this.#current;
    const delta = readInt64(row.bytes, row.offsetOf(ADD.delta));
    const sum = saturatedSum(value, { delta, min: row.int64(ADD.min), max: row.int64(ADD.max) });
    if (sum - value < INT64_MIN || sum - value > INT64_MAX) return OVERFLOW;
    const isStored = this.#storeSum(row, Number(BigInt.asIntN(32, sum)), Number(sum >> 32n));
    return isStored ? DONE : MEMORY_FULL;
  }

  #storeSum(row: RowReader, low: number, high: number): boolean {
    const current = this.#current;
    const keepsTtl = current.expiresAt !== NEVER && !row.has(REPLACE_TTL);
    const expiresAt = keepsTtl ? current.expiresAt : current.expiryFrom(row);
    if (!current.store(low, high, expiresAt)) return false;
    current.exists = true;
    current.expiresAt = expiresAt;
    return true;
  }

  #exchange(row: RowReader, value: Field, text: Field): number {
    const current = this.#current;
    if (row.has(IF_EXISTS) && !current.exists) return NOT_APPLIED;
    const keepsTtl = row.ttlMs === undefined && !row.has(REPLACE_TTL);
    const expiresAt = keepsTtl ? current.expiresAt : current.expiryFrom(row);
    if (row.hasField(text))
      return current.storeText(row.textBytes(text), expiresAt) ? DONE : MEMORY_FULL;
    const at = row.offsetOf(value);
    const low = readWord(row.bytes, at);
    const high = readWord(row.bytes, at + 4);
    // The new value does not contain the held amounts, so they must not be returned from it.
    current.holds = 0;
    return current.store(low, high, expiresAt) ? DONE : MEMORY_FULL;
  }

  #delete(row: RowReader): number {
    if (row.fieldBits !== 0 && !this.#matches(row, DELETE)) return NOT_APPLIED;
    this.#current.remove();
    return DONE;
  }

  #expire(row: RowReader): number {
    const current = this.#current;
    if (!current.exists) return DONE;
    const { timeMs } = this.#environment;
    const remainingMs = current.expiresAt === NEVER ? Infinity : current.expiresAt - timeMs;
    if (!allowsExpiry(row, remainingMs)) return NOT_APPLIED;
    const expiresAt = current.expiryFrom(row);
    // PERSIST of a key without a TTL is not a write for WATCH.
    if (expiresAt === NEVER && current.expiresAt === NEVER) return DONE;
    current.storeExpiry(expiresAt);
    current.expiresAt = expiresAt;
    return DONE;
  }

  /** The counter is the group time at which the bucket is full, in nanoseconds, and expires then. */
  #throttle(row: RowReader): number {
    const current = this.#current;
    const cost = readInt64(row.bytes, row.offsetOf(THROTTLE.cost));
    const rate = rateOf(row);
    const isBucket = this.#isBucket();
    const debtNs = this.#reportDebt(rate);
    if (current.exists && !isBucket) return MISMATCH;
    if (!rate.fillsInTime) return OVERFLOW;
    if (cost === 0n) return DONE;
    if (row.hasField(THROTTLE.allowDebt) || rate.covers(debtNs, cost)) {
      return this.#storeDebt(rate, rate.take(debtNs, cost));
    }
    // Otherwise a caller whose rate was raised would have to wait for a token at the old one.
    if (rate.isFasterThan(current.ticks ?? rate.ticks)) this.#storeDebt(rate, debtNs);
    return NOT_APPLIED;
  }

  /** Replaces the debt that the current key reports, and stores it with its rate. */
  #storeDebt(rate: Rate, nextDebtNs: bigint): number {
    const current = this.#current;
    const { timeMs } = this.#environment;
    const debtNs = current.value;
    const expiresAt = nextDebtNs === 0n ? PAST : timeMs + Rate.millisecondsOf(nextDebtNs);
    current.value = BigInt(timeMs) * NANOS_PER_MS + nextDebtNs;
    const isStored = current.storeBucket(rate.ticks, expiresAt);
    current.value = isStored ? nextDebtNs : debtNs;
    if (!isStored) return MEMORY_FULL;
    current.exists = nextDebtNs > 0n;
    current.expiresAt = expiresAt;
    return DONE;
  }

  /** Whether the current key expires at the time that it holds, as `throttle` leaves it. */
  #isBucket(): boolean {
    const { holds, expiresAt, value } = this.#current;
    return holds === 0 && expiresAt !== NEVER && expiresAt === Rate.millisecondsOf(value);
  }

  /** Reports the bucket's debt at a rate in place of the current key's value, and returns it. */
  #reportDebt(rate: Rate): bigint {
    const { value, ticks = rate.ticks } = this.#current;
    const debtNs = value - BigInt(this.#environment.timeMs) * NANOS_PER_MS;
    return (this.#current.value = debtNs > 0n ? rate.converted(debtNs, ticks) : 0n);
  }

  /** Reports the number of keys in place of the current key's value. */
  #count({ database }: RowReader): number {
    const current = this.#current;
    current.exists = true;
    current.low = this.table.sizeOf(database) | 0;
    current.high = 0;
    current.expiresAt = NEVER;
    current.holds = 0;
    return DONE;
  }

  #matches(row: RowReader, { expectedValue, expectedText }: typeof DELETE): boolean {
    const current = this.#current;
    if (row.hasField(expectedText)) return current.hasText(row.textBytes(expectedText));
    return compareToField(current.low, current.high, row, expectedValue) === 0;
  }

  /** Reports the current state of the keys of all rows except those of the operation that failed. */
  #cancel(rows: Rows, results: Results, at: number, failed: { from: number; to: number }): void {
    for (let row = new RowReader(rows.bytes), index = 0; row.next(); index++) {
      const { type } = row.layout;
      if (index >= failed.from && index < failed.to) continue;
      if (WITHOUT_COUNTER.has(type)) {
        reportPlain(results, at + index, CANCELLED);
        continue;
      }
      this.#current.find(row);
      if (type === 'throttle') this.#reportDebt(rateOf(row));
      this.#current.report(results, at + index, CANCELLED);
    }
  }
}

function rateOf(row: RowReader): Rate {
  return new Rate({
    count: readInt64(row.bytes, row.offsetOf(THROTTLE.count)),
    periodMs: row.duration(THROTTLE.periodMs) ?? 1,
    burst: row.int64(THROTTLE.burst),
  });
}

function undoes(status: number, atomicity: Atomicity): boolean {
  if (atomicity === 'atAnyFailure' || isRejection(status)) return true;
  return atomicity === 'atRejectionOrText' && status === HOLDS_TEXT;
}

/** Whether a row may be executed on a key that holds a text. */
function acceptsText(row: RowReader): boolean {
  const { type } = row.layout;
  if (type === 'exchange') return row.hasField(EXCHANGE.text) || row.has(IF_EXISTS | REPLACE_TTL);
  if (type === 'compareExchange') return row.hasField(COMPARE_EXCHANGE.expectedText);
  if (type === 'delete') return !row.hasField(DELETE.expectedValue);
  return type === 'expire' || type === 'count';
}

/** A typed array ignores writes beyond its end, which would lose results without a trace. */
function checkCapacity({ statuses: { length } }: Results, at: number, count: number): void {
  if (at + count > length) fail(`cannot write ${count} results at ${at}: there are ${length}`);
}

function checkCount({ count }: Rows, rowsRead: number): void {
  if (rowsRead !== count) fail(`the batch has ${rowsRead} rows, but its count is ${count}`);
}

/**
 * Advances `row` to the last of at most `countMax` linked rows, and returns all of them. The parts of
 * a row stay with it.
 */
function linkedRows(row: RowReader, countMax: number): Rows {
  const { startAt } = row;
  let count = 1;
  for (
    let { parts } = row;
    count < countMax && (parts > 0 || row.has(LINKED)) && row.next();
    count++
  ) {
    parts = parts > 0 ? parts - 1 : row.parts;
  }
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
