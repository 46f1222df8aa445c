// Tools such as Velero recreate an AtomicBackup with its annotations, but with a new UID and usually
// no status. If it ran again, its name would select newer data than before.
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { ANNOTATIONS } from '../api/names.ts';
import { isUnfinished } from './backup-object.ts';
import type { Transition } from './backup-status.ts';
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

/** Returns the final state of a restored object, unless its status already has an outcome. */
export function restoredOutcome(backup: AtomicBackupObject): Transition | undefined {
  if (!isRestored(backup) || !isUnfinished(backup)) return undefined;
  const restored = 'this object was restored, so it does not run again';
  const original = originalBackupOf(backup);
  if (original === undefined) {
    const message =
      `${restored}. It names no stored backup. For a recovery, select a backup by its time, ` +
      'or create another backup';
    return { phase: 'Unknown', reason: 'Restored', message };
  }
  const message =
    `${restored}. The original object had completed the stored backup ${original}. A ` +
    "recovery can select that backup by this object's name, unless retention has deleted " +
    'the backup';
  return { phase: 'Complete', reason: 'Restored', message };
}

/** Returns the merge patch for the annotations that outlast a restore, unless they are current. */
export function annotationsPatch(
  backup: AtomicBackupObject,
): Readonly<Record<string, string | null>> | undefined {
  if (isRestored(backup)) return undefined;
  const { name, uid = '', annotations = {} } = backup.metadata;
  const { phase, location } = backup.status ?? {};
  const desired = {
    [ANNOTATIONS.request]: `${name}/${uid}`,
    [ANNOTATIONS.storedAs]: phase === 'Complete' ? storedNameOf(location) : null,
  };
  const isCurrent = Object.entries(desired).every(
    ([key, value]) => (annotations[key] ?? null) === value,
  );
  return isCurrent ? undefined : desired;
}
