// The protobuf runtime passes every int64 through a BigInt. Terms, indexes and rounds are small
// numbers, and these subclasses read and write the same bytes without one.
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';

/** A varint of this length has 49 bits, which a number holds exactly. */
const SMALL_BYTES_MAX = 7;

export class SmallIntegerWriter extends BinaryWriter {
  override int64(value: string | number | bigint): this {
    const isUint32 = typeof value === 'number' && value >>> 0 === value;
    return isUint32 ? this.uint32(value) : super.int64(value);
  }
}

export class SmallIntegerReader extends BinaryReader {
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    super(bytes);
    this.#bytes = bytes;
  }

  override int64(): bigint | string {
    let value = 0;
    for (let length = 1, scale = 1; length <= SMALL_BYTES_MAX; length++, scale *= 0x80) {
      const byte = this.#bytes[this.pos + length - 1];
      if (byte === undefined) break;
      value += (byte & 0x7f) * scale;
      if (byte >= 0x80) continue;
      this.pos += length;
      return String(value);
    }
    return super.int64();
  }
}
