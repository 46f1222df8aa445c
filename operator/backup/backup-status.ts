import { ATOMIC_BACKUP, type AtomicBackupObject, type BackupStatus } from '../api/atomic-backup.ts';
import type { BACKUP_CONDITIONS } from '../api/conditions/condition-reasons.ts';
import type { RecordedEvent } from '../controller/event-recorder.ts';
import { typeMetaOf } from '../controller/kubernetes-object.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import { mergeConditions, type NewCondition } from '../controller/status-writer.ts';
import { completionOf } from './backup-object.ts';

/** Reasons that need attention although the backup has not failed. */
const WARNINGS: readonly BackupReason[] = ['ClusterNotFound', 'CannotStart', 'Retrying'];

export type BackupReason = keyof typeof BACKUP_CONDITIONS.Complete.reasons;

/** The next state of a backup. */
export type Transition = {
  readonly phase: NonNullable<BackupStatus['phase']>;
  readonly reason: BackupReason;
  readonly message: string;
  /** Fields to set. The others keep their values. */
  readonly fields?: Omit<BackupStatus, 'phase' | 'conditions'>;
};

export function failed(reason: BackupReason, message: string): Transition {
  return { phase: 'Failed', reason, message };
}

/** Returns the status of a backup after a transition at `nowMs`, in milliseconds since the epoch. */
export function statusAfter(
  { metadata, status }: AtomicBackupObject,
  transition: Transition,
  nowMs: number,
): BackupStatus {
  const observedGeneration = metadata.generation ?? 0;
  const current = conditionsOf(transition).map((one) => ({ ...one, observedGeneration }));
  const conditions = mergeConditions(status?.conditions ?? [], current, timestamp(new Date(nowMs)));
  const { phase, fields } = transition;
  return { ...status, ...fields, observedGeneration, phase, conditions: [...conditions] };
}

/** Without Reconciling and Stalled, tools that use kstatus would consider every backup ready. */
function conditionsOf({ phase, reason, message }: Transition): readonly NewCondition[] {
  const status = phase === 'Complete' ? 'True' : 'False';
  const complete = { type: 'Complete', status, reason, message } as const;
  switch (phase) {
    case 'Pending':
    case 'Running':
      return [complete, { type: 'Reconciling', status: 'True', reason: 'InProgress', message }];
    case 'Failed':
      return [complete, { type: 'Stalled', status: 'True', reason: 'Failed', message }];
    case 'Unknown':
      return [{ ...complete, status: 'Unknown' }];
    case 'Complete':
    case 'Expired':
      return [complete];
  }
}

/** Returns the event for a transition, or undefined if it changes neither phase nor reason. */
export function backupEvent(
  backup: AtomicBackupObject,
  { phase, reason, message }: Transition,
): RecordedEvent | undefined {
  if (backup.status?.phase === phase && completionOf(backup)?.reason === reason) return undefined;
  return {
    regarding: { ...backup, ...typeMetaOf(ATOMIC_BACKUP) },
    type: phase === 'Failed' || WARNINGS.includes(reason) ? 'Warning' : 'Normal',
    reason: `Backup${phase === 'Running' ? reason : phase}`,
    action: 'Backup',
    note: message,
  };
}
