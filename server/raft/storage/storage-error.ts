import { RaftError, systemErrorCode, messageOf } from '../../../proto/model/error.ts';

/** Whether a call failed because the process or the system has no free file descriptor. */
export function lacksDescriptors(error: unknown): boolean {
  return ['EMFILE', 'ENFILE'].includes(systemErrorCode(error));
}

/**
 * Converts a file system error to a RaftError. ENOSPC is preserved, a lack of file descriptors
 * becomes EAGAIN, and other errors become EIO.
 */
export function storageError(what: string, cause: unknown): RaftError {
  if (cause instanceof RaftError) return cause;
  if (lacksDescriptors(cause)) {
    const text = `${what}: ${messageOf(cause)}; raise the limit on open files`;
    return new RaftError('EAGAIN', text, { cause });
  }
  const code = systemErrorCode(cause) === 'ENOSPC' ? 'ENOSPC' : 'EIO';
  return new RaftError(code, `${what}: ${messageOf(cause)}`, { cause });
}

/**
 * The remedy for a corrupt disk. Restoring an older copy is unsafe, because it lacks the member's
 * later votes and acknowledged entries.
 */
export const REPLACE_MEMBER = 'remove this member from the group, wipe its disk and add it again';

/** Returns the EIO error for a corrupt file, including the remedy. */
export function corruptFile(path: string, problem: string, cause?: unknown): RaftError {
  return new RaftError('EIO', `${path} is corrupt: ${problem}; ${REPLACE_MEMBER}`, { cause });
}
