import { constants } from 'node:os';
import { RaftError, systemErrorCode, messageOf } from '../../../common/model/error.ts';

/** Whether a file system error means that blocks, inodes or a quota are exhausted. */
export function isOutOfSpace(error: unknown): boolean {
  // Node has no name for EDQUOT and reports its number instead.
  const codes = ['ENOSPC', 'EDQUOT', `Unknown system error -${constants.errno.EDQUOT}`];
  return codes.includes(systemErrorCode(error));
}

/** Whether a call failed because the process or the system has no free file descriptor. */
export function lacksDescriptors(error: unknown): boolean {
  return ['EMFILE', 'ENFILE'].includes(systemErrorCode(error));
}

/**
 * Converts a file system error to a RaftError. A lack of space becomes ENOSPC, a lack of file
 * descriptors becomes EAGAIN, and other errors become EIO.
 */
export function storageError(what: string, cause: unknown): RaftError {
  if (cause instanceof RaftError) return cause;
  if (lacksDescriptors(cause)) {
    const text = `${what}: ${messageOf(cause)}; raise the limit on open files`;
    return new RaftError('EAGAIN', text, { cause });
  }
  const code = isOutOfSpace(cause) ? 'ENOSPC' : 'EIO';
  return new RaftError(code, `${what}: ${messageOf(cause)}`, { cause });
}

/**
 * The remedy for a corrupt disk. It may hold the only copy of some entries even if there is a
 * leader, which older copies of disks can elect. Restoring an older copy is unsafe, because it
 * lacks the member's later votes and acknowledged entries.
 */
export const REPLACE_MEMBER =
  'keep this disk, which may hold the only copy of some writes; if the other members have a ' +
  'leader, remove this member from the group and add it again with another, empty directory';

/** Returns the EIO error for a corrupt file, including the remedy. */
export function corruptFile(path: string, problem: string, cause?: unknown): RaftError {
  return new RaftError('EIO', `${path} is corrupt: ${problem}; ${REPLACE_MEMBER}`, { cause });
}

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
