import { rootOf } from '../../../common/model/lineage-path.ts';
import type { RestoreStatus } from '../../api/cluster/backup-spec.ts';
import { clusterIdOf, lineageOf } from '../../observation/group/lineage.ts';
import type { Observed } from '../../observation/observed.ts';
import type { Plan } from '../plan/action.ts';
import { type ConditionState, condition } from './condition-state.ts';

/** Computes the condition Restored. It becomes True only when a server has loaded the data. */
export function restored(observed: Observed, plan: Plan): ConditionState | undefined {
  const { yes, no } = condition('Restored');
  const { spec, status, uid } = observed;
  const hasSource = spec.bootstrap?.restoreFrom !== undefined;
  const lineage = lineageOf(observed);
  if (lineage === undefined) {
    return hasSource || isUnderWay(observed, plan)
      ? unfinished(observed, plan)
      : notRestored(observed);
  }
  const clusterId = clusterIdOf(observed);
  if (uid !== undefined && clusterId === uid)
    return yes('Restored', resultText(status.restore ?? {}));
  if (!hasSource) return notRestored(observed);
  // A recovery may have filled empty volumes from a backup, and reports that itself.
  if (lineage !== rootOf(lineage)) return undefined;
  return no('Adopted', `the volumes already held the data of cluster ${clusterId ?? ''}`);
}

function isUnderWay({ status }: Observed, { operation, restoreFailure }: Plan): boolean {
  return operation?.type === 'Restore' || (restoreFailure ?? status.restore?.source) !== undefined;
}

function notRestored({ status }: Observed): ConditionState | undefined {
  const { no } = condition('Restored');
  const check = status.restore?.check;
  if (check === undefined) return undefined;
  return check.result === 'Empty'
    ? no('DestinationEmpty', `${check.destination} held no backups when the cluster was created`)
    : no(
        'NotRequested',
        `spec.bootstrap.ignoreBackupsFor skipped the check of ${check.destination}`,
      );
}

function unfinished(
  { spec }: Observed,
  { stalled, restoreFailure, operation }: Plan,
): ConditionState {
  const { no } = condition('Restored');
  if (stalled === undefined) {
    const idle = spec.paused ? 'spec.paused is set' : 'no server has loaded the data yet';
    return no('Restoring', operation?.message ?? idle);
  }
  const isOccupied = stalled.reason === 'ForeignDisks' || stalled.reason === 'CopiedVolumes';
  return no(restoreFailure ?? (isOccupied ? 'TargetNotEmpty' : 'Failed'), stalled.message);
}

function resultText(result: RestoreStatus): string {
  const { source, index, counters, raisedCounters, backupStartedAt, warnings = [] } = result;
  if (source === undefined) return 'the group started with the restored data';
  const time = backupStartedAt === undefined ? '' : `, taken at ${backupStartedAt}`;
  const text = `restored ${counters ?? 0} counters up to log index ${index ?? 0} from ${source}${time}`;
  const raised = raisedCounters === undefined ? [] : [`raised ${raisedCounters} of them`];
  return [text, ...raised, ...warnings.map((warning) => `warning: ${warning}`)].join('; ');
}
