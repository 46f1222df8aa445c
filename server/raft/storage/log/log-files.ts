import { LogPBMeta } from '../../../../proto/gen/braft/storage.ts';
import { LogIndex } from '../../../../common/model/ids.ts';
import { RaftError } from '../../../../common/model/error.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { loadMetaFile, saveMetaFile } from '../meta/meta-file.ts';
import { parseSegmentName } from './segment.ts';
import { corruptFile, REPLACE_MEMBER } from '../storage-error.ts';

/** A segment file and the index range in its name. */
export type SegmentName = {
  readonly path: string;
  readonly first: LogIndex;
  /** Undefined for the open segment. */
  readonly last: LogIndex | undefined;
};

/**
 * Saves the log's first index in DIR/log_meta.
 *
 * @throws RaftError EIO or ENOSPC.
 */
export function saveFirstIndex(
  fileSystem: FileSystem,
  directory: string,
  firstLogIndex: LogIndex,
): Promise<void> {
  const message = LogPBMeta.encode({ firstLogIndex }).finish();
  return saveMetaFile(fileSystem, `${directory}/log_meta`, message);
}

/**
 * Loads the log's first index from DIR/log_meta. Returns undefined for a new log.
 *
 * @throws RaftError EIO if the file is corrupt, or is missing although the log was in use.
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
  throw new RaftError('EIO', `${path} is missing although the log was in use; ${REPLACE_MEMBER}`);
}

function firstIndexFrom(path: string, { firstLogIndex }: LogPBMeta): LogIndex {
  try {
    // A missing field becomes NaN, which LogIndex rejects.
    return LogIndex(Number(firstLogIndex));
  } catch (cause) {
    throw corruptFile(path, 'its first index is invalid', cause);
  }
}

/** Returns the segment files among `names`, ordered by index. */
export function segmentsAmong(names: readonly string[], directory: string): readonly SegmentName[] {
  return names
    .flatMap((name) => {
      const range = parseSegmentName(name);
      return range === undefined ? [] : [{ path: `${directory}/${name}`, ...range }];
    })
    .sort((a, b) => a.first - b.first || (a.last === undefined ? 1 : -1));
}

/** Whether this segment was compacted, but a crash prevented its removal. */
export function isCompacted({ last }: SegmentName, firstIndex: LogIndex): boolean {
  return last !== undefined && last < firstIndex;
}

/** @throws RaftError EIO unless the segments cover all entries from `firstIndex` exactly once. */
export function checkSequence(segments: readonly SegmentName[], firstIndex: LogIndex): void {
  let expected: number | undefined;
  for (const { path, first, last } of segments) {
    if (expected === undefined ? first > firstIndex : first !== expected) {
      const text = `${path} starts at ${first}, expected ${expected ?? firstIndex}`;
      throw new RaftError('EIO', `${text}: a segment is missing or there are two open segments`);
    }
    expected = last === undefined ? Number.NaN : last + 1;
  }
}
