import { expect, it } from '@jest/globals';
import { LogPBMeta } from '../../proto/gen/braft/storage.ts';
import type { LogEntry } from '../../server/raft/core/entry.ts';
import { crc32c } from '../../common/files/crc32c.ts';
import { saveMetaFile } from '../../server/raft/storage/meta/meta-file.ts';
import { SegmentedLog } from '../../server/raft/storage/log/segmented-log.ts';
import { entryAt } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const OPEN = '/log/log_inprogress_00000000000000000001';

const open = (disk: SimulatedDisk, segmentBytesMax: number): Promise<SegmentedLog> =>
  SegmentedLog.open(disk, '/log', { segmentBytesMax, sync: true });

/** Returns the disk of a cleanly closed log. A small `segmentBytesMax` gives several segments. */
async function diskWith(
  entries: readonly LogEntry[],
  segmentBytesMax = 10_000,
): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const log = await open(disk, segmentBytesMax);
  for (const entry of entries) await log.write({ entries: [entry] });
  await log.close();
  return disk;
}

const ENTRIES = Array.from({ length: 9 }, (_, at) => entryAt(at + 1, 2));
const RECORD_BYTES = 24 + '1@2'.length;

/** Returns a log with three entries per segment, minus the segments at `positions`. */
async function without(...positions: readonly number[]): Promise<SimulatedDisk> {
  const disk = await diskWith(ENTRIES, 3 * RECORD_BYTES);
  const segments = disk.paths().filter((path) => /log_(inprogress_)?\d/.test(path));
  expect(segments).toHaveLength(3);
  for (const position of positions) await disk.remove(segments.at(position) ?? '');
  return disk;
}

async function withZeros(): Promise<SimulatedDisk> {
  const disk = await diskWith(ENTRIES);
  const bytes = disk.contents(OPEN);
  disk.plant(OPEN, bytes.fill(0, 4 * RECORD_BYTES));
  return disk;
}

/** Returns a log whose last entry has a valid checksum but an unknown kind. */
async function withUnknownEntryKind(): Promise<SimulatedDisk> {
  const disk = await diskWith(ENTRIES);
  const bytes = disk.contents(OPEN);
  const record = bytes.subarray(9 * RECORD_BYTES);
  record.set([0, 0, 0, 0, 0, 0, 0, 2, 9, 1]);
  new DataView(record.buffer, record.byteOffset).setUint32(20, crc32c(record.subarray(0, 20)));
  disk.plant(OPEN, bytes);
  return disk;
}

async function withDuplicateSegment(): Promise<SimulatedDisk> {
  const disk = await without();
  disk.plant(OPEN, disk.contents('/log/log_00000000000000000001_00000000000000000003'));
  return disk;
}

async function withoutFirstIndex(): Promise<SimulatedDisk> {
  const disk = await diskWith(ENTRIES);
  const message = LogPBMeta.encode({ firstLogIndex: undefined }).finish();
  await saveMetaFile(disk, '/log/log_meta', message);
  return disk;
}

it.each<[string, () => Promise<SimulatedDisk>, RegExp]>([
  ['its first segment is missing', () => without(0), /starts at 4, expected 1: a segment is miss/],
  ['its last segments are missing', () => without(1, 2), /ends at entry 3, but 9 was durable/],
  ['it holds entries twice', withDuplicateSegment, /starts at 1, expected 4: .* there are two/],
  ['durable entries have become zeros', withZeros, /entry 5 was durable but is missing/],
  ['it has an entry of an unknown kind', withUnknownEntryKind, /the entry kind 9 is unknown/],
  [
    'its terms decrease',
    () => diskWith([entryAt(1, 3), entryAt(2, 2)]),
    /the term of entry 2 is lower than that of the previous entry/,
  ],
  [
    'its first index is missing',
    withoutFirstIndex,
    /log_meta is corrupt: its first index is invalid/,
  ],
])('rejects a log and leaves it unchanged when %s', async (_, diskOf, problem) => {
  const disk = await diskOf();
  const before = disk.paths().map((path) => [path, disk.contents(path)]);
  await expect(open(disk, 10_000)).rejects.toThrow(problem);
  expect(disk.paths().map((path) => [path, disk.contents(path)])).toEqual(before);
});
