import { randomBytes } from 'node:crypto';
import { access, constants, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ServerOptions } from '../config/server-options.ts';
import type { Logger } from '../raft/index.ts';
import { JOURNAL_ID_BYTES } from '../raft/encoding/journal-frame.ts';
import { lockDirectory } from '../raft/storage/fs/directory-lock.ts';
import { makeDurableDirectory } from '../raft/storage/fs/durable-directory.ts';
import type { FileSystem } from '../raft/storage/fs/file-system.ts';
import { Journal } from '../raft/storage/journal.ts';
import {
  checkSettled,
  journalDirectory,
  journalPath,
  needsJournal,
  settledFileSystem,
  settleJournal,
} from '../raft/storage/journal-recovery.ts';
import { journaledFileSystem } from '../raft/storage/journaled-file-system.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { storageError } from '../raft/storage/storage-error.ts';

/** What the groups of a server write on. */
export type GroupDisk = {
  readonly fileSystem: FileSystem;
  /** After all groups were closed. @throws RaftError EIO: the next start puts in order what is left. */
  readonly close: () => Promise<void>;
};

const PLAIN: GroupDisk = { fileSystem: nodeFileSystem, close: () => Promise.resolve() };

/**
 * Opens the disk of a server. Several groups share their syncs by way of a journal beside them; one by
 * itself needs none, but may have been served with others.
 *
 * @throws RaftError EBUSY when another server keeps the journal there; EIO.
 */
export async function openGroupDisk(
  { groups, raftSync }: Pick<ServerOptions, 'groups' | 'raftSync'>,
  logger: Logger,
): Promise<GroupDisk> {
  const dataPath = dirname(groups[0].dataPath);
  const directories = groups.map((group) => group.dataPath);
  if (groups.length > 1 && raftSync) {
    const reason = await reasonAgainstJournal(dataPath, directories);
    const disk = reason === '' ? await openShared(dataPath, directories) : reason;
    if (typeof disk !== 'string') return disk;
    logger.warn('without a journal each group syncs by itself', { reason: disk });
  }
  const needs = await Promise.all(directories.map((one) => needsJournal(nodeFileSystem, one)));
  if (needs.includes(true)) await settleAlone(dataPath, directories);
  return PLAIN;
}

/** A journal must live as long as the logs that need it. Empty: it does. */
async function reasonAgainstJournal(
  dataPath: string,
  directories: readonly string[],
): Promise<string> {
  for (const directory of directories) await makeDurableDirectory(nodeFileSystem, directory);
  const folders = await Promise.all([dataPath, ...directories].map((path) => stat(path)));
  if (new Set(folders.map(({ dev }) => dev)).size > 1) return `${dataPath} has more than one disk`;
  const isWritable = await access(dataPath, constants.W_OK).then(
    () => true,
    () => false,
  );
  return isWritable ? '' : `${dataPath} cannot be written`;
}

/** A server that still compacts its log makes room: what keeps a journal from fitting is returned. */
async function openShared(
  dataPath: string,
  directories: readonly string[],
): Promise<GroupDisk | string> {
  let unlock = (): Promise<void> => Promise.resolve();
  try {
    await makeDurableDirectory(nodeFileSystem, journalDirectory(dataPath));
    unlock = await lockDirectory(journalDirectory(dataPath));
    await settleJournal(nodeFileSystem, dataPath);
    await checkAllSettled(directories);
    const id = randomBytes(JOURNAL_ID_BYTES);
    const journal = await Journal.open(nodeFileSystem, dataPath, { id });
    return {
      fileSystem: journaledFileSystem(nodeFileSystem, dataPath, journal),
      close: () => journal.close().finally(unlock),
    };
  } catch (cause) {
    await unlock();
    const error = storageError(`cannot open a journal in ${dataPath}`, cause);
    if (error.code === 'ENOSPC') return error.message;
    throw error;
  }
}

/** For groups that were served together, and from now on sync by themselves. */
async function settleAlone(dataPath: string, directories: readonly string[]): Promise<void> {
  if ((await nodeFileSystem.stat(journalPath(dataPath))) !== undefined) {
    const unlock = await lockDirectory(journalDirectory(dataPath));
    await settleJournal(nodeFileSystem, dataPath).finally(unlock);
  }
  await checkAllSettled(directories);
}

async function checkAllSettled(directories: readonly string[]): Promise<void> {
  for (const directory of directories) await checkSettled(nodeFileSystem, directory);
}

/** The disk of a group as a start would find it, to read from. */
export async function groupDiskToRead(directory: string): Promise<FileSystem> {
  if (!(await needsJournal(nodeFileSystem, directory))) return nodeFileSystem;
  return settledFileSystem(nodeFileSystem, dirname(directory), directory);
}
