// Not a named import, with which an older Node would fail before it reaches the version check.
import zlib from 'node:zlib';

/**
 * Returns the CRC32C (Castagnoli) of `bytes` as an unsigned, unmasked 32-bit number.
 *
 * To checksum incrementally, pass the result for the preceding bytes as `previous`.
 */
export const { crc32c } = zlib as unknown as {
  // @types/node 26.6 lacks this function.
  readonly crc32c: (bytes: Uint8Array, previous?: number) => number;
};

/** Formats a checksum as eight lower-case hex digits, as stored in snapshots and backups. */
export function checksumText(checksum: number): string {
  return checksum.toString(16).padStart(8, '0');
}
