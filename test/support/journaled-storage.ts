import { JOURNAL_ID_BYTES } from '../../server/raft/encoding/journal-frame.ts';
import type { FileSystem } from '../../server/raft/storage/fs/file-system.ts';
import { Journal } from '../../server/raft/storage/journal.ts';
import { checkSettled } from '../../server/raft/storage/journal-recovery.ts';
import { journaledFileSystem } from '../../server/raft/storage/journaled-file-system.ts';
import {
  openStorage,
  type OpenStorage,
  type StorageOptions,
} from '../../server/raft/storage/open-storage.ts';

/** So small that it is written over again and again. */
const HALF_BYTES = 4_096;
const ID = new Uint8Array(JOURNAL_ID_BYTES).fill(7);

/** Opens a data directory as a server of several groups does: its log shares the syncs of a journal. */
export async function openJournaledStorage(
  disk: FileSystem,
  options: StorageOptions,
): Promise<OpenStorage> {
  const journal = await Journal.open(disk, '', { id: ID, halfBytes: HALF_BYTES });
  await checkSettled(disk, options.dataPath);
  const storage = await openStorage(journaledFileSystem(disk, '', journal), options);
  return {
    ...storage,
    close: async () => {
      await storage.close();
      await journal.close();
    },
  };
}
