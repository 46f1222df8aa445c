import type {
  RecoveryPlan,
  RecoveryReplica,
  RecoveryStatus,
} from '../../api/atomic-cluster-recovery.ts';
import { classify } from '../inventory/classify.ts';
import type { Inventory } from '../inventory/inventory.ts';
import type { ResetCall } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { isWithin } from '../plan/survivors.ts';

/** States in which the member's data is certainly gone. */
const LOST: readonly RecoveryReplica['state'][] = ['Lost', 'Empty'];

/**
 * Returns the call that readmits members superseded by a plan that was rolled back while they were
 * unreachable. They belong to the active lineage, but only the operator can know that.
 */
export function readmitCall(
  recoveries: readonly { readonly status?: RecoveryStatus }[],
  inventory: Inventory,
): ResetCall | undefined {
  for (const { status: { plan, state } = {} } of recoveries) {
    // If the cluster has moved to a later lineage, the members stay superseded.
    if (plan === undefined || plan.lineage !== inventory.lineage) continue;
    const superseded = inventory.members.filter(
      ({ report }) => report?.supersededBy === plan.newLineage,
    );
    if (superseded.length > 0 && isRolledBack(plan, state, inventory))
      return callTo('undo', plan, superseded);
  }
  return undefined;
}

/**
 * Whether all survivors are back in the old lineage and no member is in the new one. Both checks
 * are needed, because an old copy of one survivor's volume may have been restored while the others
 * continued. In state RolledBack, survivors that have lost their disks are not waited for.
 */
function isRolledBack(
  { survivors, lineage, newLineage }: RecoveryPlan,
  state: RecoveryStatus['state'],
  inventory: Inventory,
): boolean {
  const { members } = inventory;
  if (members.some(({ report }) => isWithin(report?.lineage ?? '', newLineage))) return false;
  return survivors.every((survivor) => {
    const member = members.find(({ name }) => name === survivor);
    const { report } = member ?? {};
    if (report?.lineage === lineage && report.reset === undefined) return true;
    if (state !== 'RolledBack') return false;
    return member === undefined || LOST.includes(classify(inventory, member).state);
  });
}
