// Decides when a pending backup starts.
import { isDeepStrictEqual } from 'node:util';
import type { Retention } from '../../common/backup/retention.ts';
import type { AtomicBackupObject } from '../api/atomic-backup.ts';
import { FINAL_STATES } from '../api/atomic-cluster-recovery.ts';
import { conditionOf } from '../api/conditions/condition.ts';
import { DATA_LOSS, isHibernating, recordedProblem } from '../api/conditions/recorded-problems.ts';
import { byAge } from '../controller/kubernetes-object.ts';
import { locationRejection, locationText } from '../resources/backup-location.ts';
import { isPending, isRunning, scheduledTimeOf } from './backup-object.ts';
import { failed, type BackupReason, type Transition } from './backup-status.ts';
import {
  hasCurrentBackup,
  isProvisional,
  originOf,
  type BackupView,
  type ClusterBackups,
  type ValidCluster,
} from './backup-view.ts';
import { onDemandNamesOf, retentionOf } from './retention.ts';

const NO_DESTINATION =
  'there is no destination: set spec.backup.destination of the cluster, or create a backup ' +
  'with spec.destination';

/** Returns the next state of a pending backup. At most one backup of a view becomes Running. */
export function admit(backup: AtomicBackupObject, view: BackupView): Transition {
  const { cluster } = view;
  if (isSuperseded(backup, view)) {
    const message =
      'this backup is skipped, because a later scheduled backup exists. Whether it ran ' +
      'before was not recorded';
    return { phase: 'Unknown', reason: 'Superseded', message };
  }
  if (cluster === 'missing') {
    const cause = `this namespace has no AtomicCluster ${backup.spec?.clusterName ?? ''}`;
    return pending('ClusterNotFound', `${cause}: create it, or delete this backup`);
  }
  if (cluster === 'invalid') return notReady('has an invalid spec: see its Stalled condition');
  return admitTo(backup, { ...view, cluster });
}

function admitTo(backup: AtomicBackupObject, { cluster, backups }: ClusterBackups): Transition {
  const destination = backup.spec?.destination ?? cluster.spec.backup?.destination;
  if (destination === undefined) return failed('DestinationInvalid', NO_DESTINATION);
  const rejection = locationRejection(destination);
  if (rejection !== undefined) return failed('DestinationInvalid', rejection);
  const obstacle = obstacleOf(cluster) ?? leaderObstacleOf(cluster);
  if (obstacle !== undefined) return notReady(obstacle);
  const mayStart = (one: AtomicBackupObject): boolean =>
    isRunning(one) || scheduledTimeOf(one) === undefined || !isProvisional(cluster);
  if (!mayStart(backup)) return notReady('has a recovery that can still be rolled back');
  const first = firstInLine(backups.filter(mayStart), backup);
  if (first !== backup) return pending('Queued', `waiting for the backup ${first.metadata.name}`);
  return {
    phase: 'Running',
    reason: 'Running',
    message: `backing up to ${locationText(destination)}`,
    fields: { clusterID: cluster.status.clusterID, ...originOf(cluster), destination },
  };
}

/** Returns why a cluster is not backed up until something other than an election happens. */
export function obstacleOf({ metadata, spec, status }: ValidCluster): string | undefined {
  if (metadata.deletionTimestamp !== undefined) return 'is being deleted';
  if (spec.paused) return 'is paused: set spec.paused to false';
  if (isHibernating({ spec, status })) return 'is hibernated: set spec.hibernate to false';
  return status.clusterID === undefined ? 'has not started yet' : undefined;
}

/**
 * Returns which backups the Job of a running backup keeps, or undefined if it deletes none.
 * While the cluster may have lost data, an old backup can be the only intact copy. The same holds
 * during and after a recovery, and after an upgrade, until a first backup is complete. A plan that
 * awaits approval may name any backup as its source.
 */
export function keepOf(backup: AtomicBackupObject, view: ClusterBackups): Retention | undefined {
  if (hasUnfinishedRecovery(view)) return undefined;
  const { spec, status } = backup;
  const policy = view.cluster.spec.backup;
  const followsPolicy =
    spec?.destination === undefined && isDeepStrictEqual(status?.destination, policy?.destination);
  const isIntact = integrityProblemOf(view.cluster) === undefined;
  if (policy === undefined || !followsPolicy || !isIntact || !hasCurrentBackup(view))
    return undefined;
  return { ...retentionOf(policy), onDemandNames: onDemandNamesOf(view, policy) };
}

/** Returns the kind of a problem because of which the cluster may have lost data. */
export function integrityProblemOf({ status }: ValidCluster): string | undefined {
  return recordedProblem(status, ...DATA_LOSS)?.kind;
}

function hasUnfinishedRecovery({ recoveries = [] }: ClusterBackups): boolean {
  return recoveries.some(({ status }) => !FINAL_STATES.has(status?.state ?? 'Detected'));
}

function leaderObstacleOf({ status }: ValidCluster): string | undefined {
  // The Job may reach the members that the operator cannot.
  const mayLead =
    status.leader !== undefined || conditionOf(status, 'Ready')?.reason === 'MembersUnreachable';
  return mayLead ? undefined : 'has no leader: see its Ready condition';
}

function firstInLine(
  backups: readonly AtomicBackupObject[],
  fallback: AtomicBackupObject,
): AtomicBackupObject {
  return backups.find(isRunning) ?? backups.filter(isPending).toSorted(byAge)[0] ?? fallback;
}

/**
 * Scheduled backups that lack their annotations are not recognized as restored. If all of them ran,
 * retention would replace the history with copies of the present.
 */
function isSuperseded(backup: AtomicBackupObject, { backups, nowMs }: BackupView): boolean {
  const timeMs = scheduledTimeOf(backup);
  const others = backups.flatMap((one) => scheduledTimeOf(one) ?? []);
  return timeMs !== undefined && others.some((otherMs) => otherMs > timeMs && otherMs <= nowMs);
}

function pending(reason: BackupReason, message: string): Transition {
  return { phase: 'Pending', reason, message };
}

function notReady(obstacle: string): Transition {
  return pending('ClusterNotReady', `the cluster ${obstacle}`);
}
