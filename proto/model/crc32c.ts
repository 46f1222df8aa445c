/** The Castagnoli polynomial, bits reversed. */
const POLYNOMIAL = 0x82f63b78;

/** Eight tables in a row: the k-th holds the checksum of a byte value followed by k zero bytes. */
const TABLES = makeTables();

/**
 * CRC32C (Castagnoli) of `bytes`, as an unsigned 32-bit number; plain value, not masked.
 *
 * Incremental: pass the result for what came before as `previous`. Slicing by eight in plain code,
 * which for records below about 100 bytes beats every call out of JavaScript.
 */
export function crc32c(bytes: Uint8Array, previous = 0): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return update(previous, view, 0, bytes.length) >>> 0;
}

/** A checksum as text: eight lower-case hex digits, as snapshots and backups state it. */
export function checksumText(checksum: number): string {
  return checksum.toString(16).padStart(8, '0');
}

/** CRC32C of the bytes from `start` to before `end`; saves the making of a view. */
export function crc32cBetween(view: DataView, start: number, end: number): number {
  return update(0, view, start, end) >>> 0;
}

/** Signed: an unsigned result would have to be made an object. */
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

/** What four bytes of a block give, by the four tables from `first` on. */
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
