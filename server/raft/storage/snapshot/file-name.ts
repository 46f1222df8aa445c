import { RaftError } from '../../../../common/model/error.ts';

/**
 * Rejects reserved names and names that could escape the snapshot directory.
 *
 * @throws RaftError EINVAL.
 */
export function checkFileName(name: string): void {
  const plain = /^[A-Za-z0-9._-]{1,255}$/.test(name);
  if (plain && name !== '.' && name !== '..' && !name.startsWith('__raft_')) return;
  throw new RaftError(
    'EINVAL',
    `"${name.slice(0, 100)}" is not a valid snapshot file name; use letters, digits, ".", "_" and "-"`,
  );
}
