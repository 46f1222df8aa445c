import { WireError } from './wire-error.ts';

const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;
const CONTINUE = 0x80;
/** A number has ten bytes at most, of seven bits each. */
const UNIT_MAX = 2 ** 70;

/**
 * Reads protobuf field by field, from bytes that anybody may have sent. Only for what comes all the time:
 * the generated code reads the rest.
 *
 * All methods throw a WireError where the bytes are none of a valid message.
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

  /** Where the next field begins. */
  get position(): number {
    return this.#at;
  }

  /** All that this reader is for. A view. */
  whole(): Uint8Array {
    return this.slice(this.#start, this.#end);
  }

  /** What lies between two positions. A view. */
  slice(start: number, end: number): Uint8Array {
    return this.#bytes.subarray(start, end);
  }

  /** Whether that is what lies between two positions. */
  holds(content: Uint8Array, start: number, end: number): boolean {
    if (content.length !== end - start) return false;
    for (let at = 0; at < content.length; at++) {
      if (content[at] !== this.#bytes[start + at]) return false;
    }
    return true;
  }

  /** The number of the next field, whose value must be taken before the next call; 0 at the end. */
  field(): number {
    if (this.#at >= this.#end) return 0;
    const tag = this.#varint();
    this.#wireType = tag & 7;
    const field = Math.floor(tag / 8);
    if (field === 0) throw new WireError('a field without a number');
    return field;
  }

  /** A non-negative safe integer. */
  integer(): number {
    if (this.#wireType !== VARINT) throw new WireError('a number is of another type');
    return this.#varint();
  }

  boolean(): boolean {
    return this.integer() !== 0;
  }

  /** A view. */
  bytes(): Uint8Array {
    const end = this.#endOfBytes();
    const bytes = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return bytes;
  }

  /** A message within this one, which is read through its own reader. */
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
        throw new WireError('a field of no known type');
    }
  }

  #endOfBytes(): number {
    if (this.#wireType !== LENGTH_DELIMITED) throw new WireError('bytes are of another type');
    const length = this.#varint();
    if (length > this.#end - this.#at) throw new WireError('a field that ends too early');
    return this.#at + length;
  }

  #advance(by: number): void {
    if (by > this.#end - this.#at) throw new WireError('a field that ends too early');
    this.#at += by;
  }

  #byte(): number {
    if (this.#at >= this.#end) throw new WireError('a number that ends too early');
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
        throw new WireError('a number that is out of range');
      }
    } while (byte >= CONTINUE);
    return value;
  }
}
