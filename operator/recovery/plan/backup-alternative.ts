import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { AtomicClusterStatus } from '../../api/atomic-cluster.ts';
import { locationText } from '../../resources/backup-location.ts';

type Recorded = Pick<AtomicClusterStatus, 'backup' | 'watermark' | 'lineage' | 'historyConflict'>;

/**
 * Names the newest complete backup of a cluster and what restoring it would lose, compared with
 * `plan` if there is one. Returns undefined if no backup is recorded.
 */
export function backupAlternative(
  { backup, watermark, lineage, historyConflict }: Recorded,
  plan: Pick<RecoveryPlan, 'lastLog'> | undefined,
): string | undefined {
  if (backup?.lastComplete === undefined) return undefined;
  const { name, location, index, counters, startedAt } = backup.lastComplete;
  const missing = (watermark?.commitIndex ?? 0) - index;
  const bound = missing > 0 ? ` (at least ${missing} committed log entries)` : '';
  const described =
    `the newest backup is ${name} in ${locationText(location)}, with ${counters} counters up to ` +
    `index ${index}; restoring it loses writes acknowledged after ${startedAt}${bound}`;
  // After an earlier recovery or a conflict, the backup may hold a history that was given up.
  const hasOneHistory = lineage?.sequence === 0 && historyConflict === undefined;
  const isComparable = plan !== undefined && hasOneHistory;
  return isComparable ? `${described}; ${comparison(index, plan.lastLog.index)}` : described;
}

function comparison(backupIndex: number, planIndex: number): string {
  if (backupIndex > planIndex) {
    return `the backup is newer than the plan, whose log ends at index ${planIndex}`;
  }
  return `the plan keeps the log up to index ${planIndex}`;
}
