import { storageError } from '../storage-error.ts';

/**
 * Returns the result of a check that reads a file, or false if the file is missing or unreadable.
 *
 * @throws RaftError EAGAIN if no file descriptor is free, which says nothing about the file.
 */
export async function isIntact(path: string, check: () => Promise<boolean>): Promise<boolean> {
  try {
    return await check();
  } catch (cause) {
    const error = storageError(`cannot verify ${path}`, cause);
    if (error.code === 'EAGAIN') throw error;
    return false;
  }
}
