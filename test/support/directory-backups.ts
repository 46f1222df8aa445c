// Saves, verifies and stages small backups in directories.
import { Readable } from 'node:stream';
import type { BackupManifest, BackupSource } from '../../proto/backup/manifest.ts';
import { saveBackup, stageBackup, verifyBackup } from '../../server/cli/backup/backup.ts';
import {
  directoryReader,
  directoryWriter,
  stagingWriter,
} from '../../server/cli/backup/directory-store.ts';

export const POSITION = { group: 'G', lastIncludedIndex: 12, lastIncludedTerm: 3 };

export function sourceOf(text: string): BackupSource {
  const bytes = Readable.from([Buffer.from(text)]);
  const description = { ...POSITION, consistency: 'linearizable' } as const;
  return { description, files: [{ name: 'data', bytes }] };
}

export async function save(to: string, text = '1 2\n'): Promise<BackupManifest> {
  return saveBackup(sourceOf(text), await directoryWriter(to));
}

export const verify = (from: string) => verifyBackup(directoryReader(from));

export async function stage(from: string, dataPath: string): Promise<void> {
  const request = { ...(await verify(from)), restoreId: 'first', source: from };
  await using writer = await stagingWriter(dataPath);
  await stageBackup(directoryReader(from), writer, request);
}
