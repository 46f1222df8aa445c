import { descendsFrom } from '../../../common/model/lineage-path.ts';
import type { RecoveryPlan, VerifiedBackup } from '../../api/atomic-cluster-recovery.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import type { Observed } from '../../observation/observed.ts';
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
    `the newest backup is ${name} in ${locationText(location)}, with ${counters} ${counters === 1 ? 'counter' : 'counters'} up to ` +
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

/** Returns a warning if the cluster's last backup, or one that a Job has found, is ahead of all survivors. */
export function newerBackup(
  { name, namespace, status }: Pick<Observed, 'name' | 'namespace' | 'status'>,
  found: VerifiedBackup | undefined,
  plan: Pick<RecoveryPlan, 'lineage' | 'lastLog' | 'backup'>,
): string | undefined {
  const backup = status.backup?.lastComplete ?? (found && { ...found, index: found.lastLog.index });
  if (backup === undefined || plan.backup !== undefined) return undefined;
  const { lineage = plan.lineage, index, location } = backup;
  const isNewer =
    lineage === plan.lineage ? index > plan.lastLog.index : !descendsFrom(plan.lineage, lineage);
  if (!isNewer) return undefined;
  const command = `kubectl atomic recover plan ${name} -n ${namespace} --from-backup ${selectorFor(backup)}`;
  return `the backup ${locationText(location)} has writes that all survivors lack; to use it, run ${command}`;
}

function selectorFor(backup: { readonly name: string } | { readonly selector: string }): string {
  return 'name' in backup ? backup.name : backup.selector;
}
