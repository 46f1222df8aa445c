import { howToBringBack } from '../plan/restore-advice.ts';
import type { SeenMember } from '../inventory/inventory.ts';
import type { RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { stepOf } from './step-of.ts';
import { isLost, namesOf } from '../plan/survivors.ts';

/**
 * Handles disks that an earlier recovery left in the middle of a plan, while this recovery has no
 * approved plan. Prepared disks are reverted, because their data is unchanged. If a disk has
 * committed the reset, an administrator must decide whether to continue or roll back.
 */
export function leftoverStep(look: RecoveryLook): RecoveryStep | undefined {
  const marked = look.inventory.members.filter(isMarked);
  const [first] = marked;
  if (first === undefined) return undefined;
  const wait = (message: string): RecoveryStep =>
    stepOf(look, { state: 'Incomplete', message, plan: undefined });
  const over = marked.find(({ report }) => report?.reset?.phase !== 'PREPARED');
  if (over !== undefined) {
    const hash = hashOn(over);
    return wait(
      `${over.name} has committed the reset of plan ${hash} from another recovery; continue ` +
        `that recovery, or create one with approvedPlanHash ${hash} (and resolution RollBack ` +
        'to roll back)',
    );
  }
  const hash = hashOn(first);
  const hidden = hiddenMembers(look);
  if (hidden.length > 0) {
    return wait(
      `${namesOf(marked)} is prepared for plan ${hash} of another recovery; ` +
        `${hiddenMessage(look, hash, hidden)}, or list it in acceptMissing`,
    );
  }
  const message = `reverting ${namesOf(marked)}: plan ${hash} of another recovery was abandoned`;
  const call = callTo(
    'undo',
    { hash },
    marked.filter((member) => hashOn(member) === hash),
  );
  return stepOf(look, { state: 'Inventory', message, plan: undefined, call });
}

/**
 * Handles an approved plan that is not in the status and that no observed disk has committed.
 * Either the status was lost, or the plan never belonged to this recovery. Disks prepared for the
 * plan are reverted. The approval cannot be used, because the plan's expiry time is unknown.
 */
export function lostPlanStep(look: RecoveryLook): RecoveryStep {
  const { spec, inventory, status } = look;
  const hash = spec.approvedPlanHash;
  const mine = inventory.members.filter((member) => isMarked(member) && hashOn(member) === hash);
  const turnedAway = inventory.members.filter(({ report }) =>
    report?.supersededBy.endsWith(`.${hash}`),
  );
  const hidden = hiddenMembers(look);
  const state = status.state ?? 'Inventory';
  if (hidden.length > 0) {
    const message = hiddenMessage(look, hash, hidden);
    return stepOf(look, { state, message, plan: undefined });
  }
  const call = callTo('undo', { hash }, [...mine, ...turnedAway]);
  if (call === undefined) return lostPlanEnd(look);
  const message = `plan ${hash} is no longer in the status; reverting ${namesOf([...mine, ...turnedAway])}`;
  return stepOf(look, { state, message, plan: undefined, call });
}

function lostPlanEnd(look: RecoveryLook): RecoveryStep {
  const { spec, status, approvalRefusal, group } = look;
  const hash = spec.approvedPlanHash;
  if (spec.resolution === 'RollBack' || spec.resolution === 'Abort') {
    const message = `aborted by an administrator; no disk holds any part of plan ${hash}`;
    return stepOf(look, { state: 'Aborted', message, plan: undefined });
  }
  if (group !== undefined) {
    const message = `no longer needed: the cluster has a leader with a quorum; no disk holds any part of plan ${hash}`;
    return stepOf(look, { state: 'Aborted', message, plan: undefined });
  }
  const why =
    status.plan === undefined
      ? `plan ${hash} was approved, but this recovery has no such plan: the observed state ` +
        'changed, or the status was lost; no disk holds any part of it; create a new recovery'
      : (approvalRefusal?.message ??
        `plan ${hash} was approved, but the current plan is ${status.plan.hash}; no action ` +
          'is taken; create a new recovery');
  return stepOf(look, { state: 'Failed', message: why, plan: status.plan, refused: 'WrongHash' });
}

/**
 * Returns the members that could be survivors that committed the reset: their disks are unread, not
 * known to be lost, and not in acceptMissing. A member that was unreadable at planning time had to
 * be listed in acceptMissing, so it cannot be a survivor.
 */
function hiddenMembers({ inventory, spec, ...look }: RecoveryLook): readonly SeenMember[] {
  const voters = new Set(inventory.members.flatMap(({ report }) => report?.voters ?? []));
  return inventory.members.filter(
    ({ name, ordinal, votes, report }) =>
      (votes || voters.has(ordinal)) &&
      report === undefined &&
      !isLost({ inventory, spec, ...look }, name) &&
      !spec.acceptMissing.includes(name) &&
      (spec.survivors.length === 0 || spec.survivors.includes(name)),
  );
}

function hiddenMessage(
  { inventory }: RecoveryLook,
  hash: string,
  hidden: readonly SeenMember[],
): string {
  return (
    `waiting for ${namesOf(hidden)}, which may have committed the reset of plan ${hash}: ` +
    `${howToBringBack(inventory, hidden)}`
  );
}

/** Whether the disk records a planned reset. Corrupt disks are ignored, as they cannot be used. */
function isMarked({ report }: SeenMember): boolean {
  return report?.reset !== undefined && report.damage === '';
}

function hashOn({ report }: SeenMember): string {
  return report?.reset?.planHash ?? '';
}
