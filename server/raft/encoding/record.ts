import { unreachable } from '../core/assert.ts';
import type { LogEntry } from '../core/entry.ts';
import { LogIndex, Term, type LogId } from '../../../common/model/ids.ts';
import type { ConfigurationRecord } from '../core/membership.ts';
import { RaftError } from '../../../common/model/error.ts';
import { decodeConfiguration, encodeConfiguration } from './configuration-payload.ts';
import { crc32c } from '../../../common/files/crc32c.ts';
import { murmurHash3 } from './murmur-hash3.ts';

/**
 * braft's record of one log entry: 24 bytes of header, then the payload; all numbers big-endian.
 * The index is not in it: it is the first index of the segment or message plus the ordinal.
 *
 *      0  term                 8 bytes
 *      8  kind                 1 byte: NO_OP 1, DATA 2, CONFIGURATION 3
 *      9  checksum type        1 byte: MurmurHash3 0, CRC32C 1; then 2 zero bytes
 *     12  payload length       4 bytes
 *     16  payload checksum     4 bytes
 *     20  header checksum      4 bytes, over bytes 0 to 19
 */
export const RECORD_HEADER_BYTES = 24;

const CHECKED_HEADER_BYTES = 20;
const HIGH_WORD = 0x1_0000_0000;
const CHECKSUM_CRC32C = 1;
const KINDS = ['noOp', 'data', 'configuration'] as const;
const NO_PAYLOAD = new Uint8Array(0);

/** Returns the encoded record of an entry, cached in `entry.record`. Do not modify the result. */
export function recordOf(entry: LogEntry): Uint8Array {
  if (entry.record !== undefined) return entry.record;
  entry.record = encodeRecord(entry);
  // Otherwise a leader would keep the data of its recent entries twice.
  if (entry.kind === 'data') entry.data = entry.record.subarray(RECORD_HEADER_BYTES);
  return entry.record;
}

/** Returns the records of consecutive entries as one block. Do not modify the result. */
export function recordsOf(entries: readonly LogEntry[]): Uint8Array {
  const [first] = entries;
  // Avoid a copy in the common case of a single record.
  if (entries.length === 1 && first !== undefined) return recordOf(first);
  return Buffer.concat(entries.map(recordOf));
}

/** Returns the size in bytes of an entry's record. */
export function recordBytes(entry: LogEntry): number {
  if (entry.record !== undefined) return entry.record.length;
  if (entry.kind === 'data') return RECORD_HEADER_BYTES + entry.data.length;
  return recordOf(entry).length;
}

/**
 * Decodes consecutive records, starting with entry `firstIndex`, up to the end of `bytes` or an
 * all-zero header. The entries hold views of `bytes`, which must not be modified afterwards.
 *
 * @param dataOnly - omits `record` from DATA entries.
 * @throws RaftError EIO if a record is truncated, corrupt or of an unknown kind.
 */
export function decodeRecords(
  bytes: Uint8Array,
  firstIndex: LogIndex,
  dataOnly = false,
): LogEntry[] {
  const cursor = new RecordCursor(bytes);
  const entries: LogEntry[] = [];
  for (;;) {
    const step = cursor.advance();
    if (step === 'end') return entries;
    const index = LogIndex(firstIndex + entries.length);
    if (step !== 'record') throw corrupt(index, cursor.problem);
    if (!cursor.payloadIsIntact()) throw corrupt(index, 'the payload checksum does not match');
    entries.push(cursor.entry(index, dataOnly));
  }
}

/**
 * Iterates over records without allocating an object for each. The fields describe the record that
 * the last `advance` reached.
 */
export class RecordCursor {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #buffer: ArrayBufferLike;
  readonly #byteOffset: number;
  /**
   * Offset of the record. After 'end', 'short' or 'corrupt', the offset at which reading stopped.
   */
  start = 0;
  /** Offset of the end of the record, where the next one starts. */
  end = 0;
  term = 0;
  kind: LogEntry['kind'] = 'noOp';
  /** Describes the error after 'short' or 'corrupt'. */
  problem = '';
  /** Set after 'corrupt' if the header is intact but uses a format from a newer version. */
  isForeign = false;
  #payloadChecksum = 0;
  #checksumType = CHECKSUM_CRC32C;

  constructor(bytes: Uint8Array, start = 0) {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#byteOffset = bytes.byteOffset;
    this.#view = new DataView(this.#buffer, this.#byteOffset, bytes.length);
    this.end = start;
  }

  /**
   * Moves to the next record and validates its header. Besides `record`, the results are:
   * - `end`: there are no more bytes, or the header is all zero.
   * - `short`: the bytes end inside a header or payload.
   * - `corrupt`: the header's checksum does not match or a field is invalid.
   */
  advance(): 'record' | 'end' | 'short' | 'corrupt' {
    const bytes = this.#bytes;
    this.start = this.end;
    if (this.start === bytes.length) return 'end';
    if (this.start + RECORD_HEADER_BYTES > bytes.length) return this.#endOrShort();
    const fault = this.#readHeader();
    if (fault !== undefined) return fault;
    if (this.end > bytes.length) {
      this.end = this.start;
      this.problem = 'the payload is truncated';
      return 'short';
    }
    return 'record';
  }

  /** Whether the payload matches the checksum in the header. */
  payloadIsIntact(): boolean {
    const { start, end } = this;
    if (end - start === RECORD_HEADER_BYTES) return this.#payloadChecksum === 0;
    return this.#checksum(start + RECORD_HEADER_BYTES, end) === this.#payloadChecksum;
  }

  /**
   * Returns the current record as an entry that holds views of the bytes.
   *
   * @throws RaftError EIO if the payload of a CONFIGURATION record is invalid.
   */
  entry(index: LogIndex, dataOnly = false): LogEntry {
    const { kind, start, end } = this;
    const id: LogId = { term: Term(this.term), index };
    if (dataOnly && kind === 'data') return { kind, id, data: this.#payload() };
    const record = this.#between(start, end);
    switch (kind) {
      case 'noOp':
        return { kind, id, record };
      case 'data':
        return { kind, id, data: this.#payload(), record };
      case 'configuration':
        return { kind, id, configuration: this.configuration(), record };
      default:
        return unreachable(kind);
    }
  }

  /** Decodes the current CONFIGURATION record. @throws RaftError EIO if it is invalid. */
  configuration(): ConfigurationRecord {
    return decodeConfiguration(this.#payload());
  }

  #payload(): Uint8Array {
    return this.#between(this.start + RECORD_HEADER_BYTES, this.end);
  }

  /** Equivalent to `subarray`, but faster. */
  #between(start: number, end: number): Uint8Array {
    return new Uint8Array(this.#buffer, this.#byteOffset + start, end - start);
  }

  #endOrShort(): 'end' | 'short' {
    this.problem = 'the header is truncated';
    for (let at = this.start; at < this.#bytes.length; at++) {
      if (this.#bytes[at] !== 0) return 'short';
    }
    return 'end';
  }

  #readHeader(): 'end' | 'corrupt' | undefined {
    const { start } = this;
    const headerChecksum = this.#view.getUint32(start + 20);
    // A valid header is never all zero, because the kind is at least 1.
    if (headerChecksum === 0 && this.#headerIsZero()) return 'end';
    const meta = this.#view.getUint32(start + 8);
    this.#checksumType = (meta >>> 16) & 0xff;
    if (this.#checksumType > CHECKSUM_CRC32C) {
      return this.#corrupt(`the checksum type ${this.#checksumType} is unknown`);
    }
    if (this.#checksum(start, start + CHECKED_HEADER_BYTES) !== headerChecksum) {
      return this.#corrupt('the header checksum does not match');
    }
    const kind = KINDS[(meta >>> 24) - 1];
    if (kind === undefined) return this.#foreign(`the entry kind ${meta >>> 24} is unknown`);
    if ((meta & 0xffff) !== 0) return this.#foreign('the reserved header bits are in use');
    const payloadBytes = this.#view.getUint32(start + 12);
    if (kind === 'noOp' && payloadBytes > 0) return this.#corrupt('a no-op carries a payload');
    this.kind = kind;
    this.term = this.#view.getUint32(start) * HIGH_WORD + this.#view.getUint32(start + 4);
    if (!Number.isSafeInteger(this.term)) return this.#corrupt('the term is out of range');
    this.#payloadChecksum = this.#view.getUint32(start + 16);
    this.end = start + RECORD_HEADER_BYTES + payloadBytes;
    return undefined;
  }

  #headerIsZero(): boolean {
    for (let at = this.start; at < this.start + RECORD_HEADER_BYTES; at++) {
      if (this.#bytes[at] !== 0) return false;
    }
    return true;
  }

  #checksum(from: number, to: number): number {
    const bytes = this.#between(from, to);
    return this.#checksumType === CHECKSUM_CRC32C ? crc32c(bytes) : murmurHash3(bytes);
  }

  #foreign(problem: string): 'corrupt' {
    this.isForeign = true;
    return this.#corrupt(problem);
  }

  #corrupt(problem: string): 'corrupt' {
    this.end = this.start;
    this.problem = problem;
    return 'corrupt';
  }
}

function encodeRecord(entry: LogEntry): Uint8Array {
  const payload = payloadOf(entry);
  const record = new Uint8Array(RECORD_HEADER_BYTES + payload.length);
  record.set(payload, RECORD_HEADER_BYTES);
  const view = new DataView(record.buffer);
  const { term } = entry.id;
  view.setUint32(0, Math.floor(term / HIGH_WORD));
  view.setUint32(4, term % HIGH_WORD);
  record[8] = KINDS.indexOf(entry.kind) + 1;
  record[9] = CHECKSUM_CRC32C;
  view.setUint32(12, payload.length);
  view.setUint32(16, crc32c(payload));
  view.setUint32(20, crc32c(record.subarray(0, CHECKED_HEADER_BYTES)));
  return record;
}

function payloadOf(entry: LogEntry): Uint8Array {
  switch (entry.kind) {
    case 'noOp':
      return NO_PAYLOAD;
    case 'data':
      return entry.data;
    case 'configuration':
      return encodeConfiguration(entry.configuration);
    default:
      return unreachable(entry);
  }
}

function corrupt(index: LogIndex, problem: string): RaftError {
  return new RaftError('EIO', `cannot read the record of entry ${index}: ${problem}`);
}
