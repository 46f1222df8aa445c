import { Buffer } from 'node:buffer';

const VARINT = 0;
const LENGTH_DELIMITED = 2;
const CONTINUE = 0x80;

/**
 * Writes protobuf backwards. A nested message's length is then known when its prefix is written, so
 * nothing is measured or copied twice.
 */
export class WireWriter {
  readonly #bytes: Buffer;
  #at: number;

  /** `bytesMax` is an upper bound of the encoded size. */
  constructor(bytesMax: number) {
    this.#bytes = Buffer.allocUnsafe(bytesMax);
    this.#at = bytesMax;
  }

  /** The bytes written so far. Read it before a nested message and pass it to `endNested`. */
  get length(): number {
    return this.#bytes.length - this.#at;
  }

  /** Returns the encoded bytes. Do not use the writer afterwards. */
  finish(): Buffer {
    return this.#bytes.subarray(this.#at);
  }

  /** Writes a non-negative safe integer, unless it is 0 (the proto3 default). */
  integer(field: number, value: number): void {
    if (value !== 0) this.presentInteger(field, value);
  }

  /** Writes an integer with explicit presence, also if it is 0. */
  presentInteger(field: number, value: number): void {
    this.#varint(value);
    this.#tag(field, VARINT);
  }

  boolean(field: number, value: boolean): void {
    if (value) this.presentInteger(field, 1);
  }

  /** Writes bytes, a string or an encoded message as a field, unless it is empty. */
  bytes(field: number, content: Uint8Array): void {
    if (content.length === 0) return;
    this.raw(content);
    this.#varint(content.length);
    this.#tag(field, LENGTH_DELIMITED);
  }

  /** Writes bytes without a tag or a length. */
  raw(content: Uint8Array): void {
    this.#at -= content.length;
    this.#bytes.set(content, this.#at);
  }

  /** Wraps everything written since `lengthBefore` in the nested message `field`. */
  endNested(field: number, lengthBefore: number): void {
    this.#varint(this.length - lengthBefore);
    this.#tag(field, LENGTH_DELIMITED);
  }

  #tag(field: number, wireType: number): void {
    // All field numbers are below 16, so a tag is one byte.
    this.#bytes[--this.#at] = (field << 3) | wireType;
  }

  #varint(value: number): void {
    if (value < CONTINUE) {
      this.#bytes[--this.#at] = value;
      return;
    }
    let bytes = 1;
    for (let rest = value; rest >= CONTINUE; rest = Math.floor(rest / CONTINUE)) bytes++;
    this.#at -= bytes;
    let at = this.#at;
    let rest = value;
    for (; rest >= CONTINUE; rest = Math.floor(rest / CONTINUE)) {
      this.#bytes[at++] = (rest % CONTINUE) | CONTINUE;
    }
    this.#bytes[at] = rest;
  }
}
