import { Buffer, isUtf8 } from 'node:buffer';
import { NAME_BYTES_MAX, TTL_MS_MAX, canonicalKey, type Key } from './operation.ts';
import { FIRST_FORMAT } from './format.ts';
import { OPERATIONS } from './operations/table.ts';
import {
  ABSOLUTE,
  ADD,
  COMPARE_EXCHANGE,
  COUNT,
  DELETE,
  EXCHANGE,
  EXPECTED,
  EXPIRE,
  FIELD_BYTES,
  GET,
  IF_ABSENT,
  KIND_FLAGS,
  MAX,
  MIN,
  MODIFIERS,
  NAME,
  NAME_LENGTH_BYTES,
  ROW_HEADER_BYTES,
  TTL,
  VALUE,
  isOperationKind,
  type OperationKind,
  type RowSource,
  type RowOperation,
  type Rows,
} from './rows.ts';
import { compareInt64, readInt64, readUint16, readUnsigned } from './words.ts';

/** The offset of a field that the row does not have. */
export const NO_FIELD = -1;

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
  kind: OperationKind = GET;
  flags = 0;
  /** Offset and length of the name's UTF-8 bytes, or of the ID's 8 bytes. */
  keyAt = 0;
  keyLength = 0;
  valueAt = NO_FIELD;
  expectedAt = NO_FIELD;
  minAt = NO_FIELD;
  maxAt = NO_FIELD;
  ttlAt = NO_FIELD;
  /** Offset of the current row. */
  startAt = 0;
  readonly #source: RowSource;
  #at = 0;
  #index = -1;

  constructor(bytes: Uint8Array, source: RowSource = 'member') {
    this.bytes = bytes;
    this.#source = source;
  }

  /** Offset of the first byte after the current row. */
  get endAt(): number {
    return this.#at;
  }

  /** Whether the row has any of the flags. */
  has(flags: number): boolean {
    return (this.flags & flags) !== 0;
  }

  get hasName(): boolean {
    return (this.flags & NAME) !== 0;
  }

  get ifAbsent(): boolean {
    return (this.flags & IF_ABSENT) !== 0;
  }

  get ttlMs(): number | undefined {
    return this.ttlAt === NO_FIELD ? undefined : readUnsigned(this.bytes, this.ttlAt);
  }

  get marginMs(): number | undefined {
    return this.valueAt === NO_FIELD ? undefined : readUnsigned(this.bytes, this.valueAt);
  }

  /**
   * Advances to the next row. Returns false at the end.
   *
   * @throws RowError if the row is truncated or has an unknown kind or flag.
   */
  next(): boolean {
    const { bytes } = this;
    if (this.#at === bytes.length) return false;
    this.#index++;
    this.startAt = this.#at;
    this.#readHeader();
    this.keyLength = FIELD_BYTES;
    if (this.hasName) {
      this.keyLength = readUint16(bytes, this.#at);
      this.#at += NAME_LENGTH_BYTES;
    }
    this.keyAt = this.#at;
    this.#at += this.keyLength;
    this.valueAt = this.#readField(VALUE);
    this.expectedAt = this.#readField(EXPECTED);
    this.minAt = this.#readField(MIN);
    this.maxAt = this.#readField(MAX);
    this.ttlAt = this.#readField(TTL);
    if (this.#at > bytes.length) throw this.error('the row is truncated');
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
    const key = this.key();
    const value = this.#int64(this.valueAt) ?? 0n;
    const expectedValue = this.#int64(this.expectedAt);
    const { ttlMs, ifAbsent } = this;
    const modifiers = this.has(MODIFIERS) ? this.flags & MODIFIERS : undefined;
    switch (this.kind) {
      case GET:
        return { type: 'get', key, modifiers };
      case ADD: {
        const min = this.#int64(this.minAt);
        const max = this.#int64(this.maxAt);
        return { type: 'add', key, delta: value, min, max, ttlMs, modifiers };
      }
      case EXCHANGE:
        return { type: 'exchange', key, value, ttlMs, ifAbsent, modifiers };
      case COMPARE_EXCHANGE:
        return {
          type: 'compareExchange',
          key,
          expectedValue: expectedValue ?? 0n,
          newValue: value,
          ttlMs,
          modifiers,
        };
      case DELETE:
        return { type: 'delete', key, expectedValue, modifiers };
      case EXPIRE:
        return { type: 'expire', key, ttlMs, modifiers, marginMs: this.marginMs };
      case COUNT:
        return { type: 'count', key: readInt64(this.bytes, this.keyAt), modifiers };
    }
  }

  /** Returns an error about the current row. */
  error(text: string): RowError {
    return new RowError(`operations[${this.#index}]: ${text}`);
  }

  #readHeader(): void {
    const kind = this.bytes[this.#at] ?? 0;
    const isMember = this.#source === 'member';
    if (!isOperationKind(kind) || (kind === COUNT && !isMember)) {
      throw this.error(`the kind ${kind} is unknown`);
    }
    const flags = readUint16(this.bytes, this.#at + 1);
    const { required, optional, memberOnly } = KIND_FLAGS[kind];
    if ((flags & ~(isMember ? optional | memberOnly : optional)) !== required) {
      throw this.error(`the flags ${flags} are not valid for the kind ${kind}`);
    }
    this.kind = kind;
    this.flags = flags;
    this.#at += ROW_HEADER_BYTES;
  }

  #readField(flag: number): number {
    if ((this.flags & flag) === 0) return NO_FIELD;
    this.#at += FIELD_BYTES;
    return this.#at - FIELD_BYTES;
  }

  #int64(at: number): bigint | undefined {
    return at === NO_FIELD ? undefined : readInt64(this.bytes, at);
  }
}

/**
 * Validates rows from a client or from the log by the rules of `checkOperation`, and counts them.
 *
 * @throws RowError for the first invalid row.
 */
export function parseRows(
  bytes: Uint8Array,
  source: RowSource,
): Rows & { readonly hasWrites: boolean } {
  const row = new RowReader(bytes, source);
  let count = 0;
  let hasWrites = false;
  while (row.next()) {
    count++;
    hasWrites ||= row.kind !== GET && row.kind !== COUNT;
    if (row.hasName) checkName(row);
    checkFields(row, source);
  }
  return { bytes, count, hasWrites };
}

/** Returns the highest `since` of the operations in valid rows. */
export function formatOfRows({ bytes }: Rows): number {
  let format = FIRST_FORMAT;
  for (const row = new RowReader(bytes); row.next();) {
    format = Math.max(format, BY_CODE.get(row.kind)?.since ?? format);
  }
  return format;
}

const BY_CODE = new Map(Object.values(OPERATIONS).map((each) => [each.code, each]));

/** Whether valid rows use anything that only members may send. */
export function isMemberOnly({ bytes }: Rows): boolean {
  for (const row = new RowReader(bytes); row.next();) {
    if (row.kind === COUNT || row.has(KIND_FLAGS[row.kind].memberOnly) || row.ttlMs === 0)
      return true;
  }
  return false;
}

/** Decodes valid rows into objects. */
export function decodeRows({ bytes }: Rows): RowOperation[] {
  const operations: RowOperation[] = [];
  for (const row = new RowReader(bytes); row.next();) operations.push(row.operation());
  return operations;
}

const ASCII_MAX = 0x7f;
const DIGIT_NINE = 0x39;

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

function checkFields(row: RowReader, source: RowSource): void {
  const { bytes, minAt, maxAt, ttlMs } = row;
  const ttlMsMin = source === 'member' ? 0 : 1;
  if (ttlMs !== undefined && !row.has(ABSOLUTE) && (ttlMs < ttlMsMin || ttlMs > TTL_MS_MAX)) {
    throw row.error('the TTL is not valid; use 1 ms to 100 years');
  }
  if (row.kind === EXPIRE && (row.marginMs ?? 0) > TTL_MS_MAX) {
    throw row.error('the margin is not valid; use at most 100 years');
  }
  if (minAt !== NO_FIELD && maxAt !== NO_FIELD && compareInt64(bytes, minAt, maxAt) > 0) {
    throw row.error('min is greater than max; lower min or raise max');
  }
}
