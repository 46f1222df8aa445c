// A hash is stored as one value of at most `TEXT_BYTES_MAX` bytes: each field and then its value, in the
// order of insertion, each after its length (2 bytes, little-endian). Logs and snapshots contain this
// encoding, so it must never change. All strings have one character for each byte.
import { TEXT_BYTES_MAX } from './operation.ts';

type Fields = Iterable<readonly [field: string, value: string]>;

const LENGTH_BYTES = 2;
/** What a field takes besides its name and its value. A hash has at least one field. */
export const FIELD_OVERHEAD_BYTES = 2 * LENGTH_BYTES;
export const FIELDS_MAX = TEXT_BYTES_MAX / FIELD_OVERHEAD_BYTES;

/** Returns the size of `packHash(fields)`. */
export function packedHashBytes(fields: Fields): number {
  let bytes = 0;
  for (const [field, value] of fields) bytes += FIELD_OVERHEAD_BYTES + field.length + value.length;
  return bytes;
}

/** Encodes distinct fields whose `packedHashBytes` is within the limit. */
export function packHash(fields: Fields): string {
  let packed = '';
  for (const [field, value] of fields) packed += withLength(field) + withLength(value);
  return packed;
}

/** Decodes the result of `packHash`. Any other string gives arbitrary fields, and no error. */
export function unpackHash(packed: string): Map<string, string> {
  const fields = new Map<string, string>();
  for (let at = 0; at < packed.length;) {
    const field = stringAt(packed, at);
    at += LENGTH_BYTES + field.length;
    const value = stringAt(packed, at);
    at += LENGTH_BYTES + value.length;
    fields.set(field, value);
  }
  return fields;
}

/** Returns the number of fields in the result of `packHash`. */
export function countFields(packed: string): number {
  let strings = 0;
  for (let at = 0; at < packed.length; at += LENGTH_BYTES + lengthAt(packed, at)) strings++;
  return strings / 2;
}

function withLength(bytes: string): string {
  return String.fromCharCode(bytes.length & 0xff, bytes.length >> 8) + bytes;
}

function lengthAt(packed: string, at: number): number {
  return packed.charCodeAt(at) | (packed.charCodeAt(at + 1) << 8);
}

function stringAt(packed: string, at: number): string {
  const length = lengthAt(packed, at);
  return packed.slice(at + LENGTH_BYTES, at + LENGTH_BYTES + length);
}
