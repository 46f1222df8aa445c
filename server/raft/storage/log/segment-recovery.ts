import { LogIndex, Term } from '../../../../proto/model/ids.ts';
import type { IndexedConfiguration } from '../../core/membership.ts';
import type { TermRun } from '../../core/recovered.ts';
import { RecordCursor } from '../../encoding/record.ts';
import { RaftError } from '../../../../proto/model/error.ts';
import type { FileHandle } from '../fs/file-system.ts';
import { Segment } from './segment.ts';
import { REPLACE_MEMBER } from '../storage-error.ts';

const ZEROS = Buffer.alloc(65_536);

/** What the scan of all segments gathers. */
export type Scan = {
  readonly termRuns: TermRun[];
  readonly configurations: IndexedConfiguration[];
  /** The last entry that was found intact; 0: none yet. */
  lastIndex: LogIndex;
  /** What one segment after the other is read into. */
  memory: Uint8Array;
};

/** One file to be scanned. */
export type SegmentFile = {
  readonly path: string;
  readonly first: LogIndex;
  /** From the name of a closed segment. */
  readonly last: LogIndex | undefined;
  readonly file: FileHandle;
};

/** The records of a segment, and the bytes that they were read from, until the next one is scanned. */
type ScannedSegment = {
  readonly bytes: Uint8Array;
  /** Where each record starts, in order. */
  readonly offsets: number[];
  readonly end: number;
};

/**
 * Reads a segment from its start and checks every record. A closed segment must be whole. In the
 * open one, what follows `durableIndex` may be an unsynced tail of any shape: it is cut and made
 * zero, so that nothing of it can come back. Anything else is corruption.
 *
 * @throws RaftError EIO naming file, offset and remedy.
 */
export async function recoverSegment(
  source: SegmentFile,
  durableIndex: LogIndex,
  scan: Scan,
): Promise<Segment> {
  const { file, first, last } = source;
  const { bytes, offsets, end } = await scanSegment(source, durableIndex, scan);
  const firstUnproven = Math.max(0, durableIndex - first + 1);
  if (last === undefined) await settleTail(file, bytes, { unproven: offsets[firstUnproven], end });
  return new Segment(first, file, { offsets, end });
}

/** As `recoverSegment`, and leaves the file as it is. */
export async function scanSegment(
  source: SegmentFile,
  durableIndex: LogIndex,
  scan: Scan,
): Promise<ScannedSegment> {
  const { file, first } = source;
  const size = await file.size();
  if (scan.memory.length < size) scan.memory = new Uint8Array(size);
  const bytes = scan.memory.subarray(0, size);
  // Nothing of the segment before may pass for a part of this one.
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
    noteRecord(source, cursor, index, scan);
    offsets.push(cursor.start);
    scan.lastIndex = index;
  }
  // A record with a damaged payload ends the log where it starts.
  const end = outcome === 'record' ? cursor.start : cursor.end;
  const found = LogIndex(first + offsets.length - 1);
  checkEnd({ source, bytes, end, found }, cursor, durableIndex);
  return { bytes, offsets, end };
}

/** Decides whether the records may end here. @throws RaftError EIO when something is missing. */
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
  // Written whole, by a program that knows more: never a torn tail.
  if (cursor.isForeign) throw damaged(source, end, cursor.problem);
  // The cut of the unused rest may be lost where a sync failed; zeros hide nothing.
  if (last !== undefined && !(found === last && isZeroFrom(bytes, end))) {
    const expected = `it should end with entry ${String(last)}`;
    throw damaged(source, end, cursor.problem === '' ? expected : cursor.problem);
  }
  if (last === undefined && found < durableIndex) {
    const missing = `entry ${String(found + 1)} was durable and is gone`;
    throw damaged(source, end, cursor.problem === '' ? missing : cursor.problem);
  }
}

function noteRecord(source: SegmentFile, cursor: RecordCursor, index: LogIndex, scan: Scan): void {
  const lastRun = scan.termRuns.at(-1);
  if (lastRun?.term !== cursor.term) {
    if (lastRun !== undefined && lastRun.term > cursor.term) {
      throw damaged(
        source,
        cursor.start,
        `the term of entry ${String(index)} is below the one before`,
      );
    }
    scan.termRuns.push({ first: index, term: Term(cursor.term) });
  }
  if (cursor.kind === 'configuration') {
    scan.configurations.push({ ...cursor.configuration(), index });
  }
}

/**
 * Makes durable what was read but never proved to be, and zeros behind it. Both may stand in the page cache
 * alone, and after a failed sync as clean pages: only writing them again helps. Zeros matter as much, for
 * they may cover what was cut.
 */
async function settleTail(
  file: FileHandle,
  bytes: Uint8Array,
  tail: { readonly unproven: number | undefined; readonly end: number },
): Promise<void> {
  const { end } = tail;
  const unproven = tail.unproven ?? end;
  if (unproven < end) file.writeNow(bytes.subarray(unproven, end), unproven);
  if (end < bytes.length) file.writeNow(new Uint8Array(bytes.length - end), end);
  await file.sync();
}

function isZeroFrom(bytes: Uint8Array, start: number): boolean {
  for (let at = start; at < bytes.length; at += ZEROS.length) {
    const end = Math.min(at + ZEROS.length, bytes.length);
    if (ZEROS.compare(bytes, at, end, 0, end - at) !== 0) return false;
  }
  return true;
}

function damaged({ path }: SegmentFile, offset: number, problem: string): RaftError {
  const what = `${path} is damaged at offset ${String(offset)}: ${problem}`;
  return new RaftError('EIO', `${what}; nothing was changed; ${REPLACE_MEMBER}`);
}
