import type { AtomicBackupObject } from '../../api/atomic-backup.ts';

/** Formats the phase of a backup, with the reason and message of its condition, as one line. */
export function phaseLine({ status }: AtomicBackupObject): string {
  const { phase = 'Pending', conditions = [] } = status ?? {};
  const complete = conditions.find(({ type }) => type === 'Complete');
  if (complete === undefined) return `${phase}: the operator has not reconciled this backup yet`;
  const { reason, message } = complete;
  return reason === phase ? `${phase}: ${message}` : `${phase} (${reason}): ${message}`;
}
