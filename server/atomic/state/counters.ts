// Executes operations on one keyspace, for the state machine and for the leader's drafts. A row is
// one encoded operation (common/counters/rows.ts). An operation on a reservation has further rows,
// its parts, and goes to reservations/. So has a draw (draw.ts). Any other row goes to
// key-operations.ts. Linked rows are undone together.
import { supports } from '../../../common/counters/format.ts';
import type { Key } from '../../../common/counters/operation.ts';
import type { RowType } from '../../../common/counters/operations/table.ts';
import type { Ticks } from '../../../common/counters/rate.ts';
import {
  CANCELLED,
  DONE,
  HAS_RESERVATIONS,
  HOLDS_HASH,
  HOLDS_LOCK,
  HOLDS_RATE,
  HOLDS_TEXT,
  holdsBytes,
  isApplied,
  NOT_A_COUNTER,
  NOT_FOR_HASH,
  NOT_FOR_RATE,
  resultAt,
  USED_BY_LOCKS,
  type ResultColumns,
} from '../../../common/counters/results.ts';
import { isRejection } from '../../../common/counters/status-table.ts';
import { costOfText, READ_TEXT_BYTES_MAX } from '../../../common/counters/read-texts.ts';
import type { ReservationInfo } from '../../../common/counters/reservations.ts';
import { RowReader, rowWithKey } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { LINKED, type Rows } from '../../../common/counters/rows.ts';
import type { SetResult } from '../../../common/counters/sequences.ts';
import { fail } from '../../raft/index.ts';
import type { Environment } from './environment.ts';
import { CounterCursor, type Tables } from './values/cursor.ts';
import type { KeyTable, RecordTable } from './table/key-table.ts';
import type { KeyVersions } from './table/key-versions.ts';
import { NEVER, isExpired, setRowKey } from './table/record.ts';
import { isFenceKey } from './reservations/lock-keys.ts';
import { Reservations, reportPlain } from './reservations/reservations.ts';
import { Results } from './results.ts';
import { sequenceOf, type Sequence } from './sequences/sequence.ts';
import { Settlements } from './reservations/settlements.ts';
import type { Pausable } from './pausable.ts';
import { UndoLog } from './table/undo-log.ts';
import { beforeAdministration, raiseSequence } from './sequences/sequence-writes.ts';
import { rateOf, reportDebt } from './values/bucket.ts';
import { draw } from './draw.ts';
import { KEY_OPERATIONS, SOURCE_RULES, type KeyRules } from './key-operations.ts';
import { HAS_NUMBER, type Kind } from './values/kind.ts';

export type ReadResult = {
  readonly results: ResultColumns;
  /** True if one of the keys has a TTL. */
  readonly hasTtl: boolean;
  /** True if one of the keys will be expired once a stamp of the read's time is applied. */
  readonly isDue: boolean;
  /** True if reservations hold amounts in one of the keys. */
  readonly hasHolds: boolean;
};

/** What is stored in a key. */
export type KeyDescription = Readonly<
  Pick<CounterCursor, 'value' | 'expiresAt' | 'bytes' | 'holds' | 'isLock'>
> & {
  /** A text or a packed hash, with one character for each byte. Empty for the other kinds. */
  readonly text: string;
  readonly kind: Kind;
  /** The rate that `throttle` has stored, if any. */
  readonly ticks: Ticks | undefined;
};

/** This many of the costliest rows take about 10 ms. */
const ROWS_BETWEEN_PAUSES = 128;

/** When a unit of rows is undone. */
type Atomicity = 'atAnyFailure' | 'atRejection' | 'atRejectionOrText';

/** A plain operation outside a transaction allocates nothing. */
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

  /** As `execute` for all rows. It never pauses within an operation or between linked ones. */
  *executeWithPauses({ bytes, count }: Rows, results: Results, at: number): Pausable {
    checkCapacity(results, at, count);
    const row = new RowReader(bytes);
    for (let index = 0, pauseAt = ROWS_BETWEEN_PAUSES; index < count;) {
      if (index >= pauseAt) {
        yield;
        pauseAt = index + ROWS_BETWEEN_PAUSES;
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
      if (!isApplied(status) && undoes(status, atomicity)) {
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
      if (row.layout.subject === 'newReservation') return true;
      if (row.layout.subject !== 'key') continue;
      this.#current.find(row);
      if (this.#current.holds > 0) return true;
    }
    return false;
  }

  /** Reads the keys of `rows`. Remaining TTLs count from `nowMs` and are at least 1 ms. */
  read(rows: Rows, nowMs: number, withTexts = false): ReadResult {
    const current = this.#current;
    const results = new Results(rows.count);
    const timeMs = Math.max(nowMs, this.#environment.timeMs);
    let hasTtl = false;
    let isDue = false;
    let hasHolds = false;
    let texts: string[] | undefined;
    let textBytes = 0;
    let index = 0;
    for (const row = new RowReader(rows.bytes); row.next(); index++) {
      if (!row.layout.isRead) fail(`row ${index} of a read is the write ${row.layout.type}`);
      const status = this.#run(row, results, index);
      current.report(results, index, status, timeMs);
      if (withTexts && holdsBytes(status) && textBytes < READ_TEXT_BYTES_MAX) {
        const { text } = current;
        (texts ??= [])[index] = text;
        textBytes += costOfText(text, status);
      }
      hasTtl ||= current.expiresAt !== NEVER;
      isDue ||= isExpired(current.expiresAt, timeMs);
      hasHolds ||= current.holds > 0;
    }
    checkCount(rows, index);
    const { statuses, values, ttls } = results;
    // The results of counters keep the shape of those of writes, for which their readers are optimized.
    const columns = texts ? { statuses, values, ttls, texts } : results.columns(0, rows.count);
    return { results: columns, hasTtl, isDue, hasHolds };
  }

  /** Whether one of the first `rowsMax` rows of a read has a key with a TTL or with held amounts. */
  dependsOnTime({ bytes }: Rows, rowsMax: number): boolean {
    const current = this.#current;
    for (let row = new RowReader(bytes), left = rowsMax; left > 0 && row.next(); left--) {
      if (row.layout.subject !== 'key') continue;
      current.find(row);
      if (current.expiresAt !== NEVER || current.holds > 0) return true;
    }
    return false;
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
    if (sequenceOf(this.#environment.sequences, current.record) === undefined || current.isLock)
      return false;
    current.remove();
    return current.exists;
  }

  /** Raises a sequence to a value, for an administrator. */
  setSequence(key: Key, database: number, value: bigint): SetResult {
    const current = this.#find(key, database);
    return raiseSequence(current, sequenceOf(this.#environment.sequences, current.record), value);
  }

  /**
   * Returns a number that changes when one of the rows' sequences is closed after a possible loss
   * of writes.
   */
  openingsOf({ bytes }: Rows): number {
    const { sequences } = this.#environment;
    let openings = 0;
    for (const row = new RowReader(bytes); sequences.length > 0 && row.next();) {
      openings += this.sequenceOfAdd(row)?.openings ?? 0;
    }
    return openings;
  }

  /** Returns the sequence from which a row draws numbers, if it does. */
  sequenceOfAdd(row: RowReader): Sequence | undefined {
    if (row.layout.type !== 'add') return undefined;
    const { record } = this.#current;
    setRowKey(record, row, 0);
    return sequenceOf(this.#environment.sequences, record);
  }

  /** Returns the generation of a key while reservations hold amounts in it. */
  generationOf(key: Key, database: number): number | undefined {
    const { holds, generation } = this.#find(key, database);
    return holds > 0 ? generation : undefined;
  }

  /** Returns what the holders of a lock have claimed together, or 0 if the key is no lock. */
  lockedAmountOf(key: Key, database: number): number {
    const { isLock, value } = this.#find(key, database);
    return isLock ? Number(value) : 0;
  }

  /** Returns undefined if the key is absent. */
  describe(key: Key, database: number): KeyDescription | undefined {
    const current = this.#find(key, database);
    if (!current.exists) return undefined;
    const { kind, ticks, value, expiresAt, bytes, holds, isLock } = current;
    const text = HAS_NUMBER[kind] ? '' : current.text;
    return { kind, ticks, value, text, expiresAt, bytes, holds, isLock };
  }

  /** Returns undefined unless a live reservation has this ID. */
  describeReservation(id: Key, database: number): ReservationInfo | undefined {
    return this.#reservations.describe(rowWithKey(id, database));
  }

  #find(key: Key, database: number): CounterCursor {
    this.#current.findKey(key, database);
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
    if (type === 'draw' || isOnReservation(type)) {
      const { changes } = this;
      const status =
        type === 'draw' ? this.#draw(row, results, at) : this.#reservations[type](row, results, at);
      if (status !== DONE) this.#current.changes = changes;
      return status;
    }
    if (type === 'hold' || type === 'settlement' || type === 'source')
      fail(`a ${type} row is not part of an operation`);
    const current = this.#current;
    const operation = KEY_OPERATIONS[type];
    current.find(row);
    const status = this.#applyRules(operation, row) ?? operation.apply(current, row);
    current.report(results, at, status);
    return status;
  }

  #draw(row: RowReader, results: Results, at: number): number {
    const checkKey = (source: RowReader): number | undefined =>
      this.#applyRules(SOURCE_RULES, source);
    return draw({ current: this.#current, undo: this.#undo, checkKey }, row, results, at);
  }

  /** Returns the status of a row if the current key refuses it, or if a sequence has executed it. */
  #applyRules(operation: KeyRules, row: RowReader): number | undefined {
    const current = this.#current;
    const { isRead } = row.layout;
    if (current.isLock && !operation.onLock(row, current)) {
      if (!isRead) return USED_BY_LOCKS;
      if (current.isStrict) return HOLDS_LOCK;
    }
    const { format, sequences } = this.#environment;
    if (isFenceKey(current, format) && !operation.onFenceKey(row, current)) return USED_BY_LOCKS;
    const sequence = sequenceOf(sequences, current.record);
    const status =
      sequence &&
      (supports(format, 'administeredSequences')
        ? operation.onSequence(row, current, sequence)
        : beforeAdministration(row, current, sequence));
    return status ?? refusalOf(operation, row, current);
  }

  /** Reports the current state of the keys of all rows except those of the operation that failed. */
  #cancel(rows: Rows, results: Results, at: number, failed: { from: number; to: number }): void {
    for (let row = new RowReader(rows.bytes), index = 0; row.next(); index++) {
      const { type, subject } = row.layout;
      if (index >= failed.from && index < failed.to) continue;
      if (subject !== 'key') {
        reportPlain(results, at + index, CANCELLED);
        continue;
      }
      this.#current.find(row);
      if (type === 'throttle') reportDebt(this.#current, rateOf(row));
      this.#current.report(results, at + index, CANCELLED);
    }
  }
}

function isOnReservation(
  type: RowType,
): type is 'reserve' | 'lock' | 'settle' | 'extend' | 'report' {
  return (
    type === 'reserve' ||
    type === 'lock' ||
    type === 'settle' ||
    type === 'extend' ||
    type === 'report'
  );
}

/** Returns the status if the kind of the current key does not accept a row. */
function refusalOf(
  operation: KeyRules,
  row: RowReader,
  current: CounterCursor,
): number | undefined {
  const { isRead } = row.layout;
  switch (current.kind) {
    case 'counter':
      return undefined;
    case 'held':
    case 'heldBucket':
      if (operation.onHolds(row, current)) return undefined;
      if (current.isStrict) return HAS_RESERVATIONS;
      // Format 7 executes the row, and the reservations lose their claim on the new value.
      current.holds = 0;
      return undefined;
    case 'bucket':
      if (!current.isStrict || operation.onRate(row, current)) return undefined;
      return isRead ? HOLDS_RATE : NOT_FOR_RATE;
    case 'text':
      if (operation.onText(row, current)) return undefined;
      return isRead ? HOLDS_TEXT : NOT_A_COUNTER;
    case 'hash':
      if (operation.onHash(row, current)) return undefined;
      return isRead ? HOLDS_HASH : NOT_FOR_HASH;
  }
}

function undoes(status: number, atomicity: Atomicity): boolean {
  if (atomicity === 'atAnyFailure' || isRejection(status)) return true;
  return atomicity === 'atRejectionOrText' && holdsBytes(status);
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
