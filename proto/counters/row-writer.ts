import { Buffer } from 'node:buffer';
import { ASCII_MAX, NAME_BYTES_MAX, canonicalKey, type RowOperation } from './operation.ts';
import { findField, type Layout } from './operations/layout.ts';
import { layoutOf } from './operations/table.ts';
import {
  ABSOLUTE,
  FIELDS_MAX,
  FIELD_BITS_AT,
  FIELD_BYTES,
  FLAGS_AT,
  NAME,
  NAME_LENGTH_BYTES,
  ROW_HEADER_BYTES,
  type Rows,
} from './rows.ts';
import { writeSigned } from './words.ts';

const ROW_BYTES_MAX =
  ROW_HEADER_BYTES + NAME_LENGTH_BYTES + NAME_BYTES_MAX + FIELDS_MAX * FIELD_BYTES;
const INITIAL_BYTES = 16_384;
const SHORT_NAME_BYTES = 24;

/** Encodes rows into a buffer that it reuses between batches. */
class RowWriter {
  #bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;
  /** The values of the current row's fields, by their index. */
  readonly #values = Array.from<unknown>({ length: FIELDS_MAX });
  /** That of the last row, because most rows have the type of the one before. */
  #layout = layoutOf('add');

  encode(operations: readonly RowOperation[]): Rows {
    this.#at = 0;
    let flags = 0;
    for (const operation of operations) flags |= this.#writeRow(operation);
    const bytes = Buffer.allocUnsafe(this.#at);
    this.#bytes.copy(bytes, 0, 0, this.#at);
    return { bytes, count: operations.length, hasAbsoluteTimes: (flags & ABSOLUTE) !== 0 };
  }

  /** Returns the row's flags. */
  #writeRow(operation: RowOperation): number {
    if (this.#at + ROW_BYTES_MAX > this.#bytes.length) this.#grow();
    if (operation.type !== this.#layout.type) this.#layout = layoutOf(operation.type);
    const start = this.#at;
    this.#at += ROW_HEADER_BYTES;
    const key = canonicalKey(operation.key);
    if (typeof key === 'bigint') this.#writeValue(key);
    else this.#writeName(key);
    const flags = (operation.modifiers ?? 0) | (typeof key === 'bigint' ? 0 : NAME);
    this.#view.setUint8(start, this.#layout.code);
    this.#view.setUint16(start + FLAGS_AT, flags, true);
    this.#view.setUint8(start + FIELD_BITS_AT, this.#writeFields(this.#layout, operation));
    return flags;
  }

  #writeName(name: string): void {
    const bytes = this.#bytes;
    const start = this.#at + NAME_LENGTH_BYTES;
    let length = 0;
    // For a short ASCII name, this loop is faster than the call into Node.
    for (; length < name.length && length < SHORT_NAME_BYTES; length++) {
      const code = name.charCodeAt(length);
      if (code > ASCII_MAX) break;
      bytes[start + length] = code;
    }
    if (length < name.length) length = bytes.write(name, start);
    this.#view.setUint16(this.#at, length, true);
    this.#at = start + length;
  }

  /** Returns the field bits. */
  #writeFields(
    { fields, valueBits }: Layout,
    operation: Readonly<Record<string, unknown>>,
  ): number {
    const values = this.#values;
    let bits = 0;
    // V8 reads the properties that a loop enumerates much faster than those that it must look up.
    for (const name in operation) {
      if (name === 'type' || name === 'key') continue;
      const value = operation[name];
      if (value === undefined || value === false) continue;
      const field = findField(fields, name);
      if (field === undefined) continue;
      values[field.index] = value;
      bits |= field.bit;
    }
    for (let index = 0, rest = bits & valueBits; rest !== 0; index++, rest >>= 1) {
      if ((rest & 1) === 0) continue;
      const value = values[index];
      if (typeof value === 'bigint' || typeof value === 'number') this.#writeValue(value);
    }
    return bits;
  }

  #writeValue(value: bigint | number): void {
    if (typeof value === 'bigint') this.#view.setBigInt64(this.#at, value, true);
    else if (Number.isSafeInteger(value)) writeSigned(this.#bytes, this.#at, value);
    else throw new RangeError(`${value} is not a safe integer`);
    this.#at += FIELD_BYTES;
  }

  #grow(): void {
    const larger = Buffer.allocUnsafeSlow(this.#bytes.length * 2);
    larger.set(this.#bytes);
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

const writer = new RowWriter();

/** Encodes operations whose keys and arguments are valid; see `operationOf`. */
export function encodeRows(operations: readonly RowOperation[]): Rows {
  return writer.encode(operations);
}
