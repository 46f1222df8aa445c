import { Buffer } from 'node:buffer';
import { SHORT_BYTES_MAX, copyBytes, copyLatin1 } from './copy.ts';
import { ASCII_MAX, canonicalKey, type Key, type RowOperation } from './operation.ts';
import { findField, type Field, type Layout } from './operations/layout.ts';
import { layoutOf } from './operations/table.ts';
import {
  ABSOLUTE,
  DATABASE_SHIFT,
  FIELD_BITS_AT,
  FIELD_BYTES,
  FIELDS_MAX,
  FLAGS_AT,
  LINKED,
  NAME,
  NAME_LENGTH_BYTES,
  ROW_HEADER_BYTES,
  TEXT_LENGTH_BYTES,
  type Rows,
} from './rows.ts';
import { readUint16, writeInt64, writeSigned, writeUint16 } from './words.ts';

/** The size of a row without its key. */
const FIXED_BYTES_MAX = ROW_HEADER_BYTES + NAME_LENGTH_BYTES + FIELDS_MAX * FIELD_BYTES;
const INITIAL_BYTES = 192;
/** A writer keeps a buffer of up to this size for its next rows. */
const KEPT_BYTES_MAX = 2_048;
const NO_BYTES = Buffer.alloc(0);
/** The values of the operation that `write` encodes, by the index of their field. */
const FIELD_VALUES = Array.from<FieldValue>({ length: FIELDS_MAX });

type FieldValue = bigint | number | boolean | string | undefined;

/**
 * Encodes rows. A row is begun with its key, and then receives its fields in the order of their
 * definition. The caller must have validated all of them; see `operationOf`.
 */
export class RowWriter {
  /** Only the bytes before `end` are rows. The next rows overwrite them; see `joinRows`. */
  buffer = NO_BYTES;
  end = 0;
  count = 0;
  hasAbsoluteTimes = false;
  /** Whether a row is a read, or one was that has been removed since the writer was empty. */
  hasReads = false;
  /** That of the rows that are begun from now on. */
  database = 0;
  /** The offset of each row after the first, and that of the current one. Most writers have one row. */
  #starts: number[] = [];
  #start = 0;
  /** The number of rows before the first write. */
  #leadingReads = 0;

  get hasWrites(): boolean {
    return this.#leadingReads < this.count;
  }

  begin(layout: Layout, given: Key): this {
    const key = canonicalKey(given);
    if (typeof key === 'bigint') {
      this.#writeHeader(layout, 0, FIELD_BYTES);
      this.#writeValue(key);
    } else if (isShortAscii(key)) {
      const at = this.#beginNamed(layout, key.length);
      copyLatin1(this.buffer, at, key);
    } else {
      const at = this.#beginNamed(layout, Buffer.byteLength(key));
      this.buffer.write(key, at);
    }
    return this;
  }

  /** As `begin`, for a name in `source` that is valid UTF-8 and not the decimal form of an ID. */
  beginWithName(layout: Layout, source: Buffer, from: number, to: number): this {
    const at = this.#beginNamed(layout, to - from);
    copyBytes(this.buffer, at, source, from, to);
    return this;
  }

  /** Gives the current row a field, unless the value is undefined or false. */
  set(field: Field, value: FieldValue): this {
    if (value === undefined || value === false) return this;
    if (typeof value === 'string')
      return this.setText(field, Buffer.from(value, 'latin1'), 0, value.length);
    this.#addField(field);
    if (value !== true) this.#writeValue(value);
    return this;
  }

  /** As `set`, for a text in `source`. */
  setText(field: Field, source: Uint8Array, from: number, to: number): this {
    this.#addField(field);
    this.#makeRoom(TEXT_LENGTH_BYTES + to - from);
    writeUint16(this.buffer, this.end, to - from);
    this.end = copyBytes(this.buffer, this.end + TEXT_LENGTH_BYTES, source, from, to);
    return this;
  }

  /** Adds modifiers (rows.ts) to the current row. */
  modify(modifiers: number): this {
    this.#addFlags(this.#start, modifiers);
    this.hasAbsoluteTimes ||= (modifiers & ABSOLUTE) !== 0;
    return this;
  }

  /** Writes a whole row. */
  write(operation: RowOperation): void {
    const layout = layoutOf(operation.type);
    // The type of an operation is derived from the fields of its layout.
    const values = operation as unknown as Record<string, FieldValue>;
    let bits = 0;
    // V8 reads the properties that a loop enumerates much faster than those that it must look up.
    for (const name in values) {
      const field = name === 'type' || name === 'key' ? undefined : findField(layout.fields, name);
      if (field === undefined) continue;
      FIELD_VALUES[field.index] = values[name];
      bits |= field.bit;
    }
    this.begin(layout, operation.key).modify(operation.modifiers ?? 0);
    for (const field of layout.fields)
      if ((bits & field.bit) !== 0) this.set(field, FIELD_VALUES[field.index]);
  }

  /** Links all rows but the first `count`, so that none applies after `isRejection` or `holdsBytes`. */
  linkAfter(count: number): void {
    for (let row = count; row < this.count - 1; row++) this.#addFlags(this.#startOf(row), LINKED);
  }

  /** Removes all rows but the first `count`. */
  truncate(count: number): void {
    if (count >= this.count) return;
    this.end = this.#startOf(count);
    this.count = count;
    this.#leadingReads = Math.min(this.#leadingReads, count);
    if (count > 0) return;
    this.hasAbsoluteTimes = this.hasReads = false;
    if (this.buffer.length <= KEPT_BYTES_MAX) return;
    this.buffer = NO_BYTES;
    this.#starts = [];
  }

  #startOf(row: number): number {
    return row === 0 ? 0 : (this.#starts[row - 1] ?? 0);
  }

  /** Returns the offset at which the caller must write the name. */
  #beginNamed(layout: Layout, nameBytes: number): number {
    this.#writeHeader(layout, NAME, nameBytes);
    writeUint16(this.buffer, this.end, nameBytes);
    this.end += NAME_LENGTH_BYTES + nameBytes;
    return this.end - nameBytes;
  }

  /** Also makes room for the whole row, apart from its texts. */
  #writeHeader({ code, isRead }: Layout, flags: number, keyBytes: number): void {
    const start = (this.#start = this.end);
    this.#makeRoom(FIXED_BYTES_MAX + keyBytes);
    this.hasReads ||= isRead;
    if (isRead && !this.hasWrites) this.#leadingReads++;
    if (this.count > 0) this.#starts[this.count - 1] = start;
    this.count++;
    this.buffer[start] = code;
    writeUint16(this.buffer, start + FLAGS_AT, flags | (this.database << DATABASE_SHIFT));
    this.buffer[start + FIELD_BITS_AT] = 0;
    this.end += ROW_HEADER_BYTES;
  }

  #makeRoom(bytes: number): void {
    if (this.end + bytes <= this.buffer.length) return;
    const larger = Buffer.allocUnsafeSlow(2 * this.end + INITIAL_BYTES + bytes);
    if (this.end > 0) this.buffer.copy(larger, 0, 0, this.end);
    this.buffer = larger;
  }

  #addField({ bit, name }: Field): void {
    const bits = this.buffer[this.#start + FIELD_BITS_AT] ?? 0;
    if (bits >= bit) throw new RangeError(`the field ${name} is set out of order`);
    this.buffer[this.#start + FIELD_BITS_AT] = bits | bit;
  }

  #addFlags(start: number, flags: number): void {
    writeUint16(this.buffer, start + FLAGS_AT, readUint16(this.buffer, start + FLAGS_AT) | flags);
  }

  #writeValue(value: bigint | number): void {
    if (typeof value === 'bigint') writeInt64(this.buffer, this.end, value);
    else if (Number.isSafeInteger(value)) writeSigned(this.buffer, this.end, value);
    else throw new RangeError(`${value} is not a safe integer`);
    this.end += FIELD_BYTES;
  }
}

const writer = new RowWriter();

/** Encodes operations whose keys and arguments are valid; see `operationOf`. */
export function encodeRows(operations: readonly RowOperation[]): Rows {
  writer.truncate(0);
  for (const operation of operations) writer.write(operation);
  return joinRows([writer]);
}

/** Returns a copy of the rows of all parts, in order. */
export function joinRows(parts: readonly (Rows | RowWriter)[]): Rows {
  let size = 0;
  for (const part of parts) size += sizeOf(part);
  const joined = { bytes: Buffer.allocUnsafe(size), count: 0, hasAbsoluteTimes: false };
  let at = 0;
  for (const part of parts) {
    at = copyBytes(joined.bytes, at, bufferOf(part), 0, sizeOf(part));
    joined.count += part.count;
    joined.hasAbsoluteTimes ||= part.hasAbsoluteTimes !== false;
  }
  return joined;
}

/** Returns the size of rows in bytes. */
export function sizeOf(rows: Rows | RowWriter): number {
  return rows instanceof RowWriter ? rows.end : rows.bytes.length;
}

/** Returns the bytes that start with the rows. Others may follow after `sizeOf(rows)`. */
export function bufferOf(rows: Rows | RowWriter): Uint8Array {
  return rows instanceof RowWriter ? rows.buffer : rows.bytes;
}

function isShortAscii(name: string): boolean {
  if (name.length > SHORT_BYTES_MAX) return false;
  for (let at = 0; at < name.length; at++) if (name.charCodeAt(at) > ASCII_MAX) return false;
  return true;
}
