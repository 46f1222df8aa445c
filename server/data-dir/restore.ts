import { randomUUID } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { FILE_MODE } from '../../common/files/file-modes.ts';
import {
  RESTORE_FOLDER,
  RESTORE_RECORD_FILE,
  RESTORE_REQUEST_FILE,
  restoreRequestSchema,
  type RestoreRequest,
} from '../../common/backup/manifest.ts';
import { OlderFormatError } from '../../common/files/older-format.ts';
import { messageOf, systemErrorCode } from '../../common/model/error.ts';
import { parsePeers } from '../../common/model/peer-id.ts';
import { validateSnapshotStreams } from '../atomic/snapshot/files.ts';
import type { ServerGroup, ServerOptions } from '../config/server-options.ts';
import { LogIndex, peersText, RaftError, Term, type Lineage, type Logger } from '../raft/index.ts';
import { initialRecord } from '../raft/core/configuration.ts';
import { lockDirectory } from '../raft/storage/fs/directory-lock.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { openStorage } from '../raft/storage/open-storage.ts';
import { checkFiles } from '../raft/storage/snapshot/content.ts';
import { storageError } from '../raft/storage/storage-error.ts';
import { unsealedJson } from '../../common/files/sealed-json.ts';
import { restoredLineage } from './restored-lineage.ts';
import { PreparationFile } from './preparation-file.ts';

/** What an interrupted restore may have written to the data directory. */
const LEFTOVERS = ['identity.json', 'raft_meta', 'log', 'snapshot'];

const PREPARE_AGAIN = 'prepare a new directory with: atomic admin restore';

/**
 * Executes a pending restore request. The backup becomes the first snapshot of a new lineage whose
 * voters are those of the request or of --conf. Members derive the same lineage only if they have the same restore ID,
 * backup and voters, and they reject messages from any other.
 *
 * The request is renamed last, so the next start repeats the restore after a crash.
 *
 * @throws RaftError EINVAL if the request does not match the flags, or the backup has an older
 * format; EIO if a file is corrupt.
 */
export async function restoreIfRequested(
  group: ServerGroup,
  flags: ServerOptions,
  logger: Logger,
): Promise<void> {
  const { dataPath } = group;
  const request = await readRestoreRequest(dataPath);
  if (request === undefined) {
    await checkNotUnprepared(group, flags);
    return;
  }
  const options = withRequestedIdentity(request, group, flags);
  checkMatchesFlags(request, group, options);
  const lineage = restoredLineage(request, peersText(options.conf));
  const unlock = await lockDirectory(dataPath);
  try {
    const dataFormat = await checkStagedFiles(dataPath, request);
    // No server has run here while the request exists.
    for (const name of LEFTOVERS) await rm(join(dataPath, name), { recursive: true, force: true });
    await writeInitialState({ ...request, lineage, dataFormat }, group, options);
    const { rangeEnds: ends } = request;
    if (ends !== undefined) await new PreparationFile(dataPath).write({ lineage, ends });
    await rename(join(dataPath, RESTORE_REQUEST_FILE), join(dataPath, RESTORE_RECORD_FILE));
    await nodeFileSystem.syncDirectory(dataPath);
    await rm(join(dataPath, RESTORE_FOLDER), { recursive: true });
  } catch (error) {
    throw storageError(`cannot restore the backup in ${dataPath}`, error);
  } finally {
    await unlock();
  }
  logger.info('restored from a backup as a new lineage', {
    group: group.name,
    index: request.lastIncludedIndex,
    term: request.lastIncludedTerm,
    consistency: request.consistency,
    lineage,
  });
}

/** Returns the pending request, if any. @throws RaftError EIO if it is unreadable. */
export async function readRestoreRequest(dataPath: string): Promise<RestoreRequest | undefined> {
  const path = join(dataPath, RESTORE_REQUEST_FILE);
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    const code = systemErrorCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw new RaftError('EIO', `${path}: cannot be read (${code})`, { cause: error });
  }
  try {
    return restoreRequestSchema.parse(unsealedJson(text));
  } catch (cause) {
    throw new RaftError('EIO', `${path}: not a valid restore request; ${PREPARE_AGAIN}`, { cause });
  }
}

/**
 * Rejects an empty directory that was evidently meant to be restored: `atomic admin restore` was
 * interrupted, or it prepared a directory one level above or below the group's.
 */
async function checkNotUnprepared(
  { name, dataPath }: ServerGroup,
  { groups }: ServerOptions,
): Promise<void> {
  const exists = async (...path: string[]): Promise<boolean> =>
    (await nodeFileSystem.stat(join(...path))) !== undefined;
  // A completed restore may also leave its files behind.
  if (await exists(dataPath, 'identity.json')) return;
  if (await exists(dataPath, RESTORE_FOLDER)) {
    const text = `${dataPath}: the preparation of a restore was interrupted`;
    throw new RaftError('EIO', `${text}; ${PREPARE_AGAIN}`);
  }
  const misplaced = groups.length === 1 ? join(dataPath, name) : dirname(dataPath);
  if (!(await exists(misplaced, RESTORE_REQUEST_FILE))) return;
  const text = `${misplaced} is prepared from a backup, but group ${name} uses ${dataPath}`;
  throw new RaftError('EINVAL', `${text}; move the prepared files to the directory of their group`);
}

/**
 * Returns the options with the voters and the cluster ID of the request, where it has them.
 *
 * @throws RaftError EINVAL if a flag contradicts the request.
 */
function withRequestedIdentity(
  { voters, newClusterId }: RestoreRequest,
  { dataPath }: ServerGroup,
  options: ServerOptions,
): ServerOptions {
  const conflict = (flag: string, value: string): RaftError =>
    new RaftError(
      'EINVAL',
      `${dataPath} is to be restored, and ${flag} differs from the prepared ${value}; omit the flag`,
    );
  const parsed = parsePeers(voters ?? peersText(options.conf));
  if (!parsed.ok) throw new RaftError('EIO', `${dataPath}: ${parsed.reason}; ${PREPARE_AGAIN}`);
  const conf = parsed.peers;
  if (options.conf.size > 0 && peersText(options.conf) !== peersText(conf)) {
    throw conflict('--conf', peersText(conf));
  }
  const clusterId = newClusterId ?? options.clusterId;
  if (options.clusterId !== '' && options.clusterId !== clusterId) {
    throw conflict('--cluster-id', clusterId);
  }
  return { ...options, conf, clusterId };
}

function checkMatchesFlags(
  request: RestoreRequest,
  group: ServerGroup,
  options: ServerOptions,
): void {
  const { dataPath, name } = group;
  if (request.group !== name) {
    const text = `${dataPath} was prepared to restore group ${request.group}, not ${name}`;
    throw new RaftError('EINVAL', `${text}; correct --group`);
  }
  if (request.voters !== undefined && !options.conf.has(options.peer)) {
    const text = `${dataPath} is to be restored, and its voters ${request.voters} lack this server`;
    throw new RaftError('EINVAL', `${text} (${options.peer}); correct --peer, or ${PREPARE_AGAIN}`);
  }
  if (!options.conf.has(options.peer)) {
    const text = `${dataPath} is to be restored, and --conf does not name this server`;
    throw new RaftError('EINVAL', `${text} (${options.peer}); give --conf with the new voters`);
  }
}

/** Returns the data format of the staged backup. */
async function checkStagedFiles(dataPath: string, { files }: RestoreRequest): Promise<number> {
  const folder = join(dataPath, RESTORE_FOLDER);
  const expected = files.map(({ name, size, crc32c }) => ({ name, size, checksum: crc32c }));
  try {
    await checkFiles(nodeFileSystem, folder, expected);
  } catch (cause) {
    const text = `${folder}: a file is missing, or its size or checksum differ from the backup`;
    throw new RaftError('EIO', `${text}; ${PREPARE_AGAIN}`, { cause });
  }
  try {
    const names = files.map(({ name }) => name);
    const read = (name: string) => createReadStream(join(folder, name));
    return (await validateSnapshotStreams(names, read)).format;
  } catch (cause) {
    if (cause instanceof OlderFormatError) throw new OlderFormatError(`the backup in ${folder}`);
    const text = `the content of ${folder} is invalid: ${messageOf(cause)}`;
    throw new RaftError('EIO', `${text}; restore another backup`, { cause });
  }
}

async function writeInitialState(
  request: RestoreRequest & { readonly lineage: Lineage; readonly dataFormat: number },
  group: ServerGroup,
  options: ServerOptions,
): Promise<void> {
  const { dataPath, name } = group;
  const storage = await openStorage(nodeFileSystem, {
    dataPath,
    group: name,
    peer: options.peer,
    clusterId: options.clusterId,
    generateIncarnation: randomUUID,
  });
  const { lastIncludedIndex, lastIncludedTerm } = request;
  const meta = {
    lastIncluded: { index: LogIndex(lastIncludedIndex), term: Term(lastIncludedTerm) },
    // A group that keeps an earlier format must still know that its data has this one.
    configuration: { ...initialRecord(options.conf), formatVersion: request.dataFormat },
    configurationIndex: LogIndex(0),
  };
  const term = Term(lastIncludedTerm + 1);
  try {
    await storage.snapshots.save(meta, async (writer) => {
      for (const file of request.files) {
        // Not `copyFile`, which would also copy the mode.
        const staged = createReadStream(join(dataPath, RESTORE_FOLDER, file.name));
        await pipeline(
          staged,
          createWriteStream(join(writer.path, file.name), { mode: FILE_MODE }),
        );
        writer.addFile(file.name);
      }
    });
    await storage.meta.save({ term, votedFor: undefined, votedIncarnation: undefined });
    await storage.identity.update({ lineage: request.lineage, joined: true });
  } finally {
    await storage.close();
  }
}
