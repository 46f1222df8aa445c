import { posix } from 'node:path';
import type { BackupLocation } from '../api/cluster/backup-spec.ts';

/** Returns the name of a backup within its destination, or an empty string without a location. */
export function storedNameOf({ s3, volume }: BackupLocation = {}): string {
  return posix.basename(s3?.url ?? volume?.path ?? '');
}
