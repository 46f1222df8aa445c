/** Bytes of one element of an int64 column. */
export const INT64_BYTES = 8;

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;

const TWO_32 = 2 ** 32;

/** Returns the lower 32 bits of an int64 as a signed number. */
export function lowHalf(value: bigint): number {
  return Number(BigInt.asIntN(32, value));
}

/** Returns the upper 32 bits of an int64 as a signed number. */
export function highHalf(value: bigint): number {
  return Number(BigInt.asIntN(32, value >> 32n));
}

/** Combines two signed 32-bit halves into an int64. */
export function fromHalves(low: number, high: number): bigint {
  return (BigInt(high) << 32n) | BigInt(low >>> 0);
}

/** Reads a little-endian unsigned 64-bit integer, or returns undefined if it is 2^53 or more. */
export function readSafeInteger(view: DataView, at: number): number | undefined {
  const value = view.getUint32(at + 4, true) * TWO_32 + view.getUint32(at, true);
  return Number.isSafeInteger(value) ? value : undefined;
}

/** Writes an integer between 0 and 2^53 as 8 bytes, little-endian. */
export function writeSafeInteger(view: DataView, at: number, value: number): void {
  view.setUint32(at, value % TWO_32, true);
  view.setUint32(at + 4, Math.floor(value / TWO_32), true);
}

/**
 * Writes 32 bits, little-endian. Avoids DataView, because creating one takes longer than applying a
 * small entry.
 */
export function writeWord(bytes: Uint8Array, at: number, word: number): void {
  bytes[at] = word;
  bytes[at + 1] = word >>> 8;
  bytes[at + 2] = word >>> 16;
  bytes[at + 3] = word >>> 24;
}

/** Reads a signed little-endian 32-bit integer. */
export function readWord(bytes: Uint8Array, at: number): number {
  const lower = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
  return lower | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}
