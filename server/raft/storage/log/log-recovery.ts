import { LogIndex } from '../../../../common/model/ids.ts';
import type { RecoveredLog } from '../../core/recovered.ts';
import { RaftError } from '../../../../common/model/error.ts';
import { withCommitted } from './commit-record.ts';
import { readDurableMark, type DurableMark } from './durable-mark.ts';
import type { FileSystem } from '../fs/file-system.ts';
import {
  checkSequence,
  isCompacted,
  loadFirstIndex,
  saveFirstIndex,
  segmentsAmong,
} from './log-files.ts';
import { recoverSegment, scanSegment, type Scan, type SegmentFile } from './segment-recovery.ts';
import { SPARE_NAME } from './segment-factory.ts';
import { openName, type Segment } from './segment.ts';
import { REPLACE_MEMBER, storageError } from '../storage-error.ts';

/** `segments` holds the closed segments, oldest first, and then the open segment, if any. */
type OpenedLog = {
  readonly segments: Segment[];
  readonly open: Segment | undefined;
  readonly recovered: RecoveredLog;
};

/**
 * Opens the segments of a log, removes the leftovers of a crash and syncs the remaining entries.
 *
 * @throws RaftError EIO if a durable entry is missing or corrupt. No entry is modified in that
 * case.
 */
export async function recoverLog(
  fileSystem: FileSystem,
  directory: string,
  mark: DurableMark,
  mustExist: boolean,
): Promise<OpenedLog> {
  const names = await fileSystem.list(directory);
  for (const name of names) {
    if (name.endsWith('.tmp') && name !== SPARE_NAME)
      await fileSystem.remove(`${directory}/${name}`);
  }
  const found = segmentsAmong(names, directory);
  const savedFirstIndex = await loadFirstIndex(fileSystem, directory, found, mustExist);
  const firstIndex = savedFirstIndex ?? LogIndex(1);
  if (savedFirstIndex === undefined) await saveFirstIndex(fileSystem, directory, firstIndex);
  const used = found.filter((segment) => !isCompacted(segment, firstIndex));
  checkSequence(used, firstIndex);
  for (const segment of found) {
    if (isCompacted(segment, firstIndex)) await fileSystem.remove(segment.path);
  }
  const files: SegmentFile[] = [];
  try {
    for (const segment of used) {
      files.push({ ...segment, file: await fileSystem.open(segment.path, 'write') });
    }
    return await recoverFiles(files, { fileSystem, directory, mark, firstIndex });
  } catch (error) {
    // Close the files: the process may keep running in inspection mode.
    for (const { file } of files) await file.close();
    throw error;
  }
}

async function recoverFiles(
  files: readonly SegmentFile[],
  log: {
    readonly fileSystem: FileSystem;
    readonly directory: string;
    readonly mark: DurableMark;
    readonly firstIndex: LogIndex;
  },
): Promise<OpenedLog> {
  const { fileSystem, directory, mark, firstIndex } = log;
  const scan = emptyScan();
  const segments: Segment[] = [];
  let open: Segment | undefined;
  for (const file of files) {
    const segment = await recoverSegment(file, mark.index(), scan);
    segments.push(segment);
    if (file.last === undefined) open = segment;
  }
  const recovered = recoveredLog(scan, firstIndex);
  const { lastIndex } = recovered;
  if (open !== undefined && open.lastIndex() < firstIndex - 1) {
    // The whole segment was compacted, but a crash prevented its removal.
    await fileSystem.remove(`${directory}/${openName(open.first)}`);
    await open.file.close();
    segments.pop();
    open = undefined;
  }
  checkDurable(directory, lastIndex, mark.index());
  // All recovered entries are now synced, so a later recovery must not treat them as a torn tail.
  await mark.save(LogIndex(Math.max(lastIndex, mark.index())));
  return { segments, open, recovered: withCommitted(recovered, mark.committed()) };
}

/**
 * Reads and validates a log without modifying it. If a server could not start from it, `corruption`
 * says why and `log` holds the entries before the problem. A missing directory is an empty log, or
 * corruption if `mustExist` is set.
 */
export async function readLog(
  fileSystem: FileSystem,
  directory: string,
  mustExist: boolean,
): Promise<{ readonly log: RecoveredLog; readonly corruption: string }> {
  const scan = emptyScan();
  let firstIndex = LogIndex(1);
  try {
    const exists = (await fileSystem.stat(directory)) !== undefined;
    const found = segmentsAmong(exists ? await fileSystem.list(directory) : [], directory);
    const [savedFirstIndex] = await Promise.allSettled([
      loadFirstIndex(fileSystem, directory, found, mustExist),
    ]);
    const known = savedFirstIndex.status === 'fulfilled' ? savedFirstIndex.value : undefined;
    firstIndex = known ?? found[0]?.first ?? firstIndex;
    const used = found.filter((segment) => !isCompacted(segment, firstIndex));
    const { index: durableIndex, committed } = await readDurableMark(fileSystem, directory);
    for (const segment of used) {
      await using file = await fileSystem.open(segment.path, 'read');
      await scanSegment({ ...segment, file }, durableIndex, scan);
    }
    // Thrown only after the scan, so that the result still reports the log's last index.
    if (savedFirstIndex.status === 'rejected') throw savedFirstIndex.reason;
    checkSequence(used, firstIndex);
    const log = recoveredLog(scan, firstIndex);
    checkDurable(directory, log.lastIndex, durableIndex);
    return { log: withCommitted(log, committed), corruption: '' };
  } catch (error) {
    const { message } = storageError(`cannot read the log in ${directory}`, error);
    return { log: recoveredLog(scan, firstIndex), corruption: message };
  }
}

/** @throws RaftError EIO if the log ends before an entry that was durable. */
function checkDurable(directory: string, lastIndex: LogIndex, durableIndex: LogIndex): void {
  if (lastIndex >= durableIndex) return;
  const text = `${directory} ends at entry ${lastIndex}, but ${durableIndex} was durable`;
  throw new RaftError('EIO', `${text}; ${REPLACE_MEMBER}`);
}

function emptyScan(): Scan {
  return { termRuns: [], configurations: [], lastIndex: LogIndex(0), memory: new Uint8Array(0) };
}

/** Returns the part of a scan that starts at `firstIndex`. */
function recoveredLog(scan: Scan, firstIndex: LogIndex): RecoveredLog {
  const covering = scan.termRuns.findLastIndex(({ first }) => first <= firstIndex);
  const termRuns = scan.termRuns
    .slice(Math.max(0, covering))
    .map(({ first, term }) => ({ first: LogIndex(Math.max(first, firstIndex)), term }));
  const configurations = scan.configurations.filter(({ index }) => index >= firstIndex);
  const lastIndex = LogIndex(Math.max(firstIndex - 1, scan.lastIndex));
  return { firstIndex, lastIndex, termRuns, configurations };
}
