import { RaftError } from '../../../proto/model/error.ts';
import type { FileSystem } from './fs/file-system.ts';
import { REPLACE_MEMBER } from './storage-error.ts';

/**
 * Earlier builds shared one journal between the groups of a server. They wrote this file into a
 * group's data directory while part of its log was durable only in the journal.
 */
export const JOURNAL_ID_FILE = 'journal_id';

/**
 * Rejects a data directory whose log may lack acknowledged entries that only a journal holds.
 *
 * @throws RaftError EIO
 */
export async function rejectJournaledLog(fileSystem: FileSystem, dataPath: string): Promise<void> {
  if ((await fileSystem.stat(`${dataPath}/${JOURNAL_ID_FILE}`)) === undefined) return;
  throw new RaftError(
    'EIO',
    `the log in ${dataPath} depends on a shared journal, which this version cannot read; ` +
      `start the build that wrote it and stop it with SIGTERM, or ${REPLACE_MEMBER}`,
  );
}
