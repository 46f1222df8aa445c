import { crc32c } from '../../../../common/files/crc32c.ts';
import { LogIndex, Term, type LogId } from '../../../../common/model/ids.ts';
import type { RecoveredLog } from '../../core/recovered.ts';

/** A record holds a 64-bit index, a 64-bit term and their CRC32C, all big-endian. */
const RECORD_BYTES = 20;
const TERM_AT = 8;
const CHECKSUM_AT = 16;

/** Encodes the ID of the last entry that a member knows to be committed. */
export function encodeCommitRecord({ index, term }: LogId): Buffer {
  const record = Buffer.alloc(RECORD_BYTES);
  record.writeBigUInt64BE(BigInt(index));
  record.writeBigUInt64BE(BigInt(term), TERM_AT);
  record.writeUInt32BE(crc32c(record.subarray(0, CHECKSUM_AT)), CHECKSUM_AT);
  return record;
}

/** Returns the entry ID at the start of `bytes`, or undefined if it is missing or corrupt. */
export function decodeCommitRecord(bytes: Uint8Array): LogId | undefined {
  if (bytes.length < RECORD_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(CHECKSUM_AT) !== crc32c(bytes.subarray(0, CHECKSUM_AT))) return undefined;
  return {
    index: LogIndex(Number(view.getBigUint64(0))),
    term: Term(Number(view.getBigUint64(TERM_AT))),
  };
}

/**
 * Adds the recorded commit index to a log that holds the recorded entry. The record is not synced
 * with the log, so it may name an entry that a power failure or a snapshot has removed.
 */
export function withCommitted(log: RecoveredLog, committed: LogId | undefined): RecoveredLog {
  if (committed === undefined || committed.index > log.lastIndex) return log;
  const run = log.termRuns.findLast(({ first }) => first <= committed.index);
  return run?.term === committed.term ? { ...log, committedIndex: committed.index } : log;
}
