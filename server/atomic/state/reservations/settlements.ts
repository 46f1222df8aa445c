// A settlement's record has the ID of its reservation as the key, and expires after the request
// window. Its value is a number that gives its order (2 words), and the actual amounts (2 each), of
// which equal ones are stored once.
import { supports } from '../../../../common/counters/format.ts';
import { NAME_BYTES_MAX } from '../../../../common/counters/operation.ts';
import { HOLDS_MAX } from '../../../../common/counters/operations/reservation-rows.ts';
import type { Environment } from '../environment.ts';
import { NO_RECORD } from '../table/key-chunk.ts';
import type { KeyTable, RecordTable } from '../table/key-table.ts';
import {
  expiryOf,
  hasEqualValue,
  INT64_WORDS,
  isExpired,
  KEY_AT,
  keyBitsOf,
  numberAt,
  setExpiry,
  setHeader,
  setInt64,
  setNumber,
  valueAt,
  WORD_BYTES,
} from '../table/record.ts';
import type { UndoLog } from '../table/undo-log.ts';

/** All instances share it, as the cursors share theirs. */
const RECORD = new Int32Array(KEY_AT + NAME_BYTES_MAX / WORD_BYTES + (1 + HOLDS_MAX) * INT64_WORDS);
/** The record of the newest number. Its name is not UTF-8, so no ID equals it. */
const NEWEST = Int32Array.of(0, 0, 0, 0xff, 0, 0);
setHeader(NEWEST, 1, INT64_WORDS);
/** The share of its quota that a table keeps, so that it need not be searched again soon. */
const KEPT_SHARE = 0.75;

/** Remembers recent settlements, so that a client which repeats one learns that it has succeeded. */
export class Settlements {
  readonly #table: RecordTable;
  readonly #environment: Environment;
  readonly #undo: UndoLog;

  constructor(table: RecordTable, environment: Environment, undo: UndoLog) {
    this.#table = table;
    this.#environment = environment;
    this.#undo = undo;
  }

  /** @param id - a record with the reservation's ID. */
  add(id: Int32Array, amounts: readonly bigint[]): void {
    const { format, timeMs, requestWindowMs } = this.#environment;
    if (!supports(format, 'rememberedSettlements')) return;
    // An expiry time of 0 would mean that the record never expires.
    const expiresAt = Math.max(1, timeMs + requestWindowMs);
    const at = this.#table.find(NEWEST);
    const { found } = this.#table;
    const number = at === NO_RECORD ? 1 : numberOf(found, at) + 1;
    this.#put(NEWEST, at, number, Math.max(expiresAt, at === NO_RECORD ? 0 : expiryOf(found, at)));
    this.#put(RECORD, this.#find(id, amounts), number, expiresAt);
  }

  /** Whether the last reservation with an ID was settled with these amounts. */
  has(id: Int32Array, amounts: readonly bigint[]): boolean {
    const at = this.#find(id, amounts);
    const { found } = this.#table;
    if (at === NO_RECORD || isExpired(expiryOf(found, at), this.#environment.timeMs)) return false;
    setNumber(RECORD, valueAt(RECORD, 0), numberOf(found, at));
    return hasEqualValue(RECORD, found, at);
  }

  /** Call it when an ID is reserved again. */
  remove(id: Int32Array): void {
    const at = this.#table.size === 0 ? NO_RECORD : this.#table.find(id);
    if (at === NO_RECORD) return;
    this.#undo.save(this.#table, id, at);
    this.#table.remove();
  }

  /** Writes a settlement to `RECORD`, and looks up its ID. */
  #find(id: Int32Array, amounts: readonly bigint[]): number {
    const stored = amounts.every((amount) => amount === amounts[0]) ? amounts.slice(0, 1) : amounts;
    const value = valueAt(id, 0);
    for (let at = KEY_AT; at < value; at++) RECORD[at] = id[at] ?? 0;
    setHeader(RECORD, keyBitsOf(id, 0), (1 + stored.length) * INT64_WORDS);
    for (const [index, amount] of stored.entries())
      setInt64(RECORD, value + (1 + index) * INT64_WORDS, amount);
    return this.#table.find(RECORD);
  }

  #put(record: Int32Array, foundAt: number, number: number, expiresAt: number): void {
    this.#undo.save(this.#table, record, foundAt);
    setExpiry(record, 0, expiresAt);
    setNumber(record, valueAt(record, 0), number);
    this.#table.put(record);
  }
}

/**
 * Removes the expired and the oldest settlements of a table that exceeds its quota. Returns how many
 * of them had not expired.
 */
export function forgetOldest(table: KeyTable, bytesMax: number, timeMs: number): number {
  let forgotten = 0;
  while (table.logicalBytes > bytesMax) {
    const ranks = new Float64Array(table.size);
    let count = 0;
    visitRecords(table, (words, at) => (ranks[count++] = rankOf(words, at, timeMs)));
    const kept = Math.floor((table.size * KEPT_SHARE * bytesMax) / table.logicalBytes);
    const lastRank = ranks.sort()[table.size - kept - 1] ?? Infinity;
    const oldest: { readonly words: Int32Array; readonly at: number }[] = [];
    visitRecords(table, (words, at) => {
      const rank = rankOf(words, at, timeMs);
      if (rank > lastRank) return;
      oldest.push({ words, at });
      if (rank !== 0) forgotten++;
    });
    // A removal leaves the words of all records in place.
    for (const { words, at } of oldest) {
      table.find(words, at);
      table.remove();
    }
  }
  return forgotten;
}

function visitRecords(table: KeyTable, visit: (words: Int32Array, at: number) => void): void {
  for (const chunk of table.chunks()) {
    for (let slot = 0; slot < chunk.slotCount; slot++) {
      const at = chunk.recordAt(slot);
      if (at !== NO_RECORD) visit(chunk.words, at);
    }
  }
}

function rankOf(words: Int32Array, at: number, timeMs: number): number {
  return isExpired(expiryOf(words, at), timeMs) ? 0 : numberOf(words, at);
}

function numberOf(words: Int32Array, at: number): number {
  return numberAt(words, valueAt(words, at));
}
