/** The Castagnoli polynomial, bits reversed. */
const POLYNOMIAL = 0x82f63b78;

/** Eight consecutive tables. Table k holds the CRC of each byte value followed by k zero bytes. */
const TABLES = makeTables();

/**
 * Returns the CRC32C (Castagnoli) of `bytes` as an unsigned, unmasked 32-bit number.
 *
 * To checksum incrementally, pass the result for the preceding bytes as `previous`. Uses
 * slicing-by-8 in JavaScript, which is faster than a native call for records below about 100 bytes.
 */
export function crc32c(bytes: Uint8Array, previous = 0): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return update(previous, view, 0, bytes.length) >>> 0;
}

/** Formats a checksum as eight lower-case hex digits, as stored in snapshots and backups. */
export function checksumText(checksum: number): string {
  return checksum.toString(16).padStart(8, '0');
}

/** Returns the CRC32C of the bytes in `[start, end)` without allocating a view. */
export function crc32cBetween(view: DataView, start: number, end: number): number {
  return update(0, view, start, end) >>> 0;
}

/**
 * Returns a signed value, because V8 may have to allocate an unsigned 32-bit result on the heap.
 */
function update(previous: number, view: DataView, start: number, end: number): number {
  const tables = TABLES;
  let crc = ~previous;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    crc =
      ofWord(tables, 1024, crc ^ view.getInt32(at, true)) ^
      ofWord(tables, 0, view.getInt32(at + 4, true));
  }
  if (at + 4 <= end) {
    crc = ofWord(tables, 0, crc ^ view.getInt32(at, true));
    at += 4;
  }
  for (; at < end; at++) crc = (tables[(crc ^ view.getUint8(at)) & 0xff] ?? 0) ^ (crc >>> 8);
  return ~crc;
}

/** Looks up the four bytes of `word` in the four tables that start at offset `first`. */
function ofWord(tables: Int32Array, first: number, word: number): number {
  return (
    (tables[first + 768 + (word & 0xff)] ?? 0) ^
    (tables[first + 512 + ((word >>> 8) & 0xff)] ?? 0) ^
    (tables[first + 256 + ((word >>> 16) & 0xff)] ?? 0) ^
    (tables[first + (word >>> 24)] ?? 0)
  );
}

function makeTables(): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let value = 0; value < 256; value++) {
    let crc = value;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    tables[value] = crc;
  }
  for (let at = 256; at < tables.length; at++) {
    const crc = tables[at - 256] ?? 0;
    tables[at] = (crc >>> 8) ^ (tables[crc & 0xff] ?? 0);
  }
  return tables;
}
