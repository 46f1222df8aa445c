// Tools such as Velero recreate an AtomicBackup with its annotations, but with a new UID and no
// status. If it ran again, its name would select newer data than before.
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { ANNOTATIONS } from '../api/names.ts';
import { storedNameOf } from './stored-name.ts';

/** Returns whether the object was recreated. A copy under another name is a new request. */
export function isRestored({ metadata }: AtomicBackupObject): boolean {
  const [name, uid] = metadata.annotations?.[ANNOTATIONS.request]?.split('/') ?? [];
  return name === metadata.name && uid !== metadata.uid;
}

/** Returns the stored name of the backup that the original of a restored object had completed. */
export function originalBackupOf(backup: AtomicBackupObject): string | undefined {
  const name = backup.metadata.annotations?.[ANNOTATIONS.storedAs] ?? '';
  return isRestored(backup) && /^[\w.-]{1,253}$/.test(name) ? name : undefined;
}

/** Returns the merge patch for the annotations that outlast a restore, unless they are current. */
export function annotationsPatch(
  backup: AtomicBackupObject,
): Readonly<Record<string, string | null>> | undefined {
  if (isRestored(backup)) return undefined;
  const { name, uid = '', annotations = {} } = backup.metadata;
  const desired = {
    [ANNOTATIONS.request]: `${name}/${uid}`,
    [ANNOTATIONS.storedAs]: storedNameOf(backup.status?.location) || null,
  };
  const isCurrent = Object.entries(desired).every(
    ([key, value]) => (annotations[key] ?? null) === value,
  );
  return isCurrent ? undefined : desired;
}
