import { OlderFormatError } from '../../common/files/older-format.ts';
import { isOpenedSnapshot } from '../atomic/snapshot/files.ts';
import { decodeCommand } from '../atomic/state/command.ts';
import { isOlderCommand } from '../atomic/state/older-commands.ts';
import { LogIndex } from '../raft/index.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { openStoredSnapshot, readStoredEntries } from '../raft/storage/read-data.ts';

const LOG_END = LogIndex(Number.MAX_SAFE_INTEGER);

/**
 * Checks the format of a data directory without modifying it. Call it before the storage is opened,
 * because that repairs and rewrites files.
 *
 * @throws OlderFormatError if the newest snapshot, or an entry after it, has an older format.
 */
export async function rejectOlderData(directory: string): Promise<void> {
  // Any other error is the end of the log, or damage that the caller's own reading reports.
  const isOlder = await hasOlderData(directory).catch(
    (error: unknown) => error instanceof OlderFormatError,
  );
  if (isOlder) throw new OlderFormatError(`the data directory ${directory}`);
}

/** Reads up to the first opening, because a group never returns to an older format. */
async function hasOlderData(directory: string): Promise<boolean> {
  const snapshot = await openStoredSnapshot(nodeFileSystem, directory, { verifies: false });
  if (snapshot !== undefined && (await isOpenedSnapshot(snapshot))) return false;
  const from = LogIndex((snapshot?.meta.lastIncluded.index ?? 0) + 1);
  for await (const entries of readStoredEntries(nodeFileSystem, directory, { from, to: LOG_END })) {
    for (const entry of entries) {
      if (entry.kind !== 'data') continue;
      const command = decodeCommand(entry.data);
      if (isOlderCommand(command, false)) return true;
      if (command.type === 'sequences') return false;
    }
  }
  return false;
}
