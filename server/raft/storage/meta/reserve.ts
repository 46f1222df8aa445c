import { dirname } from 'node:path/posix';
import type { FileSystem } from '../fs/file-system.ts';
import { isOutOfSpace, storageError } from '../storage-error.ts';

/** Any content makes the file system allocate a block, and every metadata file fits in one. */
const PLACEHOLDER = new Uint8Array(512);

const reserveOf = (path: string): string => `${path}.reserve`;
const previousOf = (path: string): string => `${path}.previous`;

/**
 * Durably creates PATH.reserve, which holds an inode and a block so that the small file at `path`
 * can be replaced on a full volume. Its content is never read. Does nothing if the volume is already
 * full. Must not run while `path` is being replaced.
 *
 * @throws RaftError EIO.
 */
export async function keepReserve(fileSystem: FileSystem, path: string): Promise<void> {
  try {
    if (((await fileSystem.stat(reserveOf(path)))?.size ?? 0) > 0) return;
    await using file = await fileSystem.open(reserveOf(path), 'create');
    file.writeNow(PLACEHOLDER, 0);
    await file.sync();
    await fileSystem.syncDirectory(dirname(path));
  } catch (error) {
    if (!isOutOfSpace(error)) throw storageError(`cannot reserve space for ${path}`, error);
  }
}

/**
 * Atomically and durably replaces `path` without allocating or freeing a block, which another
 * writer could take: the reserve receives the new content, and the old file becomes the reserve.
 *
 * @returns false if `path` has no reserve.
 */
export async function replaceFromReserve(
  fileSystem: FileSystem,
  path: string,
  bytes: Uint8Array,
): Promise<boolean> {
  if ((await fileSystem.stat(reserveOf(path))) === undefined) return false;
  await using file = await fileSystem.open(reserveOf(path), 'write');
  file.writeNow(bytes, 0);
  await file.truncate(bytes.length);
  await file.sync();
  if ((await fileSystem.stat(path)) !== undefined) {
    // A link keeps the name valid throughout, but tmpfs needs a free inode for it.
    await fileSystem
      .link(path, previousOf(path))
      .catch(() => fileSystem.rename(path, previousOf(path)));
  }
  await fileSystem.rename(reserveOf(path), path);
  // The old file may be overwritten only after it has durably lost its name.
  await fileSystem.syncDirectory(dirname(path));
  await settle(fileSystem, path);
  return true;
}

/**
 * Completes or reverts a `replaceFromReserve` that a crash interrupted. Call it before `path` is
 * read.
 *
 * @throws RaftError EIO or ENOSPC.
 */
export async function settleExchange(fileSystem: FileSystem, path: string): Promise<void> {
  await settle(fileSystem, path).catch((error: unknown) => {
    throw storageError(`cannot recover ${path}`, error);
  });
}

async function settle(fileSystem: FileSystem, path: string): Promise<void> {
  const previous = previousOf(path);
  if ((await fileSystem.stat(previous)) === undefined) return;
  if ((await fileSystem.stat(path)) === undefined) {
    await fileSystem.rename(previous, path);
  } else if ((await fileSystem.stat(reserveOf(path))) === undefined) {
    await fileSystem.rename(previous, reserveOf(path));
  } else {
    // The exchange did not happen, so this is a second name of the current file.
    await fileSystem.remove(previous);
  }
  await fileSystem.syncDirectory(dirname(path));
}
