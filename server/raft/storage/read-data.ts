import { RaftError } from '../../../common/model/error.ts';
import { LogIndex } from '../../../common/model/ids.ts';
import type { LogEntry } from '../core/entry.ts';
import { RecordCursor } from '../encoding/record.ts';
import type { FileSystem } from './fs/file-system.ts';
import { isCompacted, segmentsAmong } from './log/log-files.ts';
import { checkFiles, loadMeta, snapshotFiles, snapshotsAmong } from './snapshot/content.ts';
import type { SnapshotReader } from './snapshot/snapshot-storage.ts';

/** A whole segment of small entries would take 50 MiB of the heap once it is decoded. */
const BATCH_ENTRIES = 1_000;

/**
 * Opens the newest snapshot in the data directory of a stopped member, without modifying anything.
 *
 * @throws RaftError EIO if it is corrupt, or the error of the file system.
 */
export async function openStoredSnapshot(
  fileSystem: FileSystem,
  dataPath: string,
): Promise<SnapshotReader | undefined> {
  const name = snapshotsAmong(await namesIn(fileSystem, `${dataPath}/snapshot`)).pop();
  if (name === undefined) return undefined;
  const path = `${dataPath}/snapshot/${name}`;
  const { meta, files } = await loadMeta(fileSystem, path);
  const checked = await checkFiles(fileSystem, path, files);
  return { meta, ...snapshotFiles(fileSystem, path, checked), close: () => Promise.resolve() };
}

/**
 * Yields the log entries `from`..`to` of a stopped member in batches, without modifying anything.
 *
 * @throws RaftError EIO at the first missing or corrupt entry, after yielding those before it.
 */
export async function* readStoredEntries(
  fileSystem: FileSystem,
  dataPath: string,
  { from, to }: { readonly from: LogIndex; readonly to: LogIndex },
): AsyncGenerator<readonly LogEntry[]> {
  const directory = `${dataPath}/log`;
  let next = from;
  for (const segment of segmentsAmong(await namesIn(fileSystem, directory), directory)) {
    if (isCompacted(segment, next)) continue;
    if (next > to || segment.first > next) break;
    const bytes = await fileSystem.readFile(segment.path);
    for (const batch of intactBatches(bytes, segment.first)) {
      const entries = batch.filter(({ id }) => id.index >= next && id.index <= to);
      next = LogIndex(next + entries.length);
      if (entries.length > 0) yield entries;
    }
  }
  if (next <= to) throw new RaftError('EIO', `entry ${next} in ${directory} is missing or corrupt`);
}

function* intactBatches(bytes: Uint8Array, first: LogIndex): Generator<LogEntry[]> {
  const cursor = new RecordCursor(bytes);
  let batch: LogEntry[] = [];
  for (let at = 0; cursor.advance() === 'record' && cursor.payloadIsIntact(); at++) {
    batch.push(cursor.entry(LogIndex(first + at), true));
    if (batch.length < BATCH_ENTRIES) continue;
    yield batch;
    batch = [];
  }
  yield batch;
}

async function namesIn(fileSystem: FileSystem, directory: string): Promise<readonly string[]> {
  return (await fileSystem.stat(directory)) === undefined ? [] : fileSystem.list(directory);
}
