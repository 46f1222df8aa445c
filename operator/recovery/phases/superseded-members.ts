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

/** What the member held is gone for certain. */
const LOST: readonly RecoveryReplica['state'][] = ['Lost', 'Empty'];

/**
 * Members that a plan has turned away which is not in force any more: it was taken back while they
 * could not be reached. They belong to the group that goes on, and nobody but the operator can know.
 */
export function turnedAwayCall(
  recoveries: readonly { readonly status?: RecoveryStatus }[],
  inventory: Inventory,
): ResetCall | undefined {
  for (const { status: { plan, state } = {} } of recoveries) {
    // A later history turns them away for good, whatever became of this plan.
    if (plan === undefined || plan.lineage !== inventory.lineage) continue;
    const away = inventory.members.filter(({ report }) => report?.supersededBy === plan.newLineage);
    if (away.length > 0 && isTakenBack(plan, state, inventory)) return callTo('undo', plan, away);
  }
  return undefined;
}

/**
 * Who has begun the new history is seen in the old one, and nobody in the new one: an old copy of a
 * survivor's volume may have been put back while others went on. After a roll-back those of them that
 * have lost their disks are not waited for.
 */
function isTakenBack(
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
