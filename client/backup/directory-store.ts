import { createReadStream } from 'node:fs';
import { access, constants, mkdir, open, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { withoutFileSystemEntries } from '../../proto/backup/empty-directory.ts';
import {
  MANIFEST_FILE,
  RESTORE_FOLDER,
  RESTORE_REQUEST_FILE,
} from '../../proto/backup/manifest.ts';
import { messageOf, systemErrorCode } from '../../proto/model/error.ts';
import type { BackupReader, BackupWriter, ByteStream } from './store.ts';

const READ_BYTES = 1 << 18;
const NAMES_SHOWN_MAX = 3;

/** Causes and remedies by system error code. */
const WRITE_FAILURES: Readonly<Record<string, string>> = {
  EACCES: 'permission denied; choose a directory that this user can write to',
  EPERM: 'permission denied; choose a directory that this user can write to',
  EROFS: 'the file system is read-only; choose another directory',
  ENOSPC: 'the volume is full; free some space or choose another directory',
  EDQUOT: 'the disk quota is exhausted; free some space or choose another directory',
  EEXIST: 'a file with that name exists; choose a new or empty directory',
  ENOTDIR: 'a part of the path is not a directory; choose a new or empty directory',
};

/** Returns a reader for the backup in a directory. */
export function directoryReader(folder: string): BackupReader {
  return { location: folder, read: (name) => readChunks(join(folder, name)) };
}

/**
 * Returns a writer for a backup in a directory, which is created if necessary.
 *
 * @throws Error unless the directory is empty and writable.
 */
export async function directoryWriter(folder: string): Promise<BackupWriter> {
  checkEmpty(folder, await prepareDirectory(folder));
  return new DirectoryWriter(folder, join(folder, MANIFEST_FILE));
}

/**
 * Returns a writer that stages a backup in a data directory. Its manifest is the restore request.
 *
 * A failed attempt leaves an empty `RESTORE_FOLDER`. That keeps a server from mistaking the
 * directory for an empty disk, and does not block another attempt.
 *
 * @throws Error unless the directory is empty and writable.
 */
export async function stagingWriter(dataPath: string): Promise<BackupWriter> {
  const names = await prepareDirectory(dataPath);
  const isRetry = names.length === 1 && names[0] === RESTORE_FOLDER;
  if (!isRetry) checkEmpty(dataPath, names);
  const folder = join(dataPath, RESTORE_FOLDER);
  checkEmpty(folder, await prepareDirectory(folder));
  return new DirectoryWriter(folder, join(dataPath, RESTORE_REQUEST_FILE));
}

class DirectoryWriter implements BackupWriter {
  readonly location: string;
  readonly #manifestPath: string;
  readonly #created: string[] = [];

  constructor(folder: string, manifestPath: string) {
    this.location = folder;
    this.#manifestPath = manifestPath;
  }

  read(name: string): ByteStream {
    return readChunks(join(this.location, name));
  }

  write(name: string, bytes: ByteStream): Promise<void> {
    return this.#create(join(this.location, name), bytes);
  }

  async commit(manifest: Uint8Array): Promise<void> {
    const path = this.#manifestPath;
    await this.#create(`${path}.tmp`, [manifest]);
    await writing(path, async () => {
      await syncDirectory(this.location);
      await rename(`${path}.tmp`, path);
      this.#created.push(path);
      await syncDirectory(dirname(path));
    });
  }

  async discard(): Promise<void> {
    // In reverse order, so that the manifest never outlasts its files.
    for (const path of this.#created.toReversed()) await rm(path).catch(() => undefined);
  }

  async #create(path: string, bytes: ByteStream | readonly Uint8Array[]): Promise<void> {
    await using file = await writing(path, () => open(path, 'wx'));
    this.#created.push(path);
    // Unlike `write`, `writeFile` continues after a partial write.
    for await (const chunk of bytes) await writing(path, () => file.writeFile(chunk));
    await writing(path, () => file.sync());
  }
}

async function* readChunks(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: READ_BYTES }) as AsyncIterable<Uint8Array>;
  } catch (cause) {
    const isMissing = ['ENOENT', 'ENOTDIR'].includes(systemErrorCode(cause));
    const text = isMissing ? `${path} is missing` : `cannot read ${path}: ${messageOf(cause)}`;
    throw new Error(text, { cause });
  }
}

/** Creates a directory durably, checks that it is writable and returns the names in it. */
function prepareDirectory(folder: string): Promise<string[]> {
  return writing(folder, async () => {
    await createDirectory(resolve(folder));
    await access(folder, constants.W_OK);
    return withoutFileSystemEntries(await readdir(folder)).sort();
  });
}

async function createDirectory(path: string): Promise<void> {
  const exists = await access(path).then(
    () => true,
    () => false,
  );
  if (exists) return;
  await createDirectory(dirname(path));
  // Another process may be creating a shared parent at the same time.
  await mkdir(path).catch((error: unknown) => {
    if (systemErrorCode(error) !== 'EEXIST') throw error;
  });
  await syncDirectory(dirname(path));
}

function checkEmpty(folder: string, names: readonly string[]): void {
  if (names.length === 0) return;
  const more = names.length > NAMES_SHOWN_MAX ? ', ...' : '';
  const found = `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${more}`;
  throw new Error(
    `${folder} is not empty (${found}), so nothing was changed; choose a new or empty directory`,
  );
}

async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, 'r');
  await directory.sync();
}

/** Runs an operation on `path` and explains its failure. */
async function writing<T>(path: string, operation: () => Promise<T>): Promise<T> {
  try {
    return await operation();
  } catch (cause) {
    const reason = WRITE_FAILURES[systemErrorCode(cause)] ?? messageOf(cause);
    throw new Error(`cannot write to ${path}: ${reason}`, { cause });
  }
}
