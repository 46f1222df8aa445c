import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  RESTORE_RECORD_FILE,
  RESTORE_REQUEST_FILE,
  restoreRequestSchema,
  type RestoreRequest,
} from '../../../proto/backup/manifest.ts';
import { unsealedJson } from '../../../proto/model/sealed-json.ts';

/**
 * Returns the restore that is staged in a data directory, or from which its server started.
 * Returns undefined if there is none or it is unreadable; the directory then counts as occupied.
 */
export async function previousRestore(dataPath: string): Promise<RestoreRequest | undefined> {
  // In this order, because a starting server renames the request to the record.
  return (await requestIn(dataPath, RESTORE_REQUEST_FILE)) ?? executedRestore(dataPath);
}

async function executedRestore(dataPath: string): Promise<RestoreRequest | undefined> {
  const hasData = await access(join(dataPath, 'identity.json')).then(
    () => true,
    () => false,
  );
  return hasData ? requestIn(dataPath, RESTORE_RECORD_FILE) : undefined;
}

async function requestIn(dataPath: string, name: string): Promise<RestoreRequest | undefined> {
  try {
    return restoreRequestSchema.parse(unsealedJson(await readFile(join(dataPath, name), 'utf8')));
  } catch {
    return undefined;
  }
}
