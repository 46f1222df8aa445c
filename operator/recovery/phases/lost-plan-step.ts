import { howToBringBack } from '../plan/restore-advice.ts';
import type { SeenMember } from '../inventory/inventory.ts';
import type { RecoveryLook, RecoveryStep } from '../recovery-observation.ts';
import { callTo } from './reset-call.ts';
import { stepOf } from './step-of.ts';
import { isLost, namesOf } from '../plan/survivors.ts';

/**
 * Disks are in the middle of a plan although nobody has approved one here: another recovery left them
 * so and is gone. Prepared ones are opened again, for nothing was changed on them. What has gone over
 * is left to a person, who alone can say which way it goes.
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
      `${over.name} has gone over by plan ${hash} of another recovery: go on with that one, or make one with approvedPlanHash ${hash}, and resolution RollBack to go back`,
    );
  }
  const hash = hashOn(first);
  const hidden = hiddenMembers(look);
  if (hidden.length > 0) {
    return wait(
      `${namesOf(marked)} is prepared for plan ${hash} of another recovery; ${hiddenMessage(look, hash, hidden)}, or name it in acceptMissing`,
    );
  }
  const message = `opening ${namesOf(marked)} again: plan ${hash} of another recovery was given up`;
  const call = callTo(
    'undo',
    { hash },
    marked.filter((member) => hashOn(member) === hash),
  );
  return stepOf(look, { state: 'Inventory', message, plan: undefined, call });
}

/**
 * A plan is approved, the status does not hold it, and no disk that is seen has gone over to it: it
 * was lost with the status, or never was one of this recovery. What is prepared for it is opened
 * again, and the approval is used up: whether the plan had expired is not known any more.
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
  const message = `plan ${hash} is not known here any more: opening ${namesOf([...mine, ...turnedAway])} again`;
  return stepOf(look, { state, message, plan: undefined, call });
}

function lostPlanEnd(look: RecoveryLook): RecoveryStep {
  const { spec, status, approvalRefusal, group } = look;
  const hash = spec.approvedPlanHash;
  if (spec.resolution === 'RollBack' || spec.resolution === 'Abort') {
    const message = `given up by a person; nothing of plan ${hash} is on any disk`;
    return stepOf(look, { state: 'Aborted', message, plan: undefined });
  }
  if (group !== undefined) {
    const message = `not needed any more: a member leads with a quorum; nothing of plan ${hash} is on any disk`;
    return stepOf(look, { state: 'Aborted', message, plan: undefined });
  }
  const why =
    status.plan === undefined
      ? `plan ${hash} was approved, but this recovery holds no such plan: its facts had changed, or the status was lost; nothing of it is on any disk: make another recovery`
      : (approvalRefusal?.message ??
        `plan ${hash} was approved, but the plan is ${status.plan.hash}: nothing is done; make another recovery`);
  return stepOf(look, { state: 'Failed', message: why, plan: status.plan, refused: 'WrongHash' });
}

/**
 * Members that may be survivors which have gone over: nobody has read their disk, it is not known to
 * be gone, and no person gave it up. Every member that could not be read when a plan was made had
 * to be given up by name for it.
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
  return `waiting for ${namesOf(hidden)}, which may have gone over by plan ${hash}: ${howToBringBack(inventory, hidden)}`;
}

/** A disk that cannot be used is nobody's concern any more. */
function isMarked({ report }: SeenMember): boolean {
  return report?.reset !== undefined && report.damage === '';
}

function hashOn({ report }: SeenMember): string {
  return report?.reset?.planHash ?? '';
}
