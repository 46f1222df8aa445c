import { WireError } from './wire-error.ts';

const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;
const CONTINUE = 0x80;
/** A varint has at most ten bytes of seven bits each. */
const UNIT_MAX = 2 ** 70;

/**
 * Reads protobuf fields from untrusted bytes. Used only for frequent messages. Every method throws
 * WireError on invalid input.
 */
export class WireReader {
  readonly #bytes: Uint8Array;
  readonly #start: number;
  readonly #end: number;
  #at: number;
  #wireType = VARINT;

  constructor(bytes: Uint8Array, at = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#start = at;
    this.#at = at;
    this.#end = end;
  }

  /** The offset of the next field. */
  get position(): number {
    return this.#at;
  }

  /** Returns a view of the whole message. */
  whole(): Uint8Array {
    return this.slice(this.#start, this.#end);
  }

  /** Returns a view of the bytes between two offsets. */
  slice(start: number, end: number): Uint8Array {
    return this.#bytes.subarray(start, end);
  }

  /** Whether the bytes between two offsets equal `content`. */
  holds(content: Uint8Array, start: number, end: number): boolean {
    if (content.length !== end - start) return false;
    for (let at = 0; at < content.length; at++) {
      if (content[at] !== this.#bytes[start + at]) return false;
    }
    return true;
  }

  /**
   * Returns the next field number, or 0 at the end. Read or skip its value before the next call.
   */
  field(): number {
    if (this.#at >= this.#end) return 0;
    const tag = this.#varint();
    this.#wireType = tag & 7;
    const field = Math.floor(tag / 8);
    if (field === 0) throw new WireError('field number 0 is invalid');
    return field;
  }

  /** Reads a non-negative safe integer. */
  integer(): number {
    if (this.#wireType !== VARINT) throw new WireError('expected a varint field');
    return this.#varint();
  }

  boolean(): boolean {
    return this.integer() !== 0;
  }

  /** Reads a length-delimited field as a view. */
  bytes(): Uint8Array {
    const end = this.#endOfBytes();
    const bytes = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return bytes;
  }

  /** Returns a reader for a nested message. */
  nested(): WireReader {
    const end = this.#endOfBytes();
    const nested = new WireReader(this.#bytes, this.#at, end);
    this.#at = end;
    return nested;
  }

  skip(): void {
    switch (this.#wireType) {
      case VARINT:
        while (this.#byte() >= CONTINUE);
        return;
      case FIXED_64:
        this.#advance(8);
        return;
      case LENGTH_DELIMITED:
        this.#at = this.#endOfBytes();
        return;
      case FIXED_32:
        this.#advance(4);
        return;
      default:
        throw new WireError('unknown wire type');
    }
  }

  #endOfBytes(): number {
    if (this.#wireType !== LENGTH_DELIMITED)
      throw new WireError('expected a length-delimited field');
    const length = this.#varint();
    if (length > this.#end - this.#at) throw new WireError('a field is truncated');
    return this.#at + length;
  }

  #advance(by: number): void {
    if (by > this.#end - this.#at) throw new WireError('a field is truncated');
    this.#at += by;
  }

  #byte(): number {
    if (this.#at >= this.#end) throw new WireError('a varint is truncated');
    return this.#bytes[this.#at++] ?? 0;
  }

  #varint(): number {
    let byte = this.#byte();
    if (byte < CONTINUE) return byte;
    let value = byte - CONTINUE;
    let unit = CONTINUE;
    do {
      byte = this.#byte();
      value += (byte % CONTINUE) * unit;
      unit *= CONTINUE;
      if (value > Number.MAX_SAFE_INTEGER || unit > UNIT_MAX) {
        throw new WireError('a varint is out of range');
      }
    } while (byte >= CONTINUE);
    return value;
  }
}
