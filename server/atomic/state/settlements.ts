// A settlement's record has the ID of its reservation as the key, and expires after the request
// window. Its value is the actual amounts (2 words each), of which equal ones are stored once.
import { NAME_BYTES_MAX } from '../../../proto/counters/operation.ts';
import { HOLDS_MAX } from '../../../proto/counters/operations/reservation-rows.ts';
import type { Environment } from './counter-cursor.ts';
import { NO_RECORD } from './key-chunk.ts';
import { KeyTable, POSITIONS, type RecordTable } from './key-table.ts';
import {
  expiryOf,
  hasEqualValue,
  INT64_WORDS,
  isExpired,
  KEY_AT,
  keyBitsOf,
  setExpiry,
  setHeader,
  setInt64,
  valueAt,
  WORD_BYTES,
} from './record.ts';
import { UndoLog } from './undo-log.ts';

/** All instances share it, as the cursors share theirs. */
const RECORD = new Int32Array(KEY_AT + NAME_BYTES_MAX / WORD_BYTES + HOLDS_MAX * INT64_WORDS);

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
    const { hasSecondFormat, timeMs, requestWindowMs } = this.#environment;
    if (!hasSecondFormat) return;
    this.#undo.save(this.#table, RECORD, this.#find(id, amounts));
    // An expiry time of 0 would mean that the record never expires.
    setExpiry(RECORD, 0, Math.max(1, timeMs + requestWindowMs));
    this.#table.put(RECORD);
  }

  /** Whether the last reservation with an ID was settled with these amounts. */
  has(id: Int32Array, amounts: readonly bigint[]): boolean {
    const at = this.#find(id, amounts);
    const { found } = this.#table;
    if (at === NO_RECORD || isExpired(expiryOf(found, at), this.#environment.timeMs)) return false;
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
    setHeader(RECORD, keyBitsOf(id, 0), stored.length * INT64_WORDS);
    for (const [index, amount] of stored.entries())
      setInt64(RECORD, value + index * INT64_WORDS, amount);
    return this.#table.find(RECORD);
  }
}

/**
 * Removes the expired settlements if a table exceeds its quota, and then the older part of the window
 * until a quarter of the quota is free. Returns how many of them had not expired.
 */
export function forgetOldest(
  table: KeyTable,
  bytesMax: number,
  { timeMs, requestWindowMs }: Pick<Environment, 'timeMs' | 'requestWindowMs'>,
): number {
  if (table.logicalBytes <= bytesMax) return 0;
  const all = { from: 0, to: POSITIONS };
  table.sweep(all, timeMs);
  let forgotten = 0;
  for (let keptMs = requestWindowMs; table.logicalBytes > (bytesMax * 3) / 4;) {
    // The last step also reaches the records of an earlier and longer window.
    keptMs = keptMs > 0 ? Math.floor(keptMs / 2) : -Infinity;
    forgotten += table.sweep(all, timeMs + requestWindowMs - keptMs);
  }
  return forgotten;
}
