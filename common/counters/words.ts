// Little-endian integers in byte arrays. These functions avoid DataView, because creating one takes
// longer than applying a small entry. Do not read beyond the end of an array on a common path: after
// one such read, V8 compiles these functions to code that takes twice as long for all callers.

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;

const TWO_32 = 2 ** 32;
/** Splits a bigint faster than `Number` converts it. */
const INT64 = new DataView(new ArrayBuffer(8));

export function readUint16(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
}

export function writeUint16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

/** Reads a signed 32-bit integer. */
export function readWord(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
  return low | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}

/** Writes the lower 32 bits of `word`. */
export function writeWord(bytes: Uint8Array, at: number, word: number): void {
  bytes[at] = word;
  bytes[at + 1] = word >>> 8;
  bytes[at + 2] = word >>> 16;
  bytes[at + 3] = word >>> 24;
}

export function readInt64(bytes: Uint8Array, at: number): bigint {
  const low = readWord(bytes, at);
  const high = readWord(bytes, at + 4);
  return high === low >> 31 ? BigInt(low) : (BigInt(high) << 32n) | BigInt(low >>> 0);
}

/** @throws RangeError if the value is outside int64. */
export function writeInt64(bytes: Uint8Array, at: number, value: bigint): void {
  if (BigInt.asIntN(64, value) !== value) throw new RangeError(`${value} is outside int64`);
  INT64.setBigInt64(0, value, true);
  writeWord(bytes, at, INT64.getInt32(0, true));
  writeWord(bytes, at + 4, INT64.getInt32(4, true));
}

/** Reads an unsigned 64-bit integer. The result is exact only below 2^53. */
export function readUnsigned(bytes: Uint8Array, at: number): number {
  return (readWord(bytes, at + 4) >>> 0) * TWO_32 + (readWord(bytes, at) >>> 0);
}

/** Reads a signed 64-bit integer. The result is exact only if it is a safe integer. */
export function readSigned(bytes: Uint8Array, at: number): number {
  return readWord(bytes, at + 4) * TWO_32 + (readWord(bytes, at) >>> 0);
}

/** Writes a safe integer as a signed 64-bit integer. */
export function writeSigned(bytes: Uint8Array, at: number, value: number): void {
  writeWord(bytes, at, value | 0);
  writeWord(bytes, at + 4, Math.floor(value / TWO_32));
}

/** Returns a negative number, 0 or a positive number, as the int64 at `first` is to `second`. */
export function compareInt64(bytes: Uint8Array, first: number, second: number): number {
  const high = readWord(bytes, first + 4) - readWord(bytes, second + 4);
  return high !== 0 ? high : (readWord(bytes, first) >>> 0) - (readWord(bytes, second) >>> 0);
}
