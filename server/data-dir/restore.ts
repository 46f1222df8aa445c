import { createHash, randomUUID } from 'node:crypto';
import { copyFile, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import type { ServerGroup, ServerOptions } from '../config/server-options.ts';
import {
  crc32c,
  Lineage,
  LogIndex,
  peersText,
  RaftError,
  Term,
  type Logger,
} from '../raft/index.ts';
import { initialRecord } from '../raft/core/configuration.ts';
import { lockDirectory } from '../raft/storage/fs/directory-lock.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { openStorage } from '../raft/storage/open-storage.ts';
import { unsealedJson } from '../../proto/model/sealed-json.ts';

/**
 * The request file that `atomic admin restore` writes to a data directory. It lists the files in
 * `FILES_FOLDER`.
 */
const REQUEST_FILE = 'restore.json';
const FILES_FOLDER = 'restore';
const LOCK_FILES = ['lock', 'lock.pid'];

const requestSchema = z.object({
  format: z.literal(1),
  group: z.string(),
  lastIncludedIndex: z.int().positive(),
  lastIncludedTerm: z.int().positive(),
  files: z
    .array(
      z.object({
        name: z.string().regex(/^[A-Za-z0-9_][A-Za-z0-9_.-]{0,200}$/),
        size: z.int().nonnegative(),
        crc32c: z.string(),
      }),
    )
    .min(1),
});

type RestoreRequest = z.output<typeof requestSchema>;

/**
 * Executes a pending restore request. The backup becomes the first snapshot of a new lineage whose
 * voters are those of --conf. Members restored from the same backup with the same --conf derive the
 * same lineage, and reject messages from the original group.
 *
 * The request is removed last, so the next start repeats the restore after a crash.
 *
 * @throws RaftError EINVAL if the request does not match the flags; EIO if a file is corrupt.
 */
export async function restoreIfRequested(
  group: ServerGroup,
  options: ServerOptions,
  logger: Logger,
): Promise<void> {
  const request = await readRequest(group.dataPath);
  if (request === undefined) {
    await checkNotHalfPrepared(group.dataPath);
    return;
  }
  checkMatchesFlags(request, group, options);
  const unlock = await lockDirectory(group.dataPath);
  try {
    for (const file of request.files) await checkFile(group.dataPath, file);
    await removeLeftovers(group.dataPath);
    await writeInitialState(request, group, options);
    await rename(
      join(group.dataPath, REQUEST_FILE),
      join(group.dataPath, `${FILES_FOLDER}/done.json`),
    );
    await nodeFileSystem.syncDirectory(group.dataPath);
    await rm(join(group.dataPath, FILES_FOLDER), { recursive: true });
  } finally {
    await unlock();
  }
  const { lastIncludedIndex: index, lastIncludedTerm: term } = request;
  logger.info('restored from a backup as a new lineage', { group: group.name, index, term });
}

async function readRequest(dataPath: string): Promise<RestoreRequest | undefined> {
  const path = join(dataPath, REQUEST_FILE);
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw new RaftError('EIO', `${path}: cannot be read (${String(code)})`, { cause: error });
  }
  try {
    return requestSchema.parse(unsealedJson(text));
  } catch (cause) {
    const advice = 'prepare an empty directory again with: atomic admin restore';
    throw new RaftError('EIO', `${path}: not a valid restore request; ${advice}`, { cause });
  }
}

/**
 * Rejects backup files without a request file, which mean that `atomic admin restore` was
 * interrupted.
 */
async function checkNotHalfPrepared(dataPath: string): Promise<void> {
  const exists = async (name: string): Promise<boolean> =>
    (await nodeFileSystem.stat(join(dataPath, name))) !== undefined;
  // A completed restore may also leave the files behind, but then there is an identity file.
  if (!(await exists(FILES_FOLDER)) || (await exists('identity.json'))) return;
  const advice = 'remove the folder and prepare it again with: atomic admin restore';
  throw new RaftError(
    'EIO',
    `${dataPath}: the preparation of a restore was interrupted; ${advice}`,
  );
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
  if (!options.conf.has(options.peer)) {
    const text = `${dataPath} is to be restored, and --conf does not name this server`;
    throw new RaftError('EINVAL', `${text} (${options.peer}); give --conf with the new voters`);
  }
}

async function checkFile(dataPath: string, file: RestoreRequest['files'][number]): Promise<void> {
  const path = join(dataPath, FILES_FOLDER, file.name);
  const bytes = await readFile(path).catch((cause: unknown) => {
    throw new RaftError('EIO', `${path}: cannot be read; restore again from the backup`, { cause });
  });
  const checksum = crc32c(bytes).toString(16).padStart(8, '0');
  if (bytes.length === file.size && checksum === file.crc32c) return;
  throw new RaftError('EIO', `${path}: size or checksum differ; restore again from the backup`);
}

/**
 * Removes the leftovers of an interrupted restore. No server has run here while the request exists.
 */
async function removeLeftovers(dataPath: string): Promise<void> {
  const kept = new Set([REQUEST_FILE, FILES_FOLDER, ...LOCK_FILES]);
  for (const name of await readdir(dataPath)) {
    if (!kept.has(name)) await rm(join(dataPath, name), { recursive: true });
  }
}

async function writeInitialState(
  request: RestoreRequest,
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
    configuration: initialRecord(options.conf),
    configurationIndex: LogIndex(0),
  };
  const term = Term(lastIncludedTerm + 1);
  try {
    await storage.snapshots.save(meta, async (writer) => {
      for (const file of request.files) {
        await copyFile(join(dataPath, FILES_FOLDER, file.name), join(writer.path, file.name));
        writer.addFile(file.name);
      }
    });
    await storage.meta.save({ term, votedFor: undefined, votedIncarnation: undefined });
    await storage.identity.update({ lineage: lineageOf(request, options), joined: true });
  } finally {
    await storage.close();
  }
}

function lineageOf(request: RestoreRequest, options: ServerOptions): Lineage {
  const content = request.files.map((file) => `${file.name} ${file.crc32c}`).join('\n');
  const position = `${request.lastIncludedIndex} ${request.lastIncludedTerm}`;
  const text = `restore\n${request.group}\n${position}\n${content}\n${peersText(options.conf)}`;
  return Lineage(createHash('sha256').update(text).digest('hex').slice(0, 32));
}
