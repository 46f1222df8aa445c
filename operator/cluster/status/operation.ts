// Chooses `status.operation`. The cluster can be busy or held up while the planner has nothing to do.
import { PROBLEMS } from '../../api/conditions/problem-kinds.ts';
import type { Observed } from '../../observation/observed.ts';
import { findingOf, isInactive, type Finding } from '../diagnose/finding.ts';
import { obstacleOf } from '../diagnose/pods.ts';
import type { Operation, OperationType, Plan } from '../plan/action.ts';
import { shortfallOf } from './shortfall.ts';

/** Operations that end when their last pod is healthy, which is after the planner's last step. */
const OUTLASTING: readonly OperationType[] = ['Roll', 'RollBack', 'ScaleUp', 'ScaleDown'];

export function reportedOperation(
  observed: Observed,
  plan: Plan,
  problems: readonly Finding[],
  isStalled: boolean,
): Operation | undefined {
  if (plan.operation !== undefined)
    return awaitedRecovery(observed, plan, problems) ?? plan.operation;
  if (isStalled) return undefined;
  return awaitedRepair(observed, plan, problems) ?? outlasting(observed, plan, problems);
}

/** Without a leader, the planner only waits for one, which a recovery is there to provide. */
function awaitedRecovery(
  { group }: Observed,
  { operation, action }: Plan,
  problems: readonly Finding[],
): Operation | undefined {
  if (operation?.type !== 'Repair' || action !== undefined || group !== undefined) return undefined;
  const recovery = findingOf(
    problems,
    'RecoveryIncomplete',
    'RecoveryPlanReady',
    'RecoveryRunning',
  );
  return recovery && { type: 'Recover', message: recovery.message };
}

function awaitedRepair(
  observed: Observed,
  { action }: Plan,
  problems: readonly Finding[],
): Operation | undefined {
  const obstacle = action !== undefined || isInactive(observed) ? undefined : obstacleOf(observed);
  const message =
    obstacle ?? problems.find(({ kind }) => PROBLEMS[kind].blocksReady === 'Repairing')?.message;
  return message === undefined ? undefined : { type: 'Repair', message };
}

function outlasting(
  observed: Observed,
  plan: Plan,
  problems: readonly Finding[],
): Operation | undefined {
  const type = OUTLASTING.find((one) => one === observed.status.operation?.type);
  if (type === undefined || observed.spec.paused) return undefined;
  const shortfall = shortfallOf(observed, plan, problems);
  const isStarting = shortfall?.reason === 'MembersMissing' || shortfall?.reason === 'Scaling';
  return isStarting ? { type, message: shortfall.message } : undefined;
}
