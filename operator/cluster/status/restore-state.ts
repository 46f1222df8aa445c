import { rootOf } from '../../../common/model/lineage-path.ts';
import type { RestoreStatus } from '../../api/cluster/backup-spec.ts';
import type { RestoreState } from '../../api/cluster/restore-states.ts';
import { clusterIdOf, lineageOf } from '../../observation/group/lineage.ts';
import type { Observed } from '../../observation/observed.ts';
import type { Plan } from '../plan/action.ts';

/** Returns `status.restore` with its state, which is Restored only once a server has loaded the data. */
export function restoreStatusOf(
  observed: Observed,
  plan: Plan,
  isStalled: boolean,
): RestoreStatus | undefined {
  const lineage = lineageOf(observed);
  const state =
    lineage === undefined ? unfinished(observed, plan, isStalled) : resultOf(observed, lineage);
  const restore = { ...observed.status.restore, state };
  return Object.values(restore).some((value) => value !== undefined) ? restore : undefined;
}

function resultOf(observed: Observed, lineage: string): RestoreState | undefined {
  const { spec, uid } = observed;
  if (uid !== undefined && clusterIdOf(observed) === uid) return 'Restored';
  // A recovery may have filled empty volumes from a backup, and reports that itself.
  const isAdopted = spec.bootstrap?.restoreFrom !== undefined && lineage === rootOf(lineage);
  return isAdopted ? 'Adopted' : undefined;
}

function unfinished(observed: Observed, plan: Plan, isStalled: boolean): RestoreState | undefined {
  if (!isUnderWay(observed, plan)) return undefined;
  if (!isStalled) return 'Restoring';
  const { kind } = plan.blockedBy ?? {};
  const isOccupied = kind === 'ForeignDisks' || kind === 'CopiedVolumes';
  return plan.restoreFailure ?? (isOccupied ? 'TargetNotEmpty' : 'Failed');
}

function isUnderWay({ spec, status }: Observed, { operation, restoreFailure }: Plan): boolean {
  const evidence = spec.bootstrap?.restoreFrom ?? restoreFailure ?? status.restore?.source;
  return evidence !== undefined || operation?.type === 'Restore';
}
