// Reservations and locks in the replicated state. A reservation adds amounts to counters until it
// is settled or expires; each such amount is a hold. A counter with holds has a generation, which
// each hold copies, so a reservation cannot change a counter that was deleted and created again.
import { supports } from '../../../../common/counters/format.ts';
import { NAME_BYTES_MAX } from '../../../../common/counters/operation.ts';
import { saturatedSum } from '../../../../common/counters/operations/add.ts';
import { HOLDS_MAX } from '../../../../common/counters/operations/reservation-rows.ts';
import { OPERATIONS } from '../../../../common/counters/operations/table.ts';
import {
  CANCELLED,
  DONE,
  KEY_ABSENT,
  MEMORY_FULL,
  MISMATCH,
  NOT_A_COUNTER,
  NOT_APPLIED,
  NOT_FOR_HASH,
  NOT_FOR_RATE,
  NOT_FOR_SEQUENCE,
  NOT_RECORDED,
  USED_BY_LOCKS,
} from '../../../../common/counters/results.ts';
import type { ReservationInfo } from '../../../../common/counters/reservations.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { FLAGS_AT, LINKED, NAME, type Rows } from '../../../../common/counters/rows.ts';
import { readInt64, readWord, writeUint16 } from '../../../../common/counters/words.ts';
import type { Environment } from '../environment.ts';
import type { CounterCursor } from '../values/cursor.ts';
import { HAS_NUMBER } from '../values/kind.ts';
import { fingerprintOf } from '../fingerprint.ts';
import { NO_RECORD } from '../table/key-chunk.ts';
import type { KeyTable, RecordTable } from '../table/key-table.ts';
import {
  expiryOf,
  INT64_WORDS,
  int64At,
  isExpired,
  KEY_AT,
  keyBitsOf,
  keyWords,
  nameLength,
  NEVER,
  numberAt,
  recordEnd,
  setExpiry,
  setHeader,
  setInt64,
  setNumber,
  setRowKey,
  valueAt,
  WORD_BYTES,
} from '../table/record.ts';
import {
  AMOUNT_AT,
  copyHeldKey,
  describeReservation,
  FENCE_AT,
  fenceOf,
  FINGERPRINT_AT,
  GENERATION_AT,
  HOLD_KEY_AT,
  HOLDS_AT,
  holdsOf,
  keepsAmounts,
  KEY_BITS_AT,
  MODE_AT,
  MODES,
  recordedUsage,
  RECORDS_USAGE,
  recordsUsage,
  usageAt,
} from './reservation-record.ts';
import { checkLockKey, drawFence, isFenceKey } from './lock-keys.ts';
import type { Results } from '../results.ts';
import type { UndoLog } from '../table/undo-log.ts';
import { sequenceOf } from '../sequences/sequence.ts';
import type { Settlements } from './settlements.ts';

/** One log entry ends expired reservations up to about this many holds. It is part of the format. */
export const ENTRY_HOLDS_MAX = 4_096;

const RESERVE = OPERATIONS.reserve.layout.field;
const HOLD = OPERATIONS.hold.layout.field;
const SETTLEMENT = OPERATIONS.settlement.layout.field;

const NAME_WORDS_MAX = NAME_BYTES_MAX / WORD_BYTES;
const RECORD_WORDS_MAX =
  KEY_AT + NAME_WORDS_MAX + HOLDS_AT + HOLDS_MAX * (HOLD_KEY_AT + NAME_WORDS_MAX + INT64_WORDS);
/** The name of the record that holds the last generation. It is not UTF-8, so no ID equals it. */
const LAST_GENERATION_NAME = 0xff;
/** All instances share it, as the cursors share theirs. */
const RECORD = new Int32Array(RECORD_WORDS_MAX);

/** Copies of the expired reservations that the next entry ends, in an order that all members share. */
export type DueReservations = {
  readonly records: readonly Int32Array[];
  /** False if more are due than one entry may end. */
  readonly isComplete: boolean;
};

/** @param holdsMax - the table's part of `ENTRY_HOLDS_MAX`. */
export function dueReservations(
  table: KeyTable,
  timeMs: number,
  holdsMax: number,
): DueReservations {
  const records: Int32Array[] = [];
  let holds = 0;
  for (const record of table.expired(timeMs)) {
    if (holds >= holdsMax) return { records, isComplete: false };
    records.push(record);
    holds += holdsOf(record).length;
  }
  return { records, isComplete: true };
}

/** Why `reserve` has failed, and the position of the row that is the cause. */
type Rejection = { readonly status: number; readonly index?: number };

type Dependencies = {
  readonly table: RecordTable;
  readonly settlements: Settlements;
  readonly counter: CounterCursor;
  readonly environment: Environment;
  readonly undo: UndoLog;
};

/**
 * Defines the operations on reservations. Each takes the first row of the operation, advances it to
 * the last, writes the results from `at`, and returns the status. See docs/design/service.md#reservations-and-rates.
 */
export class Reservations {
  readonly #table: RecordTable;
  readonly #settlements: Settlements;
  readonly #counter: CounterCursor;
  readonly #environment: Environment;
  readonly #undo: UndoLog;
  /** A record with the ID of the current operation. */
  readonly #record = RECORD;
  readonly #lastGeneration = new Int32Array(KEY_AT + 1 + INT64_WORDS);
  /** See `lastExtendsOf`, for each reader of rows that has had an `extend`. */
  readonly #lastExtends = new WeakMap<RowReader, ReadonlyMap<string, number>>();

  constructor({ table, settlements, counter, environment, undo }: Dependencies) {
    this.#settlements = settlements;
    this.#table = table;
    this.#counter = counter;
    this.#environment = environment;
    this.#undo = undo;
    setHeader(this.#lastGeneration, 1, INT64_WORDS);
    this.#lastGeneration[KEY_AT] = LAST_GENERATION_NAME;
  }

  reserve(row: RowReader, results: Results, at: number): number {
    const rows = takeOperation(row);
    const fingerprint = fingerprintOfArguments(rows);
    const head = new RowReader(rows.bytes);
    head.next();
    const failure = this.#reserveOnce(head, fingerprint);
    const status = failure?.status ?? DONE;
    for (let part = new RowReader(rows.bytes), index = 0; part.next(); index++) {
      const hasStatus = failure === undefined || index === 0 || index === failure.index;
      if (index === 0) reportPlain(results, at, status);
      else this.#reportKey(part, results, at + index, hasStatus ? status : CANCELLED);
    }
    return status;
  }

  lock(row: RowReader, results: Results, at: number): number {
    const foundAt = this.#find(row);
    const status = this.#isLive(foundAt)
      ? this.#renewLock(row, this.#load(foundAt))
      : (this.#replace(foundAt, () => this.#grant(row))?.status ?? DONE);
    reportPlain(results, at, status);
    if (status === DONE) {
      const fenceAt = valueAt(this.#record, 0) + FENCE_AT;
      results.set(at, DONE, this.#record[fenceAt] ?? 0, this.#record[fenceAt + 1] ?? 0);
    }
    this.#reportKey(row, results, at + 1, status);
    return status;
  }

  settle(row: RowReader, results: Results, at: number): number {
    this.#reportUnlock(row);
    const foundAt = this.#find(row);
    const record = this.#isLive(foundAt) ? this.#load(foundAt) : undefined;
    const amounts = takeAmounts(row);
    const holds = record === undefined ? 0 : holdsOf(record).length;
    let status = MISMATCH;
    if (record === undefined) {
      status = this.#settlements.has(this.#record, amounts) ? DONE : NOT_APPLIED;
    } else if (amounts.length === 1 || amounts.length === holds) {
      this.#end(record, fenceOf(record) === undefined ? amounts : [0n]);
      this.#settlements.add(record, amounts);
      status = DONE;
    }
    reportAmounts(results, at, { status, holds, parts: amounts.length });
    return status;
  }

  /** Raises the recorded usage. It needs no memory, and leaves the deadline as it is. */
  report(row: RowReader, results: Results, at: number): number {
    const foundAt = this.#find(row);
    const record = this.#isLive(foundAt) ? this.#load(foundAt) : undefined;
    const totals = takeAmounts(row);
    const holds = record === undefined ? 0 : holdsOf(record).length;
    let status = DONE;
    if (record === undefined) status = NOT_APPLIED;
    else if (!recordsUsage(record)) status = NOT_RECORDED;
    else if (totals.length !== 1 && totals.length !== holds) status = MISMATCH;
    else this.#raiseUsage(record, totals);
    reportAmounts(results, at, { status, holds, parts: totals.length });
    return status;
  }

  extend(row: RowReader, results: Results, at: number): number {
    const foundAt = this.#find(row);
    const status = this.#isLive(foundAt) ? DONE : NOT_APPLIED;
    if (status === DONE && this.#isExtendedAgain(row)) {
      this.#counter.changes++;
    } else if (status === DONE) {
      const record = this.#load(foundAt);
      setExpiry(record, 0, this.#deadlineOf(row));
      this.#put(record);
    }
    reportPlain(results, at, status);
    return status;
  }

  /** Describes the live reservation whose ID is the row's key. */
  describe(row: RowReader): ReservationInfo | undefined {
    const foundAt = this.#find(row);
    if (!this.#isLive(foundAt)) return undefined;
    return describeReservation(this.#table.found, foundAt, this.#environment.timeMs);
  }

  /** Ends an expired reservation, given a copy of its record. A held amount is at least the usage. */
  expire(record: Int32Array): void {
    const usage = (hold: number): bigint => recordedUsage(record, 0, hold);
    this.#end(record, keepsAmounts(record) ? undefined : holdsOf(record).map(usage));
  }

  #reportUnlock(row: RowReader): void {
    if (isUnlock(row)) this.#environment.onUnlock?.(row.database, row.key());
  }

  /** Makes the reservation, unless its ID is live. */
  #reserveOnce(head: RowReader, fingerprint: number): Rejection | undefined {
    const foundAt = this.#find(head);
    if (this.#isLive(foundAt)) {
      const { found } = this.#table;
      const isRepeated = numberAt(found, valueAt(found, foundAt) + FINGERPRINT_AT) === fingerprint;
      return isRepeated && fenceOf(found, foundAt) === undefined ? undefined : { status: MISMATCH };
    }
    const mode = head.hasField(RESERVE.keepOnExpiry) ? MODES.keep : MODES.release;
    const usage = supports(this.#environment.format, 'recordedUsage') ? RECORDS_USAGE : 0;
    return this.#replace(foundAt, () => this.#create(head, mode | usage, fingerprint));
  }

  /** Runs `create` after ending an expired reservation with the same ID, and undoes both if it fails. */
  #replace(foundAt: number, create: () => Rejection | undefined): Rejection | undefined {
    const start = this.#undo.begin();
    if (foundAt !== NO_RECORD) this.expire(this.#load(foundAt));
    const failure = create();
    this.#undo.end(start, failure === undefined ? 'keep' : 'undo');
    return failure;
  }

  /** The number is drawn last, because the undo log does not cover a sequence's rule. */
  #grant(row: RowReader): Rejection | undefined {
    const failure = this.#create(row, MODES.lock, 0);
    if (failure !== undefined) return failure;
    const status = drawFence(this.#counter, this.#environment);
    if (status !== DONE) return { status };
    setInt64(this.#record, valueAt(this.#record, 0) + FENCE_AT, this.#counter.value);
    this.#put(this.#record);
    return undefined;
  }

  /** A delayed copy of an earlier call must not shorten its TTL. */
  #renewLock(row: RowReader, record: Int32Array): number {
    setExpiry(record, 0, Math.max(expiryOf(record, 0), this.#deadlineOf(row)));
    row.next();
    const counter = this.#counter;
    counter.find(row);
    const hold = valueAt(record, 0) + HOLDS_AT;
    const isSameLock =
      fenceOf(record) !== undefined &&
      counter.isLock &&
      counter.generation === numberAt(record, hold + GENERATION_AT) &&
      row.int64(HOLD.amount) === int64At(record, hold + AMOUNT_AT);
    if (!isSameLock) return MISMATCH;
    this.#put(record);
    return DONE;
  }

  /** Adds the amounts and the record. The caller undoes that if this returns a failure. */
  #create(row: RowReader, mode: number, fingerprint: number): Rejection | undefined {
    const record = this.#record;
    const value = valueAt(record, 0);
    setExpiry(record, 0, this.#deadlineOf(row));
    setNumber(record, value + FINGERPRINT_AT, fingerprint);
    record[value + MODE_AT] = mode;
    let end = value + HOLDS_AT;
    for (let index = 1, { parts } = row; index <= parts && row.next(); index++) {
      const status = this.#addHold(row, mode === MODES.lock);
      if (status !== DONE) return { status, index };
      end = this.#writeHold(row, end);
      if (!recordsUsage(record)) continue;
      setNumber(record, end, 0);
      end += INT64_WORDS;
    }
    setHeader(record, keyBitsOf(record, 0), end - value);
    this.#put(record);
    this.#settlements.remove(record);
    return this.#counter.freeBytes < 0 ? { status: MEMORY_FULL } : undefined;
  }

  #addHold(row: RowReader, isLock: boolean): number {
    const counter = this.#counter;
    counter.find(row);
    const status = this.#checkKey(isLock);
    if (status !== DONE) return status;
    const sum = counter.value + readInt64(row.bytes, row.offsetOf(HOLD.amount));
    if (sum > readInt64(row.bytes, row.offsetOf(HOLD.max))) return NOT_APPLIED;
    if (counter.holds++ === 0) {
      counter.generation = this.#nextGeneration();
      counter.isCreatedByReserve = !counter.exists;
      counter.isLock = isLock;
    }
    counter.value = sum;
    const takesTtl = counter.expiresAt === NEVER && !counter.isLock;
    const expiresAt = takesTtl ? counter.expiryFrom(row) : counter.expiresAt;
    return counter.store(counter.low, counter.high, expiresAt) ? DONE : MEMORY_FULL;
  }

  /** Returns DONE if the current key can have a hold. */
  #checkKey(isLock: boolean): number {
    const counter = this.#counter;
    if (sequenceOf(this.#environment.sequences, counter.record) !== undefined)
      return NOT_FOR_SEQUENCE;
    if (isFenceKey(counter, this.#environment.format)) return USED_BY_LOCKS;
    if (isLock) return checkLockKey(counter);
    if (counter.isStrict && counter.isLock) return USED_BY_LOCKS;
    if (counter.isStrict && counter.kind === 'bucket') return NOT_FOR_RATE;
    if (counter.kind === 'hash') return NOT_FOR_HASH;
    return HAS_NUMBER[counter.kind] ? DONE : NOT_A_COUNTER;
  }

  /** Describes the hold on the current counter in the current record, and returns its end. */
  #writeHold(row: RowReader, at: number): number {
    const record = this.#record;
    const { generation, record: key } = this.#counter;
    const amountAt = row.offsetOf(HOLD.amount);
    const length = nameLength(key, 0);
    setNumber(record, at + GENERATION_AT, generation);
    record[at + AMOUNT_AT] = readWord(row.bytes, amountAt);
    record[at + AMOUNT_AT + 1] = readWord(row.bytes, amountAt + WORD_BYTES);
    record[at + KEY_BITS_AT] = keyBitsOf(key, 0);
    for (let n = 0; n < keyWords(length); n++) record[at + HOLD_KEY_AT + n] = key[KEY_AT + n] ?? 0;
    return at + HOLD_KEY_AT + keyWords(length);
  }

  /** @param totals - one for all holds, or one for each. One above the held amount raises that. */
  #raiseUsage(record: Int32Array, totals: readonly bigint[]): void {
    const counter = this.#counter;
    let isRaised = false;
    for (const [index, hold] of holdsOf(record).entries()) {
      const total = totals[index] ?? totals[0] ?? 0n;
      if (total <= recordedUsage(record, 0, hold)) continue;
      isRaised = true;
      setInt64(record, usageAt(record, hold), total);
      const delta = total - int64At(record, hold + AMOUNT_AT);
      if (delta <= 0n) continue;
      setInt64(record, hold + AMOUNT_AT, total);
      if (!this.#findCounterOf(record, hold)) continue;
      counter.value = saturatedSum(counter.value, { delta });
      counter.store(counter.low, counter.high, counter.expiresAt);
    }
    if (isRaised) this.#put(record);
  }

  /** Makes the counter of a hold the current one. Returns false if it was deleted or created again. */
  #findCounterOf(record: Int32Array, hold: number): boolean {
    const counter = this.#counter;
    copyHeldKey(record, hold, counter.record);
    counter.findRecordKey();
    return counter.holds > 0 && counter.generation === numberAt(record, hold + GENERATION_AT);
  }

  /**
   * Replaces the held amounts, and removes the reservation. It needs no memory.
   *
   * @param amounts - one for all holds, one for each, or undefined to keep the held amounts.
   */
  #end(record: Int32Array, amounts: readonly bigint[] | undefined): void {
    const counter = this.#counter;
    for (const [index, hold] of holdsOf(record).entries()) {
      if (!this.#findCounterOf(record, hold)) continue;
      const held = int64At(record, hold + AMOUNT_AT);
      const actual = amounts?.[index] ?? amounts?.[0] ?? held;
      const value = saturatedSum(counter.value, { delta: actual - held });
      counter.value = value;
      if (--counter.holds === 0 && counter.isCreatedByReserve && value === 0n) counter.remove();
      else counter.store(counter.low, counter.high, counter.expiresAt);
    }
    this.#remove(record);
    // No counter has holds now, so the generations can start again.
    if (this.#table.size === 1) this.#remove(this.#lastGeneration);
  }

  #nextGeneration(): number {
    const record = this.#lastGeneration;
    const at = this.#table.find(record);
    const { found } = this.#table;
    const generation = 1 + (at === NO_RECORD ? 0 : numberAt(found, valueAt(found, at)));
    setNumber(record, valueAt(record, 0), generation);
    this.#put(record);
    return generation;
  }

  /** A reservation lasts at least 1 ms, so no entry creates one that it should already have ended. */
  #deadlineOf({ ttlMs = 0 }: RowReader): number {
    return this.#environment.timeMs + Math.max(1, ttlMs);
  }

  /**
   * Whether a later row of the batch replaces this deadline. Time stands still in between, so nothing
   * depends on it, and storing it would hash the whole record twice.
   */
  #isExtendedAgain(row: RowReader): boolean {
    if (row.endAt === row.bytes.length) return false;
    const offsets = this.#lastExtends.get(row) ?? lastExtendsOf(row.bytes);
    this.#lastExtends.set(row, offsets);
    return (offsets.get(idOf(row)) ?? 0) > row.startAt;
  }

  /** Returns the offset in the table's `found` of the record with the row's ID, or `NO_RECORD`. */
  #find(row: RowReader): number {
    setRowKey(this.#record, row, 0);
    return this.#table.find(this.#record);
  }

  #isLive(foundAt: number): boolean {
    const { timeMs } = this.#environment;
    return foundAt !== NO_RECORD && !isExpired(expiryOf(this.#table.found, foundAt), timeMs);
  }

  /** Copies the record that `#find` has found into the current one, and returns that. */
  #load(foundAt: number): Int32Array {
    const { found } = this.#table;
    const length = recordEnd(found, foundAt) - foundAt;
    for (let n = 0; n < length; n++) this.#record[n] = found[foundAt + n] ?? 0;
    return this.#record;
  }

  #put(record: Int32Array): void {
    this.#undo.save(this.#table, record, this.#table.find(record));
    this.#table.put(record);
    this.#counter.changes++;
  }

  #remove(record: Int32Array): void {
    this.#undo.save(this.#table, record, this.#table.find(record));
    this.#table.remove();
    this.#counter.changes++;
  }

  #reportKey(row: RowReader, results: Results, at: number, status: number): void {
    this.#counter.find(row);
    this.#counter.report(results, at, status);
  }
}

/** Whether the row is a `settle` whose only amount is 0, as `unlockOperations` writes it. */
export function isUnlock(row: RowReader): boolean {
  if (row.layout.type !== 'settle' || row.parts !== 1) return false;
  const part = new RowReader(row.bytes.subarray(row.endAt));
  return part.next() && part.int64(SETTLEMENT.amount) === 0n;
}

/** Writes the result of a row that has no counter. */
export function reportPlain(results: Results, at: number, status: number, value = 0): void {
  results.set(at, status, value, 0);
  results.setTtl(at, KEY_ABSENT);
}

/** Writes the results of a row whose parts are amounts. Its value is the reservation's number of holds. */
function reportAmounts(
  results: Results,
  at: number,
  { status, holds, parts }: { status: number; holds: number; parts: number },
): void {
  reportPlain(results, at, status, holds);
  for (let index = 1; index <= parts; index++) {
    reportPlain(results, at + index, status === DONE ? DONE : CANCELLED);
  }
}

/** Advances `row` over its parts, and returns their amounts. */
function takeAmounts(row: RowReader): bigint[] {
  const amounts: bigint[] = [];
  for (let left = row.parts; left > 0 && row.next(); left--) {
    amounts.push(readInt64(row.bytes, row.offsetOf(SETTLEMENT.amount)));
  }
  return amounts;
}

/**
 * Returns the offset of the last `extend` of each ID. It is empty if rows are linked, because that
 * last one could then be undone without the earlier ones.
 */
function lastExtendsOf(bytes: Uint8Array): ReadonlyMap<string, number> {
  const offsets = new Map<string, number>();
  for (const row = new RowReader(bytes); row.next();) {
    if (row.has(LINKED)) return new Map();
    if (row.layout.type === 'extend') offsets.set(idOf(row), row.startAt);
  }
  return offsets;
}

/** The key of a map must be a string, which V8 hashes with a secret seed. Callers choose the IDs. */
function idOf(row: RowReader): string {
  return `${row.database} ${row.hasName ? 'name' : 'number'} ${row.key()}`;
}

/** Advances `row` over its parts, and returns it together with them. */
function takeOperation(row: RowReader): Rows {
  const { startAt, parts } = row;
  for (let left = parts; left > 0; left--) row.next();
  return { bytes: row.bytes.subarray(startAt, row.endAt), count: 1 + parts };
}

/** The flag LINKED is not an argument: a call may be repeated inside or outside of a transaction. */
function fingerprintOfArguments({ bytes, count }: Rows): number {
  let copy: Uint8Array | undefined;
  for (const row = new RowReader(bytes); row.next();) {
    if (!row.has(~NAME)) continue;
    copy ??= new Uint8Array(bytes);
    writeUint16(copy, row.startAt + FLAGS_AT, row.flags & NAME);
  }
  return fingerprintOf({ rows: { bytes: copy ?? bytes, count } });
}
