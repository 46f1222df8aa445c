import type { FileSystem } from './fs/file-system.ts';
import { hasDurableMark } from './log/durable-mark.ts';

/** The cause and the consequence, for a directory for which `hasLostDurableMark` holds. */
export const LOST_MARK_MESSAGE =
  'log/durable is missing or invalid, so the end of the log cannot be verified and acknowledged ' +
  'writes may be missing from it; compare it with the other members';

/**
 * Returns whether a data directory should have a durable mark but has no valid one, so that lost
 * entries at the end of its log look like a torn write. A server saves the mark before it creates
 * identity.json; braft writes neither. An unreadable mark counts as lost.
 */
export async function hasLostDurableMark(
  fileSystem: FileSystem,
  dataPath: string,
): Promise<boolean> {
  if ((await fileSystem.stat(`${dataPath}/identity.json`)) === undefined) return false;
  return !(await hasDurableMark(fileSystem, `${dataPath}/log`).catch(() => false));
}
