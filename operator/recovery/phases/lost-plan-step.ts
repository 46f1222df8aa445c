import { howToBringBack } from '../plan/restore-advice.ts';
import type { ObservedMember } from '../inventory/inventory.ts';
import type { RecoveryObservation } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { isLost, namesOf } from '../plan/survivors.ts';
import type { Decision } from './step-of.ts';

/**
 * Handles disks that an earlier recovery left in the middle of a plan, while this recovery has no
 * approved plan. Prepared disks are reverted, because their data is unchanged. If a disk has
 * committed the reset, an administrator must decide whether to continue or roll back.
 */
export function leftoverStep(observation: RecoveryObservation): Decision | undefined {
  const withReset = observation.inventory.members.filter(hasReset);
  const [first] = withReset;
  if (first === undefined) return undefined;
  const wait = (message: string): Decision => ({ state: 'Incomplete', message, plan: undefined });
  const committed = withReset.find(({ report }) => report?.reset?.phase !== 'PREPARED');
  if (committed !== undefined) {
    const hash = hashOn(committed);
    return wait(
      `${committed.name} has committed the reset of plan ${hash} from another recovery. ` +
        `Continue that recovery, or create a recovery with spec.approvedPlanHash: ${hash}. To ` +
        'undo the reset, also set spec.resolution: RollBack',
    );
  }
  const hash = hashOn(first);
  const unread = unreadMembers(observation);
  if (unread.length > 0) {
    return wait(
      `${namesOf(withReset)} is prepared for plan ${hash} of another recovery; ` +
        `${unreadMessage(observation, hash, unread)}. To give up a missing member and the data ` +
        'that only it holds, list it in spec.acceptMissing',
    );
  }
  const message = `reverting ${namesOf(withReset)}: plan ${hash} of another recovery was abandoned`;
  const call = callTo(
    'undo',
    { hash },
    withReset.filter((member) => hashOn(member) === hash),
  );
  return { state: 'Inventory', message, plan: undefined, call };
}

/**
 * Handles an approved plan that is not in the status and that no observed disk has committed.
 * Either the status was lost, or the plan never belonged to this recovery. Disks prepared for the
 * plan are reverted. The approval cannot be used, because the plan's expiry time is unknown.
 */
export function lostPlanStep(observation: RecoveryObservation): Decision {
  const { spec, inventory, status } = observation;
  const hash = spec.approvedPlanHash;
  const prepared = inventory.members.filter(
    (member) => hasReset(member) && hashOn(member) === hash,
  );
  const superseded = inventory.members.filter(({ report }) =>
    report?.supersededBy.endsWith(`.${hash}`),
  );
  const unread = unreadMembers(observation);
  const state = status.state ?? 'Inventory';
  if (unread.length > 0) {
    const message = unreadMessage(observation, hash, unread);
    return { state, message, plan: undefined };
  }
  const call = callTo('undo', { hash }, [...prepared, ...superseded]);
  if (call === undefined) return lostPlanEnd(observation);
  const message = `plan ${hash} is no longer in the status; reverting ${namesOf([...prepared, ...superseded])}`;
  return { state, message, plan: undefined, call };
}

function lostPlanEnd(observation: RecoveryObservation): Decision {
  const { spec, status, approvalRejection, group } = observation;
  const hash = spec.approvedPlanHash;
  if (spec.resolution === 'RollBack' || spec.resolution === 'Abort') {
    const message = `aborted by an administrator; no disk holds any part of plan ${hash}`;
    return { state: 'Aborted', message, plan: undefined };
  }
  if (group !== undefined) {
    const message = `no longer needed: the cluster has a leader with a quorum; no disk holds any part of plan ${hash}`;
    return { state: 'Aborted', message, plan: undefined };
  }
  const why =
    status.plan === undefined
      ? `plan ${hash} was approved, but this recovery has no such plan. Either the cluster has ` +
        "changed, or the recovery's status was lost. No disk holds any part of the plan, so " +
        'create a new recovery'
      : (approvalRejection?.message ??
        `plan ${hash} was approved, but the current plan is ${status.plan.hash}; no action ` +
          'is taken; create a new recovery');
  return { state: 'Failed', message: why, plan: status.plan, rejected: 'WrongHash' };
}

/**
 * Returns the members that could be survivors that committed the reset: their disks are unread, not
 * known to be lost, and not in acceptMissing. A member that was unreadable at planning time had to
 * be listed in acceptMissing, so it cannot be a survivor.
 */
function unreadMembers(observation: RecoveryObservation): readonly ObservedMember[] {
  const { inventory, spec } = observation;
  const voters = new Set(inventory.members.flatMap(({ report }) => report?.voters ?? []));
  return inventory.members.filter(
    ({ name, ordinal, votes, report }) =>
      (votes || voters.has(ordinal)) &&
      report === undefined &&
      !isLost(observation, name) &&
      !spec.acceptMissing.includes(name) &&
      (spec.survivors.length === 0 || spec.survivors.includes(name)),
  );
}

function unreadMessage(
  { inventory }: RecoveryObservation,
  hash: string,
  unread: readonly ObservedMember[],
): string {
  return (
    `waiting for ${namesOf(unread)}, which may have committed the reset of plan ${hash}: ` +
    howToBringBack(inventory, unread)
  );
}

/** Whether the disk records a planned reset. Corrupt disks are ignored, as they cannot be used. */
function hasReset({ report }: ObservedMember): boolean {
  return report?.reset !== undefined && report.corruption === '';
}

function hashOn({ report }: ObservedMember): string {
  return report?.reset?.planHash ?? '';
}
