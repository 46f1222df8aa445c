import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import type { AtomicClusterStatus } from '../../api/atomic-cluster.ts';
import { locationText } from '../../resources/backup-location.ts';

type Recorded = Pick<AtomicClusterStatus, 'backup' | 'watermark' | 'lineage'>;

/**
 * Names the newest complete backup of a cluster and what restoring it would lose, compared with
 * `plan` if there is one. Returns undefined if no backup is recorded.
 */
export function backupAlternative(
  { backup, watermark, lineage }: Recorded,
  plan: Pick<RecoveryPlan, 'lastLog'> | undefined,
): string | undefined {
  if (backup?.lastComplete === undefined) return undefined;
  const { name, location, index, counters, startedAt } = backup.lastComplete;
  const missing = (watermark?.commitIndex ?? 0) - index;
  const bound = missing > 0 ? ` (at least ${missing} committed log entries)` : '';
  const described =
    `the newest backup is ${name} in ${locationText(location)}, with ${counters} counters up to ` +
    `index ${index}; restoring it loses writes acknowledged after ${startedAt}${bound}`;
  // After an earlier recovery, the backup may hold a history that was given up.
  const isComparable = plan !== undefined && lineage?.sequence === 0;
  return isComparable ? `${described}; ${comparison(index, plan.lastLog.index)}` : described;
}

function comparison(backupIndex: number, planIndex: number): string {
  if (backupIndex > planIndex) {
    return `the backup is newer than the plan, whose log ends at index ${planIndex}`;
  }
  return `the plan keeps the log up to index ${planIndex}`;
}
