import type { AtomicBackupObject, BackupStatus } from '../api/atomic-backup.ts';
import type { BACKUP_CONDITIONS } from '../api/condition-reasons.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import { mergeConditions, type NewCondition } from '../controller/status-writer.ts';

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
    case 'Complete':
    case 'Expired':
      return [complete];
  }
}
