import { FIELD_BYTES } from '../../../proto/counters/rows.ts';
import { crc32c } from '../../raft/index.ts';
import type { SessionLimits } from '../limits.ts';
import { FieldReader, FieldWriter, LIMITS_BYTES, SETTINGS_BYTES } from '../state/fields.ts';
import { SEED_BYTES, type Seed } from '../state/hashing.ts';
import { NO_TTLS } from '../state/results.ts';
import type { ResultBlock, Session } from '../state/sessions.ts';
import type { Settings } from '../state/settings.ts';

// A snapshot file is a sequence of blocks. A block is: type (1 byte), payload length (4), CRC32C of
// type, length and payload (4), payload. All numbers are little-endian. The order of the blocks is:
//
//   format version 1: header, one per session, counters, end
//   format version 2: header, one per session, one per forwarder, keys, requests, end
//
// Key and request blocks hold records (state/record.ts). Counters and records are in hash order.

export const HEADER_BLOCK = 1;
export const SESSION_BLOCK = 2;
export const COUNTERS_BLOCK = 3;
export const END_BLOCK = 4;
export const FORWARDER_BLOCK = 5;
export const KEYS_BLOCK = 6;
export const REQUESTS_BLOCK = 7;

export const BLOCK_HEADER_BYTES = 9;
/** ID and value, 8 bytes each. */
export const COUNTER_BYTES = 16;
/** A block ends with the record that reaches this size, so equal states produce identical files. */
export const RECORDS_BLOCK_BYTES = 65_536;
/** The writer never produces a larger payload, so a larger length indicates corruption. */
const PAYLOAD_BYTES_MAX = 1 << 28;

/** "ATOMICR". The format version follows it. */
const MAGIC = Uint8Array.of(0x41, 0x54, 0x4f, 0x4d, 0x49, 0x43, 0x52);
const HEADER_BYTES = 40;
const VERSION_2_BYTES = SEED_BYTES + SETTINGS_BYTES + LIMITS_BYTES + 2 * FIELD_BYTES;
const SESSION_HEADER_BYTES = 28;
const RESULTS_HEADER_BYTES = 12;

/** The snapshot file is corrupt, truncated or of an unsupported version. */
export class SnapshotFormatError extends Error {
  override readonly name = 'SnapshotFormatError';
}

export type SnapshotHeader = {
  readonly counters: number;
  readonly sessions: number;
  readonly limits: SessionLimits;
  /** Hash of the whole state, verified after loading. */
  readonly hash: bigint;
  /** Undefined in format version 1. */
  readonly version2:
    | {
        readonly seed: Seed;
        readonly settings: Settings;
        readonly timeMs: number;
        readonly forwarderLimits: SessionLimits;
        /** Total size of the counters' records. */
        readonly counterBytes: number;
      }
    | undefined;
};

/** Encodes a block with its checksum. `payload` is copied. */
export function encodeBlock(type: number, payload: Uint8Array): Uint8Array {
  const block = new Uint8Array(BLOCK_HEADER_BYTES + payload.length);
  block.set(payload, BLOCK_HEADER_BYTES);
  const view = new DataView(block.buffer);
  view.setUint8(0, type);
  view.setUint32(1, block.length - BLOCK_HEADER_BYTES, true);
  view.setUint32(5, checksum(block), true);
  return block;
}

/**
 * Decodes the block at the start of `bytes`, or returns undefined if the block is incomplete.
 *
 * @throws SnapshotFormatError if the length or the checksum is wrong.
 */
export function decodeBlock(
  bytes: Uint8Array,
): { readonly type: number; readonly payload: Uint8Array; readonly length: number } | undefined {
  if (bytes.length < BLOCK_HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const payloadBytes = view.getUint32(1, true);
  if (payloadBytes > PAYLOAD_BYTES_MAX) throw new SnapshotFormatError('a block is too long');
  const length = BLOCK_HEADER_BYTES + payloadBytes;
  if (bytes.length < length) return undefined;
  const block = bytes.subarray(0, length);
  if (checksum(block) !== view.getUint32(5, true)) {
    throw new SnapshotFormatError('the checksum of a block is wrong');
  }
  return { type: view.getUint8(0), payload: block.subarray(BLOCK_HEADER_BYTES), length };
}

export function encodeHeader(header: SnapshotHeader): Uint8Array {
  const { counters, sessions, limits, hash, version2 } = header;
  const writer = new FieldWriter(HEADER_BYTES + (version2 === undefined ? 0 : VERSION_2_BYTES));
  writer.bytes(MAGIC).byte(version2 === undefined ? 1 : 2);
  writer.number(counters).number(sessions).limits(limits).uint64(hash);
  if (version2 !== undefined) {
    const { seed, settings, timeMs, forwarderLimits, counterBytes } = version2;
    writer.word(seed.low).word(seed.high).settings(settings).number(timeMs).limits(forwarderLimits);
    writer.number(counterBytes);
  }
  return encodeBlock(HEADER_BLOCK, writer.data);
}

/** @throws SnapshotFormatError if the payload is not a header of a supported version. */
export function decodeHeader(payload: Uint8Array): SnapshotHeader {
  const version = payload[MAGIC.length];
  if (MAGIC.some((byte, at) => payload[at] !== byte) || (version !== 1 && version !== 2)) {
    throw new SnapshotFormatError('not a snapshot of counters, or of an unsupported version');
  }
  const reader = new FieldReader(payload.subarray(MAGIC.length + 1), SnapshotFormatError);
  const header = {
    counters: reader.number(),
    sessions: reader.number(),
    limits: reader.limits(),
    hash: reader.uint64(),
    version2: version === 1 ? undefined : readVersion2(reader),
  };
  reader.end();
  return header;
}

/** Returns the payload of a session block or a forwarder block. */
export function encodeSession(session: Session, formatVersion: 1 | 2): Uint8Array {
  const { id, lowestPending, lastIndex, blocks } = session;
  // In format version 2, one more byte tells whether a block of results has TTLs.
  const headerBytes = RESULTS_HEADER_BYTES + (formatVersion === 1 ? 0 : 1);
  let bytes = SESSION_HEADER_BYTES;
  for (const { statuses, values, ttls } of blocks) {
    bytes += headerBytes + statuses.length + values.length + ttls.length;
  }
  const writer = new FieldWriter(bytes);
  writer.number(id).number(lowestPending).number(lastIndex).word(blocks.length);
  for (const { firstSequence, statuses, values, ttls } of blocks) {
    writer.number(firstSequence).word(statuses.length).bytes(statuses).bytes(values);
    if (formatVersion === 2) writer.byte(ttls.length === 0 ? 0 : 1).bytes(ttls);
  }
  return writer.data;
}

/** @throws SnapshotFormatError if the lengths in the payload are inconsistent. */
export function decodeSession(payload: Uint8Array, formatVersion: 1 | 2): Session {
  const reader = new FieldReader(payload, SnapshotFormatError);
  const id = reader.number();
  const lowestPending = reader.number();
  const lastIndex = reader.number();
  const blocks: ResultBlock[] = [];
  for (let left = reader.word(); left > 0; left--) {
    const firstSequence = reader.number();
    const count = reader.word();
    const statuses = reader.bytes(count).slice();
    const values = reader.bytes(count * FIELD_BYTES).slice();
    const hasTtls = formatVersion === 2 && reader.byte() !== 0;
    const ttls = hasTtls ? reader.bytes(count * FIELD_BYTES).slice() : NO_TTLS;
    blocks.push({ firstSequence, statuses, values, ttls });
  }
  reader.end();
  return { id, lowestPending, lastIndex, blocks };
}

function readVersion2(reader: FieldReader): SnapshotHeader['version2'] {
  return {
    seed: reader.seed(),
    settings: reader.settings(),
    timeMs: reader.number(),
    forwarderLimits: reader.limits(),
    counterBytes: reader.number(),
  };
}

function checksum(block: Uint8Array): number {
  return crc32c(block.subarray(BLOCK_HEADER_BYTES), crc32c(block.subarray(0, 5)));
}
