import {
  DONE,
  HOLDS_HASH,
  holdsBytes,
  KEY_ABSENT,
  NOT_FOR_HASH,
  resultAt,
  type Result,
  type ResultColumns,
} from './results.ts';
import { isRejection } from './status-table.ts';
import { RowReader } from './row-reader.ts';
import { FIELD_BYTES } from './rows.ts';
import { readInt64, readSigned } from './words.ts';

/**
 * A cursor over the result columns of a batch, which advances by the rows of one command at a time.
 * Indexes count from the current command's first row.
 */
export class ResultReader {
  /** The number of rows of the current command. */
  count = 0;
  readonly #rows: Uint8Array;
  readonly #columns: ResultColumns;
  /** The position of the current command's first result. */
  #at: number;
  #reader: RowReader | undefined;
  /** The position of the result of the reader's next row. */
  #readerAt: number;

  /**
   * @param rows - starts with the encoded rows.
   * @param at - the position of the first row's result in `columns`.
   */
  constructor(rows: Uint8Array, columns: ResultColumns, at: number) {
    this.#rows = rows;
    this.#columns = columns;
    this.#at = this.#readerAt = at;
  }

  /** The index of the current command's first status for which `isRejection` holds. */
  get rejectedIndex(): number | undefined {
    for (let index = 0; index < this.count; index++) {
      if (isRejection(this.status(index))) return index;
    }
    return undefined;
  }

  /** Advances to a command that has `count` rows. */
  next(count: number): this {
    this.#at += this.count;
    this.count = count;
    return this;
  }

  status(index = 0): number {
    return this.#columns.statuses[this.#at + index] ?? 0;
  }

  isDone(): boolean {
    return this.status() === DONE;
  }

  /** Whether a get has found a hash, or another operation has failed because of one. */
  foundHash(index = 0): boolean {
    const status = this.status(index);
    return status === HOLDS_HASH || status === NOT_FOR_HASH;
  }

  /** Returns a number if that is exact, because a number needs no allocation. */
  value(index = 0): number | bigint {
    const at = (this.#at + index) * FIELD_BYTES;
    const value = readSigned(this.#columns.values, at);
    return Number.isSafeInteger(value) ? value : readInt64(this.#columns.values, at);
  }

  /** Returns the text or the packed hash that a get has found, or the decimal form of the value. */
  text(index = 0): string {
    if (!holdsBytes(this.status(index))) return String(this.value(index));
    const text = this.#columns.texts?.[this.#at + index];
    if (text === undefined) throw new TypeError('the results lack the text that a get has found');
    return text;
  }

  /** Returns the remaining milliseconds, `NO_TTL` or `KEY_ABSENT`. */
  ttl(index = 0): number {
    return readSigned(this.#columns.ttls, (this.#at + index) * FIELD_BYTES);
  }

  exists(index = 0): boolean {
    return this.ttl(index) !== KEY_ABSENT;
  }

  result(index = 0): Result {
    return resultAt(this.#columns, this.#at + index);
  }

  /** Returns a row of the command, for a reply that depends on its arguments. It cannot go back. */
  row(index = 0): RowReader {
    this.#reader ??= new RowReader(this.#rows);
    for (; this.#readerAt <= this.#at + index; this.#readerAt++) this.#reader.next();
    return this.#reader;
  }
}
