import { dirname } from 'node:path/posix';
import type { FileSystem } from '../fs/file-system.ts';
import { isOutOfSpace, storageError } from '../storage-error.ts';

/** Any content makes the file system allocate a block, and every metadata file fits in one. */
const PLACEHOLDER = new Uint8Array(512);

const reserveOf = (path: string): string => `${path}.reserve`;
const previousOf = (path: string): string => `${path}.previous`;

/**
 * Creates PATH.reserve, which holds an inode and a block so that the small file at `path` can be
 * replaced on a full volume. Its content is never read. Does nothing if the volume is already full.
 * Must not run while `path` is being replaced.
 *
 * @throws RaftError EIO.
 */
export async function keepReserve(fileSystem: FileSystem, path: string): Promise<void> {
  try {
    await completeExchange(fileSystem, path);
    if (((await fileSystem.stat(reserveOf(path)))?.size ?? 0) > 0) return;
    const file = await fileSystem.open(reserveOf(path), 'create');
    try {
      file.writeNow(PLACEHOLDER, 0);
    } finally {
      await file.close();
    }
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
  await completeExchange(fileSystem, path);
  if ((await fileSystem.stat(reserveOf(path))) === undefined) return false;
  const file = await fileSystem.open(reserveOf(path), 'write');
  try {
    file.writeNow(bytes, 0);
    await file.truncate(bytes.length);
    await file.sync();
  } finally {
    await file.close();
  }
  await fileSystem.link(path, previousOf(path)).catch(() => {
    // Without hard links, or without an old file, the reserve is used up.
  });
  await fileSystem.rename(reserveOf(path), path);
  // The old file may be overwritten only after it has durably lost its name.
  await fileSystem.syncDirectory(dirname(path));
  await completeExchange(fileSystem, path);
  return true;
}

/** Performs the last step of `replaceFromReserve`, which a crash may have interrupted. */
async function completeExchange(fileSystem: FileSystem, path: string): Promise<void> {
  if ((await fileSystem.stat(previousOf(path))) === undefined) return;
  if ((await fileSystem.stat(reserveOf(path))) === undefined) {
    await fileSystem.rename(previousOf(path), reserveOf(path));
  } else {
    // The exchange did not happen, so this is a second name of the current file.
    await fileSystem.remove(previousOf(path));
  }
  await fileSystem.syncDirectory(dirname(path));
}
