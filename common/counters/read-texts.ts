// The texts and packed hashes in the results of a read. Between members, each follows its length
// (2 bytes, little-endian), in the order of the rows. Those beyond the read's budget are missing.
import { Buffer } from 'node:buffer';
import { countFields } from './hashes.ts';
import { HOLDS_HASH, holdsBytes, type ResultColumns } from './results.ts';
import { TEXT_LENGTH_BYTES } from './rows.ts';

/** The budget of one read. It covers the longest text for each of the 2,048 rows that a member merges. */
export const READ_TEXT_BYTES_MAX = 2 * (1 << 20);
/** Turning a field into a reply takes far longer than copying its bytes. */
const FIELD_COST_BYTES = 64;

/** Returns what the text of a result with this status counts towards `READ_TEXT_BYTES_MAX`. */
export function costOfText(text: string, status: number): number {
  if (status !== HOLDS_HASH) return text.length;
  return Math.max(text.length, countFields(text) * FIELD_COST_BYTES);
}

/** Encodes `ResultColumns.texts`, which has holes for the other results. */
export function packTexts(texts: readonly string[]): Uint8Array {
  const size = texts.reduce((bytes, { length }) => bytes + TEXT_LENGTH_BYTES + length, 0);
  const packed = Buffer.allocUnsafe(size);
  let at = 0;
  texts.forEach((text) => {
    at = packed.writeUInt16LE(text.length, at);
    at += packed.write(text, at, 'latin1');
  });
  return packed;
}

/** Adds the output of `packTexts` to its results. A truncated text counts as missing. */
export function withUnpackedTexts(
  { statuses, values, ttls }: ResultColumns,
  packed: Uint8Array,
): ResultColumns {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.length);
  const texts: string[] = [];
  for (
    let row = 0, at = 0;
    row < statuses.length && at + TEXT_LENGTH_BYTES <= bytes.length;
    row++
  ) {
    if (!holdsBytes(statuses[row] ?? 0)) continue;
    const start = at + TEXT_LENGTH_BYTES;
    at = start + bytes.readUInt16LE(at);
    // Slices of one string would keep all texts in memory while one reply is unread.
    if (at <= bytes.length) texts[row] = bytes.toString('latin1', start, at);
  }
  return { statuses, values, ttls, texts };
}
