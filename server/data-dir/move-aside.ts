import { mkdir, rename } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { DIRECTORY_MODE } from '../../common/files/file-modes.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { checkUnused } from './inspect-disk.ts';

type MoveOutcome = 'moved' | 'missing' | 'repeated';

/**
 * Renames the data directory of a stopped server, atomically and durably. Does nothing if `to`
 * exists, and creates `to` if there is no data, so a repeated call never moves what was written since.
 *
 * @throws RaftError EBUSY if a server is using the directory; a system error.
 */
export async function moveAside(dataPath: string, to: string): Promise<MoveOutcome> {
  const outcome = await move(dataPath, to);
  // An earlier call may have been killed before this point.
  for (const path of [to, dataPath]) await nodeFileSystem.syncDirectory(dirname(resolve(path)));
  return outcome;
}

async function move(dataPath: string, to: string): Promise<MoveOutcome> {
  if ((await nodeFileSystem.stat(to)) !== undefined) return 'repeated';
  if ((await nodeFileSystem.stat(dataPath)) === undefined) {
    await mkdir(to, DIRECTORY_MODE);
    return 'missing';
  }
  await checkUnused(dataPath, 'stop it first');
  await rename(dataPath, to);
  return 'moved';
}
