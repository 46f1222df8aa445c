import { ATOMIC_BACKUP, type AtomicBackupObject } from '../api/atomic-backup.ts';
import type { RecordedEvent } from '../controller/event-recorder.ts';
import { apiVersionOf } from '../controller/kubernetes-object.ts';
import { completionOf } from './backup-object.ts';
import type { BackupReason, Transition } from './backup-status.ts';

/** Reasons that need attention although the backup has not failed. */
const WARNINGS: readonly BackupReason[] = ['ClusterNotFound', 'CannotStart', 'Retrying'];

/** Returns the event for a transition, or undefined if it changes neither phase nor reason. */
export function backupEvent(
  backup: AtomicBackupObject,
  { phase, reason, message }: Transition,
): RecordedEvent | undefined {
  if (backup.status?.phase === phase && completionOf(backup)?.reason === reason) return undefined;
  return {
    regarding: { ...backup, apiVersion: apiVersionOf(ATOMIC_BACKUP), kind: ATOMIC_BACKUP.kind },
    type: phase === 'Failed' || WARNINGS.includes(reason) ? 'Warning' : 'Normal',
    reason: `Backup${phase === 'Running' ? reason : phase}`,
    action: 'Backup',
    note: message,
  };
}
