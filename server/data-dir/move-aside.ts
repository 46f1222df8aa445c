import { mkdir, rename } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { checkUnused } from './inspect-disk.ts';

/**
 * Renames the data directory of a stopped server, atomically and durably. Does nothing and returns
 * false if `to` exists, so a repeated call never moves the data that was written since.
 *
 * @throws RaftError EBUSY if a server is using the directory; a system error.
 */
export async function moveAside(dataPath: string, to: string): Promise<boolean> {
  const isDone = (await nodeFileSystem.stat(to)) !== undefined;
  if (!isDone && (await nodeFileSystem.stat(dataPath)) === undefined) await mkdir(to);
  else if (!isDone) {
    await checkUnused(dataPath, 'stop it first');
    await rename(dataPath, to);
  }
  // An earlier call may have been killed before this point.
  for (const path of [to, dataPath]) await nodeFileSystem.syncDirectory(dirname(resolve(path)));
  return !isDone;
}
