import { crc32c } from '../../../common/files/crc32c.ts';
import { RECORD_HEADER_BYTES, RecordCursor } from '../../../server/raft/encoding/record.ts';
import { decodeDurableMark } from '../../../server/raft/storage/log/durable-mark.ts';
import type { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import type { SimulationRandom } from '../random.ts';

const PAYLOAD_LENGTH_AT = 12;
const PAYLOAD_CHECKSUM_AT = 16;
const HEADER_CHECKSUM_AT = 20;

const OPEN_SEGMENT = /^(.*)\/log_inprogress_(\d+)$/;
const CLOSED_SEGMENT = /\/log_\d+_\d+$/;

/**
 * Flips a random bit in a file, at a position where corruption must be detected. Returns the
 * location.
 */
export function flipSomeBit(disk: SimulatedDisk, random: SimulationRandom): string | undefined {
  const path = random.pick(disk.paths());
  if (path === undefined) return undefined;
  const written = verifiedBytes(disk, path);
  if (written === 0) return undefined;
  const bit = random.integer(0, written * 8 - 1);
  disk.flipBit(path, bit);
  return `${path}, bit ${bit}`;
}

/** Returns the length of the prefix in which corruption must be detected, in bytes. */
export function verifiedBytes(disk: SimulatedDisk, path: string): number {
  const bytes = disk.contents(path);
  const [, folder = '', first = ''] = OPEN_SEGMENT.exec(path) ?? [];
  if (folder === '') return bytes.findLastIndex((byte) => byte !== 0) + 1;
  const mark = decodeDurableMark(disk.durableCopy().contents(`${folder}/durable`));
  const cursor = new RecordCursor(bytes);
  for (let index = Number(first); index <= mark; index++) {
    if (cursor.advance() !== 'record') return 0;
  }
  return cursor.end;
}

/**
 * Flips a bit in the payload of a log record and recomputes its checksums. This simulates a server
 * that does not verify checksums.
 */
export function forgeSomeRecord(disk: SimulatedDisk, random: SimulationRandom): string | undefined {
  const path = random.pick(disk.paths().filter((one) => CLOSED_SEGMENT.test(one)));
  if (path === undefined) return undefined;
  const bytes = disk.contents(path);
  const start = random.pick(recordsWithPayload(bytes));
  if (start === undefined) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const payloadBytes = view.getUint32(start + PAYLOAD_LENGTH_AT);
  const payloadAt = start + RECORD_HEADER_BYTES;
  const before = bytes.slice();
  const at = payloadAt + random.integer(0, payloadBytes - 1);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << random.integer(0, 7));
  const payload = bytes.subarray(payloadAt, payloadAt + payloadBytes);
  view.setUint32(start + PAYLOAD_CHECKSUM_AT, crc32c(payload));
  const header = bytes.subarray(start, start + HEADER_CHECKSUM_AT);
  view.setUint32(start + HEADER_CHECKSUM_AT, crc32c(header));
  flipDifferences(disk, path, { before, after: bytes });
  return `${path}, record at ${start}`;
}

function recordsWithPayload(bytes: Uint8Array): readonly number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const starts: number[] = [];
  for (let at = 0; at + RECORD_HEADER_BYTES <= bytes.length;) {
    // A zeroed header marks the end of the records.
    if (view.getUint32(at + HEADER_CHECKSUM_AT) === 0) break;
    const length = view.getUint32(at + PAYLOAD_LENGTH_AT);
    if (length > 0) starts.push(at);
    at += RECORD_HEADER_BYTES + length;
  }
  return starts;
}

function flipDifferences(
  disk: SimulatedDisk,
  path: string,
  { before, after }: { readonly before: Uint8Array; readonly after: Uint8Array },
): void {
  for (const [at, byte] of after.entries()) {
    const changed = byte ^ (before[at] ?? 0);
    for (let bit = 0; bit < 8; bit++) {
      if ((changed >>> bit) & 1) disk.flipBit(path, at * 8 + bit);
    }
  }
}
