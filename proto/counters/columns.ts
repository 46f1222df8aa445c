// Format version 1 encodes a batch as columns, which hold only gets, exchanges and compare-exchanges
// of numeric IDs. Older clients send them, and the log uses them until all members are upgraded.
import { RowReader } from './row-reader.ts';
import {
  COMPARE_EXCHANGE,
  EXCHANGE,
  EXPECTED,
  FIELD_BYTES,
  GET,
  KIND_FLAGS,
  ROW_HEADER_BYTES,
  VALUE,
  type Rows,
} from './rows.ts';
import { readWord, writeWord } from './words.ts';

/** One kind byte and one int64 of each column per operation. Reads have only `kinds` and `ids`. */
export type Columns = {
  readonly kinds: Uint8Array;
  readonly ids: Uint8Array;
  readonly expectedValues: Uint8Array;
  readonly newValues: Uint8Array;
};

/** Returns the reason why the columns are invalid, if they are. */
export function checkColumns(columns: Columns): string | undefined {
  const { kinds, ids, expectedValues, newValues } = columns;
  if (kinds.length === 0) return 'kinds: the batch is empty';
  const reads = kinds.every((kind) => kind === GET);
  if (!reads && !kinds.every((kind) => kind === EXCHANGE || kind === COMPARE_EXCHANGE)) {
    return 'kinds: expected only gets, or only exchanges (2) and compare-exchanges (3)';
  }
  const bytes = kinds.length * FIELD_BYTES;
  if (ids.length !== bytes) return `ids: ${ids.length} bytes instead of ${bytes}`;
  if (reads || (expectedValues.length === bytes && newValues.length === bytes)) return undefined;
  return `expected_values and new_values: expected ${bytes} bytes each`;
}

/** Converts columns that have passed `checkColumns`. */
export function rowsFromColumns({ kinds, ids, expectedValues, newValues }: Columns): Rows {
  let length = 0;
  // The kinds 1 to 3 happen to equal the number of int64 fields, including the ID.
  for (const kind of kinds) length += ROW_HEADER_BYTES + kind * FIELD_BYTES;
  const bytes = new Uint8Array(length);
  let at = 0;
  const append = (column: Uint8Array, index: number): void => {
    copyField(column, index * FIELD_BYTES, bytes, at);
    at += FIELD_BYTES;
  };
  for (const [index, kind] of kinds.entries()) {
    const flags = (kind === GET ? 0 : VALUE) | (kind === COMPARE_EXCHANGE ? EXPECTED : 0);
    bytes[at] = kind;
    bytes[at + 1] = flags;
    at += ROW_HEADER_BYTES;
    append(ids, index);
    if ((flags & VALUE) !== 0) append(newValues, index);
    if ((flags & EXPECTED) !== 0) append(expectedValues, index);
  }
  return { bytes, count: kinds.length };
}

/** Converts valid rows, or returns undefined if they need format version 2. */
export function columnsFromRows({ bytes, count }: Rows): Columns | undefined {
  const reads = bytes[0] === GET;
  const valueBytes = reads ? 0 : count * FIELD_BYTES;
  const kinds = new Uint8Array(count);
  const ids = new Uint8Array(count * FIELD_BYTES);
  const expectedValues = new Uint8Array(valueBytes);
  const newValues = new Uint8Array(valueBytes);
  const row = new RowReader(bytes);
  for (let index = 0; row.next(); index++) {
    const { kind, flags } = row;
    const isPlain = kind <= COMPARE_EXCHANGE && flags === KIND_FLAGS[kind].required;
    if (!isPlain || (kind === GET) !== reads) return undefined;
    const at = index * FIELD_BYTES;
    kinds[index] = kind;
    copyField(bytes, row.keyAt, ids, at);
    if ((flags & VALUE) !== 0) copyField(bytes, row.valueAt, newValues, at);
    if ((flags & EXPECTED) !== 0) copyField(bytes, row.expectedAt, expectedValues, at);
  }
  return { kinds, ids, expectedValues, newValues };
}

function copyField(source: Uint8Array, from: number, target: Uint8Array, to: number): void {
  writeWord(target, to, readWord(source, from));
  writeWord(target, to + 4, readWord(source, from + 4));
}
