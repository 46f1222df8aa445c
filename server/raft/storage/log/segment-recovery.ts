import { LogIndex, Term } from '../../../../common/model/ids.ts';
import type { IndexedConfiguration } from '../../core/membership.ts';
import type { TermRun } from '../../core/recovered.ts';
import { RecordCursor } from '../../encoding/record.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { FileHandle } from '../fs/file-system.ts';
import { isZeroFrom } from '../fs/zeros.ts';
import { Segment } from './segment.ts';
import { REPLACE_MEMBER } from '../storage-error.ts';

/** The state accumulated while scanning all segments. */
export type Scan = {
  readonly termRuns: TermRun[];
  readonly configurations: IndexedConfiguration[];
  /** The index of the last intact entry so far, or 0. */
  lastIndex: LogIndex;
  /** The read buffer, reused for every segment. */
  memory: Uint8Array;
};

/** An open handle to a segment that is to be scanned. */
export type SegmentFile = {
  readonly path: string;
  readonly first: LogIndex;
  /** The last index in the file name; undefined for the open segment. */
  readonly last: LogIndex | undefined;
  readonly file: FileHandle;
};

/** The records of one segment. `bytes` is valid only until the next segment is scanned. */
type ScannedSegment = {
  readonly bytes: Uint8Array;
  /** Where each record starts, in order. */
  readonly offsets: number[];
  readonly end: number;
};

/**
 * Validates every record of a segment. A closed segment must be complete. In the open segment,
 * invalid data after `durableIndex` is an unsynced tail and is overwritten with zeros so that it
 * cannot reappear. Any other invalid data is corruption.
 *
 * @throws RaftError EIO with the file, the offset and the remedy.
 */
export async function recoverSegment(
  source: SegmentFile,
  durableIndex: LogIndex,
  scan: Scan,
): Promise<Segment> {
  const { file, first, last } = source;
  const { bytes, offsets, end } = await scanSegment(source, durableIndex, scan);
  const firstUnsynced = Math.max(0, durableIndex - first + 1);
  if (last === undefined) await rewriteTail(file, bytes, { unsynced: offsets[firstUnsynced], end });
  return new Segment(first, file, { offsets, end, size: bytes.length });
}

/** Validates a segment like `recoverSegment`, without modifying the file. */
export async function scanSegment(
  source: SegmentFile,
  durableIndex: LogIndex,
  scan: Scan,
): Promise<ScannedSegment> {
  const { file, first } = source;
  const size = await file.size();
  if (scan.memory.length < size) scan.memory = new Uint8Array(size);
  const bytes = scan.memory.subarray(0, size);
  // After a short read, clear the previous segment's bytes from the reused buffer.
  bytes.fill(0, await file.read(bytes, 0));
  const cursor = new RecordCursor(bytes);
  const offsets: number[] = [];
  let outcome = cursor.advance();
  for (; outcome === 'record'; outcome = cursor.advance()) {
    if (!cursor.payloadIsIntact()) {
      cursor.problem = 'the payload checksum does not match';
      break;
    }
    const index = LogIndex(first + offsets.length);
    addToScan(source, cursor, index, scan);
    offsets.push(cursor.start);
    scan.lastIndex = index;
  }
  // If a payload is corrupt, the log ends at the start of its record.
  const end = outcome === 'record' ? cursor.start : cursor.end;
  const found = LogIndex(first + offsets.length - 1);
  checkEnd({ source, bytes, end, found }, cursor, durableIndex);
  return { bytes, offsets, end };
}

/** @throws RaftError EIO if the segment ends before an entry that it must contain. */
function checkEnd(
  scanned: {
    readonly source: SegmentFile;
    readonly bytes: Uint8Array;
    readonly end: number;
    readonly found: LogIndex;
  },
  cursor: RecordCursor,
  durableIndex: LogIndex,
): void {
  const { source, bytes, end, found } = scanned;
  const { last } = source;
  // An intact record in an unknown format was written by a newer version; it is not a torn tail.
  if (cursor.isForeign) throw corruptSegment(source, end, cursor.problem);
  // Trailing zeros are allowed: a failed sync may have lost the truncation of the unused space.
  if (last !== undefined && !(found === last && isZeroFrom(bytes, end))) {
    const expected = `it should end with entry ${last}`;
    throw corruptSegment(source, end, cursor.problem === '' ? expected : cursor.problem);
  }
  if (last === undefined && found < durableIndex) {
    const missing = `entry ${found + 1} was durable but is missing`;
    throw corruptSegment(source, end, cursor.problem === '' ? missing : cursor.problem);
  }
}

function addToScan(source: SegmentFile, cursor: RecordCursor, index: LogIndex, scan: Scan): void {
  const lastRun = scan.termRuns.at(-1);
  if (lastRun?.term !== cursor.term) {
    if (lastRun !== undefined && lastRun.term > cursor.term) {
      throw corruptSegment(
        source,
        cursor.start,
        `the term of entry ${index} is lower than that of the previous entry`,
      );
    }
    scan.termRuns.push({ first: index, term: Term(cursor.term) });
  }
  if (cursor.kind === 'configuration') {
    scan.configurations.push({ ...cursor.configuration(), index });
  }
}

/**
 * Rewrites and syncs the records after the durable mark and the zeros that follow them. They may
 * exist only in the page cache, and a failed sync marks such pages clean, so a sync alone is not
 * enough. The zeros matter too, because they may overwrite truncated entries.
 */
async function rewriteTail(
  file: FileHandle,
  bytes: Uint8Array,
  tail: { readonly unsynced: number | undefined; readonly end: number },
): Promise<void> {
  const { end } = tail;
  const unsynced = tail.unsynced ?? end;
  if (unsynced < end) file.writeNow(bytes.subarray(unsynced, end), unsynced);
  if (end < bytes.length) file.writeNow(new Uint8Array(bytes.length - end), end);
  await file.sync();
}

function corruptSegment({ path }: SegmentFile, offset: number, problem: string): RaftError {
  const what = `${path} is corrupt at offset ${offset}: ${problem}`;
  return new RaftError('EIO', `${what}; nothing was changed; ${REPLACE_MEMBER}`);
}
