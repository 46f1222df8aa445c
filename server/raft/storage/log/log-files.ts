import { LogPBMeta } from '../../../../proto/gen/braft/storage.ts';
import { LogIndex } from '../../../../proto/model/ids.ts';
import { RaftError } from '../../../../proto/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { loadMetaFile, saveMetaFile } from '../meta/meta-file.ts';
import { parseSegmentName } from './segment.ts';
import { damagedFile } from '../storage-error.ts';

/** One segment by its name. */
export type SegmentName = {
  readonly path: string;
  readonly first: LogIndex;
  /** Undefined: the open one. */
  readonly last: LogIndex | undefined;
};

/** Notes the first entry of a log in DIR/log_meta. @throws RaftError EIO or ENOSPC. */
export function saveFirstIndex(
  fileSystem: FileSystem,
  directory: string,
  firstLogIndex: LogIndex,
): Promise<void> {
  const message = LogPBMeta.encode({ firstLogIndex }).finish();
  return saveMetaFile(fileSystem, `${directory}/log_meta`, message);
}

/**
 * The first entry of a log, as it was noted; undefined for a log that is yet to be made.
 *
 * @throws RaftError EIO when the note is damaged, or missing although the log was in use.
 */
export async function loadFirstIndex(
  fileSystem: FileSystem,
  directory: string,
  segments: readonly SegmentName[],
  mustExist: boolean,
): Promise<LogIndex | undefined> {
  const path = `${directory}/log_meta`;
  const message = await loadMetaFile(fileSystem, path, LogPBMeta);
  if (message !== undefined) return firstIndexFrom(path, message);
  if (segments.length === 0 && !mustExist) return undefined;
  const remedy = 'bring it back, or wipe this member and add it to the group again';
  throw new RaftError('EIO', `${path} of a log in use is missing; ${remedy}`);
}

function firstIndexFrom(path: string, { firstLogIndex }: LogPBMeta): LogIndex {
  try {
    // One that is missing is no number, which is no index.
    return LogIndex(Number(firstLogIndex));
  } catch (cause) {
    throw damagedFile(path, 'its index makes no sense', cause);
  }
}

/** The segments among the files of a log, in order. */
export function segmentsAmong(names: readonly string[], directory: string): readonly SegmentName[] {
  return names
    .flatMap((name) => {
      const range = parseSegmentName(name);
      return range === undefined ? [] : [{ path: `${directory}/${name}`, ...range }];
    })
    .sort((a, b) => a.first - b.first || (a.last === undefined ? 1 : -1));
}

/** Whether a crash cut compaction short before it removed this segment. */
export function isCompacted({ last }: SegmentName, firstIndex: LogIndex): boolean {
  return last !== undefined && last < firstIndex;
}

/** @throws RaftError EIO unless the segments hold all entries from `firstIndex` on, once each. */
export function checkSequence(segments: readonly SegmentName[], firstIndex: LogIndex): void {
  let expected: number | undefined;
  for (const { path, first, last } of segments) {
    if (expected === undefined ? first > firstIndex : first !== expected) {
      const text = `${path} starts at ${String(first)}, expected ${String(expected ?? firstIndex)}`;
      throw new RaftError('EIO', `${text}: a segment is missing or there are two open ones`);
    }
    expected = last === undefined ? Number.NaN : last + 1;
  }
}
