import { INT64_BYTES, writeWord } from './int64.ts';

/** Status of one operation, as sent on the wire. */
export const DONE = 1;
export const MISMATCH = 2;

/** The results of the operations of one log entry, in columns. */
export class Results {
  /** DONE or MISMATCH; 0 while not applied. */
  readonly statuses: Uint8Array;
  /** The value before each operation: an int64 column. */
  readonly values: Uint8Array;
  /** Sections that were not executed because their session has expired. Usually there are none. */
  #expired: Set<number> | undefined;

  constructor(operations: number) {
    this.statuses = new Uint8Array(operations);
    this.values = new Uint8Array(operations * INT64_BYTES);
  }

  set(at: number, status: number, oldLow: number, oldHigh: number): void {
    this.statuses[at] = status;
    writeWord(this.values, at * INT64_BYTES, oldLow);
    writeWord(this.values, at * INT64_BYTES + 4, oldHigh);
  }

  /** Copies the stored results of an earlier execution. */
  copyFrom(kept: ResultColumns, from: number, to: { at: number; count: number }): void {
    const { at, count } = to;
    this.statuses.set(kept.statuses.subarray(from, from + count), at);
    const bytes = kept.values.subarray(from * INT64_BYTES, (from + count) * INT64_BYTES);
    this.values.set(bytes, at * INT64_BYTES);
  }

  /** Returns a view of `count` results without copying them. */
  columns(at: number, count: number): ResultColumns {
    if (count === this.statuses.length) return this;
    return {
      statuses: this.statuses.subarray(at, at + count),
      values: this.values.subarray(at * INT64_BYTES, (at + count) * INT64_BYTES),
    };
  }

  expire(section: number): void {
    this.#expired ??= new Set();
    this.#expired.add(section);
  }

  isExpired(section: number): boolean {
    return this.#expired?.has(section) ?? false;
  }
}

/** Statuses and old values of consecutive operations. */
export type ResultColumns = { readonly statuses: Uint8Array; readonly values: Uint8Array };
