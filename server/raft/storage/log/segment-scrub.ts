import { LogIndex } from '../../../../common/model/ids.ts';
import { RecordCursor } from '../../encoding/record.ts';
import type { FileHandle, FileSystem } from '../fs/file-system.ts';
import { isZeroFrom } from '../fs/zeros.ts';
import { isIntact } from '../storage-error.ts';
import type { LogCorruption, Pace } from '../storage-scrub.ts';
import type { Segment } from './segment.ts';

const CHUNK_BYTES = 262_144;

/** The log that is verified. It keeps changing meanwhile. */
export type ScrubbedLog = {
  readonly fileSystem: FileSystem;
  /** The current file of a segment, or undefined if the segment has been removed. */
  readonly fileOf: (
    segment: Segment,
  ) => { readonly path: string; readonly isClosed: boolean } | undefined;
  /** Runs `task` while the log does not change. */
  readonly exclusively: <Result>(task: () => Promise<Result>) => Promise<Result>;
};

/** Verifies the records that `segment` holds at the time of the call. */
export async function verifySegment(
  log: ScrubbedLog,
  segment: Segment,
  pace: Pace,
): Promise<LogCorruption | undefined> {
  const end = segment.lastIndex();
  let from = segment.first;
  while (from <= Math.min(end, segment.lastIndex())) {
    const index = from;
    const { last, length } = segment.extent(index, CHUNK_BYTES);
    await pace(length);
    const verify = (): Promise<string | undefined> => verifyChunk(log, segment, index);
    // A rename or a truncation during the read looks like corruption, so confirm it without them.
    const description = (await verify()) === undefined ? undefined : await log.exclusively(verify);
    if (description !== undefined) return { description, index };
    from = LogIndex(last + 1);
  }
  return undefined;
}

async function verifyChunk(
  { fileSystem, fileOf }: ScrubbedLog,
  segment: Segment,
  from: LogIndex,
): Promise<string | undefined> {
  const { path, isClosed } = fileOf(segment) ?? {};
  if (path === undefined || from > segment.lastIndex()) return undefined;
  const { start, length, last } = segment.extent(from, CHUNK_BYTES);
  const endsFile = isClosed === true && last === segment.lastIndex();
  const intact = await isIntact(path, async () => {
    await using file = await fileSystem.open(path, 'read');
    const bytes = new Uint8Array(length);
    if ((await file.read(bytes, start)) < length) return false;
    if (countIntactRecords(bytes) !== last - from + 1) return false;
    return !endsFile || (await endsWithZeros(file, start + length));
  });
  return intact ? undefined : `${path} is missing, or corrupt within entries ${from} to ${last}`;
}

function countIntactRecords(bytes: Uint8Array): number {
  const cursor = new RecordCursor(bytes);
  let count = 0;
  while (cursor.advance() === 'record' && cursor.payloadIsIntact()) count++;
  return count;
}

/** A server does not start from a closed segment that has data after its last record. */
async function endsWithZeros(file: FileHandle, start: number): Promise<boolean> {
  const size = await file.size();
  for (let at = start; at < size; at += CHUNK_BYTES) {
    const bytes = new Uint8Array(Math.min(CHUNK_BYTES, size - at));
    await file.read(bytes, at);
    if (!isZeroFrom(bytes, 0)) return false;
  }
  return true;
}
