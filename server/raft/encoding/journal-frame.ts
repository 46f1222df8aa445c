import { JournalRecord } from '../../../proto/gen/raft/v1/journal.ts';
import { crc32c } from '../../../proto/model/crc32c.ts';

export type { JournaledWrite, JournalRecord } from '../../../proto/gen/raft/v1/journal.ts';

/**
 * Of the id of a journal, which is drawn at random. The file begins with it, and so does each record: what
 * a client writes can never be taken for one.
 */
export const JOURNAL_ID_BYTES = 16;

/** Behind the id: length and CRC32C of the content, both big-endian. */
const LENGTH_AT = JOURNAL_ID_BYTES;
const CHECKSUM_AT = LENGTH_AT + 4;
const HEADER_BYTES = CHECKSUM_AT + 4;

/** The bytes of a record of the journal `id`. */
export function encodeJournalRecord(id: Uint8Array, record: JournalRecord): Uint8Array {
  const content = JournalRecord.encode(record).finish();
  const frame = new Uint8Array(HEADER_BYTES + content.length);
  const view = new DataView(frame.buffer);
  frame.set(id);
  view.setUint32(LENGTH_AT, content.length);
  view.setUint32(CHECKSUM_AT, crc32c(content));
  frame.set(content, HEADER_BYTES);
  return frame;
}

/** Every whole record of a journal, by the bytes of its file, whatever stands between them. */
export function wholeJournalRecords(file: Uint8Array): JournalRecord[] {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.byteLength);
  const id = bytes.subarray(0, JOURNAL_ID_BYTES);
  const records: JournalRecord[] = [];
  let at = bytes.indexOf(id, JOURNAL_ID_BYTES);
  while (at >= 0 && at + HEADER_BYTES <= bytes.length) {
    const start = at + HEADER_BYTES;
    const end = start + bytes.readUInt32BE(at + LENGTH_AT);
    const content = bytes.subarray(start, end);
    const isWhole = end <= bytes.length && crc32c(content) === bytes.readUInt32BE(at + CHECKSUM_AT);
    if (isWhole) records.push(JournalRecord.decode(content));
    at = bytes.indexOf(id, isWhole ? end : start);
  }
  return records;
}
