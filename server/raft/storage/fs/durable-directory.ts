import { dirname } from 'node:path/posix';
import { RaftError } from '../../../../common/model/error.ts';
import type { FileSystem } from './file-system.ts';

/**
 * Creates a directory and its missing parents durably. Syncs each parent and the directory itself,
 * because a synced file is still lost in a crash if its directory entry is not durable.
 *
 * @throws RaftError EIO if the path exists and is not a directory; otherwise the file system's
 * error.
 */
export async function makeDurableDirectory(fileSystem: FileSystem, path: string): Promise<void> {
  const parent = dirname(path);
  if (parent !== path && (await fileSystem.stat(parent)) === undefined) {
    await makeDurableDirectory(fileSystem, parent);
  }
  const found = await fileSystem.stat(path);
  // Opening a special file such as a FIFO to sync it would block forever.
  if (found?.directory === false) throw new RaftError('EIO', `${path} is not a directory`);
  if (found === undefined) await fileSystem.makeDirectory(path);
  // Also for an existing directory: its creator may have been killed before this sync.
  await fileSystem.syncDirectory(parent);
  // The caller treats the entries that it finds here as durable, so make them durable.
  await fileSystem.syncDirectory(path);
}
