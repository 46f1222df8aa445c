import { Buffer } from 'node:buffer';
import { NAME_BYTES_MAX, canonicalKey, type Key } from './operation.ts';
import {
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
  MAX,
  MIN,
  NAME,
  NAME_LENGTH_BYTES,
  ROW_HEADER_BYTES,
  TTL,
  VALUE,
  type OperationKind,
  type RowOperation,
  type Rows,
} from './rows.ts';

const ROW_BYTES_MAX = ROW_HEADER_BYTES + NAME_LENGTH_BYTES + NAME_BYTES_MAX + 5 * FIELD_BYTES;
const INITIAL_BYTES = 16_384;

/** Encodes rows into a buffer that it reuses between batches. */
class RowWriter {
  #bytes = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;
  #flags = 0;

  encode(operations: readonly RowOperation[]): Rows {
    this.#at = 0;
    for (const operation of operations) this.#writeRow(operation);
    const bytes = Buffer.allocUnsafe(this.#at);
    this.#bytes.copy(bytes, 0, 0, this.#at);
    return { bytes, count: operations.length };
  }

  #writeRow(operation: RowOperation): void {
    if (this.#at + ROW_BYTES_MAX > this.#bytes.length) this.#grow();
    const start = this.#at;
    this.#at += ROW_HEADER_BYTES;
    this.#flags = operation.modifiers ?? 0;
    this.#writeKey(canonicalKey(operation.key));
    this.#view.setUint8(start, this.#writeFields(operation));
    this.#view.setUint16(start + 1, this.#flags, true);
  }

  #writeKey(key: Key): void {
    if (typeof key === 'bigint') {
      this.#writeField(0, key);
      return;
    }
    const length = this.#bytes.write(key, this.#at + NAME_LENGTH_BYTES);
    this.#view.setUint16(this.#at, length, true);
    this.#at += NAME_LENGTH_BYTES + length;
    this.#flags |= NAME;
  }

  #writeFields(operation: RowOperation): OperationKind {
    switch (operation.type) {
      case 'get':
        return GET;
      case 'add':
        this.#writeField(VALUE, operation.delta);
        this.#writeField(MIN, operation.min);
        this.#writeField(MAX, operation.max);
        this.#writeTtl(operation.ttlMs);
        return ADD;
      case 'exchange':
        this.#writeField(VALUE, operation.value);
        this.#writeTtl(operation.ttlMs);
        if (operation.ifAbsent === true) this.#flags |= IF_ABSENT;
        return EXCHANGE;
      case 'compareExchange':
        this.#writeField(VALUE, operation.newValue);
        this.#writeField(EXPECTED, operation.expectedValue);
        this.#writeTtl(operation.ttlMs);
        return COMPARE_EXCHANGE;
      case 'delete':
        this.#writeField(EXPECTED, operation.expectedValue);
        return DELETE;
      case 'expire':
        if (operation.marginMs !== undefined) this.#writeField(VALUE, BigInt(operation.marginMs));
        this.#writeTtl(operation.ttlMs);
        return EXPIRE;
      case 'count':
        return COUNT;
    }
  }

  #writeTtl(ttlMs: number | undefined): void {
    if (ttlMs !== undefined) this.#writeField(TTL, BigInt(ttlMs));
  }

  #writeField(flag: number, value: bigint | undefined): void {
    if (value === undefined) return;
    this.#view.setBigInt64(this.#at, value, true);
    this.#at += FIELD_BYTES;
    this.#flags |= flag;
  }

  #grow(): void {
    const larger = Buffer.allocUnsafeSlow(this.#bytes.length * 2);
    larger.set(this.#bytes);
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

const writer = new RowWriter();

/** Encodes operations whose keys and arguments are valid; see `checkOperation`. */
export function encodeRows(operations: readonly RowOperation[]): Rows {
  return writer.encode(operations);
}
