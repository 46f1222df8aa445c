import { Buffer, isUtf8 } from 'node:buffer';
import { OLDEST_FORMAT } from './format.ts';
import {
  ASCII_MAX,
  canonicalKey,
  DIGIT_NINE,
  NAME_BYTES_MAX,
  TEXT_BYTES_MAX,
  TTL_MS_MAX,
  type Key,
  type RowOperation,
} from './operation.ts';
import type { Field } from './operations/layout.ts';
import { LAYOUTS, layoutOf } from './operations/table.ts';
import { bufferOf, encodeRows, sizeOf, type RowWriter } from './row-writer.ts';
import {
  ABSOLUTE,
  DATABASE_FLAGS,
  DATABASE_SHIFT,
  FIELD_BITS_AT,
  FIELD_BYTES,
  FIELDS_MAX,
  FLAGS_AT,
  NAME,
  NAME_LENGTH_BYTES,
  ROW_HEADER_BYTES,
  TEXT_LENGTH_BYTES,
  type Rows,
  type RowSource,
} from './rows.ts';
import { compareInt64, readInt64, readUint16, readUnsigned } from './words.ts';

const LAYOUT_BY_CODE = Array.from({ length: 256 }, (_, code) =>
  LAYOUTS.find((layout) => layout.code === code),
);

/** If each reader looked this up, V8 would discard the optimized code of its callers again and again. */
const INITIAL_LAYOUT = layoutOf('get');

/** For each set of field bits, the size of that many values. */
const VALUE_BYTES = Uint8Array.from(
  { length: 2 ** FIELDS_MAX },
  (_, bits) => bits.toString(2).replaceAll('0', '').length * FIELD_BYTES,
);

/** The bytes are not valid rows. The message names the operation. */
export class RowError extends Error {
  override readonly name = 'RowError';
}

/**
 * A cursor over rows. After `next`, the properties describe the current row as offsets into
 * `bytes`, so reading allocates nothing per operation.
 */
export class RowReader {
  readonly bytes: Uint8Array;
  layout = INITIAL_LAYOUT;
  flags = 0;
  fieldBits = 0;
  /** Offset and length of the name's UTF-8 bytes, or of the ID's 8 bytes. */
  keyAt = 0;
  keyLength = 0;
  /** Offsets of the current row and of the first byte after it. */
  startAt = 0;
  endAt = 0;
  #index = -1;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Whether the row has any of the flags. */
  has(flags: number): boolean {
    return (this.flags & flags) !== 0;
  }

  get hasName(): boolean {
    return (this.flags & NAME) !== 0;
  }

  get database(): number {
    return (this.flags & DATABASE_FLAGS) >> DATABASE_SHIFT;
  }

  /** Whether the row has a field of its layout. For a boolean, that is its value. */
  hasField({ bit }: Field): boolean {
    return (this.fieldBits & bit) !== 0;
  }

  /** Returns the offset of a field's value. @throws RowError if the row does not have the field. */
  offsetOf(field: Field): number {
    if (!this.hasField(field)) throw this.error(`${this.layout.type} has no ${field.name}`);
    return this.#endOf(field.bit - 1);
  }

  int64(field: Field): bigint | undefined {
    return this.hasField(field) ? readInt64(this.bytes, this.offsetOf(field)) : undefined;
  }

  /** Returns a duration in milliseconds. */
  duration(field: Field): number | undefined {
    return this.hasField(field) ? readUnsigned(this.bytes, this.offsetOf(field)) : undefined;
  }

  /** Returns a view of a text's bytes. */
  textBytes(field: Field): Uint8Array {
    const at = this.offsetOf(field) + TEXT_LENGTH_BYTES;
    return this.bytes.subarray(at, at + readUint16(this.bytes, at - TEXT_LENGTH_BYTES));
  }

  text(field: Field): string | undefined {
    return this.hasField(field) ? Buffer.from(this.textBytes(field)).toString('latin1') : undefined;
  }

  get ttlMs(): number | undefined {
    return this.layout.ttl && this.duration(this.layout.ttl);
  }

  /** The number of following rows that belong to this one. */
  get parts(): number {
    const { parts } = this.layout;
    return parts === undefined ? 0 : readUnsigned(this.bytes, this.offsetOf(parts.field));
  }

  /**
   * Advances to the next row. Returns false at the end.
   *
   * @throws RowError if the row is truncated or has an unknown code.
   */
  next(): boolean {
    const { bytes, endAt: at } = this;
    if (at === bytes.length) return false;
    this.#index++;
    const code = bytes[at] ?? 0;
    const layout = LAYOUT_BY_CODE[code];
    if (layout === undefined) throw this.error(`the code ${code} is unknown`);
    this.layout = layout;
    this.flags = readUint16(bytes, at + FLAGS_AT);
    this.fieldBits = bytes[at + FIELD_BITS_AT] ?? 0;
    this.startAt = at;
    this.keyAt = at + ROW_HEADER_BYTES;
    this.keyLength = FIELD_BYTES;
    if (this.hasName) {
      this.keyLength = readUint16(bytes, this.keyAt);
      this.keyAt += NAME_LENGTH_BYTES;
    }
    this.endAt = this.#endOf(this.fieldBits);
    if (this.endAt > bytes.length) throw this.error('the row is truncated');
    return true;
  }

  /** Returns the key of the current row. */
  key(): Key {
    const { bytes, keyAt, keyLength } = this;
    if (!this.hasName) return readInt64(bytes, keyAt);
    return Buffer.from(bytes.buffer, bytes.byteOffset + keyAt, keyLength).toString();
  }

  /** Returns the current row as an object. */
  operation(): RowOperation {
    const operation: Record<string, unknown> = { type: this.layout.type, key: this.key() };
    for (const field of this.layout.fields) {
      const { name, kind } = field;
      operation[name] = kind === 'boolean' ? this.hasField(field) : this[kind](field);
    }
    if (this.has(~NAME)) operation['modifiers'] = this.flags & ~NAME;
    // The loop has set the fields from which the type is derived.
    return operation as RowOperation;
  }

  /** Returns an error about the current row. */
  error(text: string): RowError {
    return new RowError(`operations[${this.#index}]: ${text}`);
  }

  /** Returns the offset after the key and the row's values among the fields with these bits. */
  #endOf(bits: number): number {
    const valueBytes = VALUE_BYTES[bits & this.fieldBits & this.layout.valueBits] ?? 0;
    let end = this.keyAt + this.keyLength + valueBytes;
    for (
      let texts = bits & this.fieldBits & this.layout.textBits;
      texts !== 0;
      texts &= texts - 1
    ) {
      end += TEXT_LENGTH_BYTES + readUint16(this.bytes, end);
    }
    return end;
  }
}

/**
 * Validates rows by the rules of `operationOf`, and counts them. Only a member may use what is
 * member-only.
 *
 * @throws RowError for the first invalid row.
 */
export function parseRows(
  bytes: Uint8Array,
  source: RowSource,
): Rows & { readonly hasWrites: boolean; readonly hasLocks: boolean } {
  const row = new RowReader(bytes);
  let count = 0;
  let hasWrites = false;
  let hasLocks = false;
  let hasAbsoluteTimes = false;
  let partsLeft = 0;
  let partType: string | undefined;
  while (row.next()) {
    count++;
    hasWrites ||= !row.layout.isRead;
    hasAbsoluteTimes ||= row.has(ABSOLUTE);
    checkRow(row, source);
    if (partsLeft > 0 || row.layout.isPart) {
      if (partsLeft-- === 0 || row.layout.type !== partType) throw misplacedPart(row);
    } else if (row.layout.parts !== undefined) {
      hasLocks ||= row.layout.type === 'lock';
      partsLeft = row.parts;
      partType = row.layout.parts.type;
      if (partsLeft > row.layout.parts.countMax) throw misplacedPart(row);
    }
  }
  if (partsLeft > 0) throw misplacedPart(row);
  return { bytes, count, hasWrites, hasLocks, hasAbsoluteTimes };
}

function checkRow(row: RowReader, source: RowSource): void {
  checkHeader(row, source);
  if (row.hasName) checkName(row);
  if ((row.fieldBits & row.layout.durationBits) !== 0) checkDurations(row, source);
  if ((row.fieldBits & row.layout.textBits) !== 0) checkTexts(row);
  checkOrder(row);
  if (row.layout.boundedFields.length > 0) checkMinima(row);
}

/** Returns the first format version that has everything in valid rows. */
export function formatOfRows(rows: Rows | RowWriter): number {
  const end = sizeOf(rows);
  let format = OLDEST_FORMAT;
  for (const row = new RowReader(bufferOf(rows)); row.endAt < end && row.next();) {
    format = Math.max(format, row.layout.since);
    for (const field of row.layout.laterFields) {
      if (row.hasField(field)) format = Math.max(format, field.since);
    }
  }
  return format;
}

/** Returns a reader whose current row is a get of a valid key. */
export function rowWithKey(key: Key, database: number): RowReader {
  const modifiers = database << DATABASE_SHIFT;
  const row = new RowReader(encodeRows([{ type: 'get', key, modifiers }]).bytes);
  row.next();
  return row;
}

/** Decodes valid rows into objects. */
export function decodeRows({ bytes }: Rows): RowOperation[] {
  const operations: RowOperation[] = [];
  for (const row = new RowReader(bytes); row.next();) operations.push(row.operation());
  return operations;
}

function checkHeader(row: RowReader, source: RowSource): void {
  const { layout, flags, fieldBits } = row;
  const allowed = source === 'client' ? layout.forClients : layout.forMembers;
  if (allowed === undefined) throw row.error(`the code ${layout.code} is unknown`);
  if ((flags & ~allowed.flags) !== 0) {
    throw row.error(`the flags ${flags} are not valid for ${layout.type}`);
  }
  if ((fieldBits & ~allowed.fieldBits) !== 0 || (layout.alwaysSetBits & ~fieldBits) !== 0) {
    throw row.error(`the field bits ${fieldBits} are not valid for ${layout.type}`);
  }
}

function checkName(row: RowReader): void {
  const { bytes, keyAt, keyLength } = row;
  if (keyLength === 0 || keyLength > NAME_BYTES_MAX) {
    throw row.error(`the name has ${keyLength} bytes; use 1 to ${NAME_BYTES_MAX}`);
  }
  let highest = 0;
  for (let at = keyAt; at < keyAt + keyLength; at++) highest = Math.max(highest, bytes[at] ?? 0);
  if (highest > ASCII_MAX && !isUtf8(bytes.subarray(keyAt, keyAt + keyLength))) {
    throw row.error('the name is not valid UTF-8');
  }
  // Digits and the minus sign are at most '9', so most names need not be decoded.
  if (highest <= DIGIT_NINE && typeof canonicalKey(row.key()) === 'bigint') {
    throw row.error('the name is the decimal form of an ID; encode it as that ID');
  }
}

function checkDurations(row: RowReader, source: RowSource): void {
  const { fields, ttl } = row.layout;
  for (const field of fields) {
    if (field.kind !== 'duration' || (field === ttl && row.has(ABSOLUTE))) continue;
    const ms = row.duration(field);
    // Only a TTL that may be omitted can be 0.
    const msMin = source === 'member' && !field.isAlwaysSet ? 0 : 1;
    if (ms !== undefined && (ms < msMin || ms > TTL_MS_MAX)) {
      throw row.error(`${field.name} is not valid; use ${msMin} ms to 100 years`);
    }
  }
}

function checkTexts(row: RowReader): void {
  for (const field of row.layout.fields) {
    if (field.kind !== 'text' || !row.hasField(field)) continue;
    if (readUint16(row.bytes, row.offsetOf(field)) <= TEXT_BYTES_MAX) continue;
    throw row.error(`${field.name} is too long; use at most ${TEXT_BYTES_MAX} bytes`);
  }
}

function checkMinima(row: RowReader): void {
  for (const field of row.layout.boundedFields) {
    const { name, min = 0n } = field;
    if ((row.int64(field) ?? min) < min)
      throw row.error(`${name} is not valid; use at least ${min}`);
  }
}

function misplacedPart(row: RowReader): RowError {
  return row.error('a row must be followed by exactly the parts that it announces, at most 16');
}

function checkOrder(row: RowReader): void {
  const { ordered } = row.layout;
  if (ordered === undefined) return;
  const { low, high } = ordered;
  if (!row.hasField(low) || !row.hasField(high)) return;
  if (compareInt64(row.bytes, row.offsetOf(low), row.offsetOf(high)) <= 0) return;
  throw row.error(
    `${low.name} is greater than ${high.name}; lower ${low.name} or raise ${high.name}`,
  );
}
