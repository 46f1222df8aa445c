// Shortens the writes of procedures before the leader logs them. A short script can write one key
// thousands of times, so the log gets the results instead.
//
// Operations on reservations, locks and rates, and writes that leave holds or change a sequence, are
// kept in their order. The other writes of a key form a run. Its smallest record replaces its first
// write, and its final record its last, so every logged write finds at least as much free memory as
// in the draft. Every run logs a write, even if it restores the key, so that WATCH notices it.
import { TTL_MS_MAX, type RowOperation } from '../../../common/counters/operation.ts';
import { RowReader } from '../../../common/counters/row-reader.ts';
import { encodeRows, joinRows } from '../../../common/counters/row-writer.ts';
import { DATABASE_SHIFT, REPLACE_TTL, type Rows } from '../../../common/counters/rows.ts';
import type { Environment } from './environment.ts';
import { isFenceKey } from './reservations/lock-keys.ts';
import { sequenceOf } from './sequences/sequence.ts';
import {
  databaseOf,
  expiryOf,
  int64At,
  keyText,
  NEVER,
  recordEnd,
  textOf,
  valueAt,
} from './table/record.ts';
import type { Change, TableOverlay } from './table/table-overlay.ts';
import { isKeyRowType, KEY_OPERATIONS } from './key-operations.ts';
import { kindOf, storedRateOf } from './values/kind.ts';

/** The rows of one command, and what they have done to the table of counters. */
export type ExecutedWrite = { readonly rows: Rows; readonly changes: readonly Change[] };

/** Changes of one key between which no kept write uses the key. */
type Run = { readonly first: Change; smallest: Change; last: Change };

/** A write, with the run of each change. It has no runs if it is kept. */
type PlannedWrite = ExecutedWrite & { readonly runs?: readonly Run[] };

/** Replaces the repeated writes to a key by rows that store their result. */
export class OverwrittenWrites {
  readonly #table: TableOverlay;
  readonly #environment: Environment;

  constructor(table: TableOverlay, environment: Environment) {
    this.#table = table;
    this.#environment = environment;
  }

  /** Returns rows with the effect of consecutive writes, or undefined if it finds no shorter ones. */
  dropFrom(writes: readonly ExecutedWrite[]): Rows | undefined {
    const parts: Rows[] = [];
    let savedBytes = writes.reduce((sum, { rows }) => sum + rows.bytes.length, 0);
    for (const write of this.#plan(writes)) {
      if (write.runs === undefined && write.changes.some(this.#lacksRate)) return undefined;
      const rows = this.#rowsOf(write);
      if (rows === undefined) continue;
      savedBytes -= rows.bytes.length;
      if (savedBytes <= 0) return undefined;
      parts.push(rows);
    }
    return joinRows(parts);
  }

  #plan(writes: readonly ExecutedWrite[]): PlannedWrite[] {
    const open = new Map<number, Run>();
    const extendRun = (change: Change): Run => {
      const run = open.get(change.id) ?? { first: change, smallest: change, last: change };
      if (this.#wordsOf(change) <= this.#wordsOf(run.smallest)) run.smallest = change;
      run.last = change;
      open.set(change.id, run);
      return run;
    };
    return writes.map(({ rows, changes }) => {
      if (isReplaceable(rows) && changes.every(this.#canRestate))
        return { rows, changes, runs: changes.map(extendRun) };
      // A kept write must find its keys as it did in the draft, also those that it has only read.
      for (const { id } of changes) open.delete(id);
      for (const row = new RowReader(rows.bytes); row.next();) open.delete(this.#table.idOf(row));
      return { rows, changes };
    });
  }

  /** A key has its smallest record throughout a run, so no row has less memory than in the draft. */
  #rowsOf({ rows, changes, runs }: PlannedWrite): Rows | undefined {
    if (runs === undefined) return rows;
    if (rows.count === 1 && runs.every(({ first, last }) => first === last)) return rows;
    const operations: RowOperation[] = [];
    for (const [at, { first, smallest, last }] of runs.entries()) {
      if (changes[at] === first) operations.push(...this.#restate(smallest));
      else if (changes[at] === last && last !== smallest) operations.push(...this.#restate(last));
    }
    return operations.length === 0 ? undefined : encodeRows(operations);
  }

  /** Whether `#restate` has the effect of a change. */
  readonly #canRestate = ({ at, isRemoval }: Change): boolean => {
    const environment = this.#environment;
    const record = this.#table.changedRecords.subarray(at);
    if (isFenceKey({ record }, environment.format)) return false;
    if (sequenceOf(environment.sequences, record) !== undefined) return false;
    if (isRemoval) return true;
    const ttlMs = this.#ttlMsAt(at);
    if (ttlMs !== undefined && (ttlMs < 1 || ttlMs > TTL_MS_MAX)) return false;
    return hasOnlyValue(record, environment.format);
  };

  /** With more free memory than in the draft, a throttle would add its rate to such a bucket. */
  readonly #lacksRate = ({ at }: Change): boolean => {
    const words = this.#table.changedRecords;
    return (
      kindOf(words, at, this.#environment.format) === 'bucket' &&
      storedRateOf(words, at) === undefined
    );
  };

  /** Returns operations that leave a key as the change did, whatever it holds. */
  #restate({ at, isRemoval }: Change): RowOperation[] {
    const words = this.#table.changedRecords;
    const key = keyText(words, at);
    const database = databaseOf(words, at) << DATABASE_SHIFT;
    const modifiers = database | REPLACE_TTL;
    if (isRemoval) {
      // Deleting an absent key is not a write for WATCH, and leaves an expired record in the table.
      // Without `ifAbsent`, a rate or a counter with holds would reject the exchange.
      return [
        { type: 'exchange', key, modifiers, value: 0n, ifAbsent: true },
        { type: 'delete', key, modifiers: database },
      ];
    }
    const ttlMs = this.#ttlMsAt(at);
    switch (kindOf(words, at, this.#environment.format)) {
      case 'text':
        return [{ type: 'exchange', key, modifiers, ttlMs, value: 0n, text: textOf(words, at) }];
      case 'hash':
        return [{ type: 'setHash', key, modifiers, ttlMs, packed: textOf(words, at) }];
      case 'counter':
      case 'bucket':
      case 'held':
      case 'heldBucket': {
        const value = int64At(words, valueAt(words, at));
        return [{ type: 'exchange', key, modifiers, ttlMs, value }];
      }
    }
  }

  #ttlMsAt(at: number): number | undefined {
    const expiresAt = expiryOf(this.#table.changedRecords, at);
    return expiresAt === NEVER ? undefined : expiresAt - this.#environment.timeMs;
  }

  #wordsOf({ at, isRemoval }: Change): number {
    return isRemoval ? 0 : recordEnd(this.#table.changedRecords, at) - at;
  }
}

function isReplaceable({ bytes }: Rows): boolean {
  for (const row = new RowReader(bytes); row.next();) {
    const { type } = row.layout;
    if (!isKeyRowType(type) || !KEY_OPERATIONS[type].isReplaceable) return false;
  }
  return true;
}

/** Whether a record has neither holds nor a rate. */
function hasOnlyValue(record: Int32Array, format: number): boolean {
  switch (kindOf(record, 0, format)) {
    case 'text':
    case 'hash':
      return true;
    case 'counter':
    case 'bucket':
      return storedRateOf(record, 0) === undefined;
    case 'held':
    case 'heldBucket':
      return false;
  }
}
