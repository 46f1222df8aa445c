import type { RestoreStatus } from '../../api/backup-spec.ts';
import { clusterIdOf, lineageOf } from '../../observation/lineage.ts';
import type { Observed } from '../../observation/observed.ts';
import type { Plan } from '../plan/action.ts';
import { type ConditionState, condition } from './condition-state.ts';

/** Computes the condition Restored. It becomes True only when a server has loaded the data. */
export function restored(observed: Observed, plan: Plan): ConditionState {
  const { yes, no } = condition('Restored');
  const { spec, status, uid } = observed;
  if (spec.bootstrap === undefined) {
    return no('NotRequested', 'spec.bootstrap.restoreFrom is not set');
  }
  if (lineageOf(observed) === undefined) return unfinished(observed, plan);
  const clusterId = clusterIdOf(observed);
  if (clusterId !== uid) {
    return no('Adopted', `the volumes already held the data of cluster ${clusterId ?? ''}`);
  }
  const message = resultText(status.restore ?? {});
  return yes('Restored', message);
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
  const { source, index, counters, backupStartedAt, warnings = [] } = result;
  if (source === undefined) return 'the group started with the restored data';
  const time = backupStartedAt === undefined ? '' : `, taken at ${backupStartedAt}`;
  const text = `restored ${counters ?? 0} counters up to log index ${index ?? 0} from ${source}${time}`;
  return [text, ...warnings.map((warning) => `warning: ${warning}`)].join('; ');
}
