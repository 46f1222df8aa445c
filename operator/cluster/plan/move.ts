import { podName } from '../../api/names.ts';
import { mostUpToDate } from '../../observation/group/membership.ts';
import type { Observed } from '../../observation/observed.ts';
import { isAtRest } from '../../observation/pods/placement.ts';
import { activeProblem, DATA_PROBLEMS } from '../../observation/group/problems.ts';
import { outdatedPods } from '../../observation/template/template-state.ts';
import type { Outcome, Plan } from './action.ts';
import { movablePods, restartObstacle } from '../../observation/pods/restarts.ts';
import { act } from './waiting.ts';

/** How long the group must have been at rest, and a node free, before the first attempt. */
const MOVE_DELAY_MS = 30_000;
/** The scheduler may put the pod back, so each attempt multiplies the delay by this factor. */
const MOVE_BACKOFF = 10;

/** Evicts a voter that shares its node, so that the scheduler can place it on a free one. */
export function planMove(observed: Observed): Plan | undefined {
  const { group, status, facts, name } = observed;
  const delayMs = MOVE_DELAY_MS * MOVE_BACKOFF ** (status.moveAttempts ?? 0);
  if (group === undefined || (facts.get('freeNode')?.heldMs ?? 0) < delayMs) return undefined;
  const movable = movablePods(observed);
  const pod = movable.findLast(({ ordinal }) => ordinal !== group.leader) ?? movable[0];
  if (pod === undefined || !mayRestartVoter(observed)) return undefined;
  const { ordinal, uid, node = '' } = pod;
  const message = `moving ${podName(name, ordinal)} off node ${node}, which runs another voter`;
  const others = group.voters.filter((voter) => voter.ordinal !== ordinal);
  const to = ordinal === group.leader ? mostUpToDate(others) : undefined;
  if (to !== undefined) return act('Repair', message, { type: 'transferLeader', to });
  return { ...act('Repair', message, { type: 'evictPod', ordinal, uid }), movesVoter: true };
}

/** Returns `status.moveAttempts`. The count ends when the group is at rest with nothing to move. */
export function moveAttemptsOf(
  observed: Observed,
  { movesVoter, isPostponed }: Outcome,
): number | undefined {
  const { moveAttempts } = observed.status;
  if (movesVoter === true && isPostponed !== true) return (moveAttempts ?? 0) + 1;
  return isAtRest(observed) && movablePods(observed).length === 0 ? undefined : moveAttempts;
}

/** A server that repairs its files needs its memory, and an outdated pod would change its template. */
function mayRestartVoter(observed: Observed): boolean {
  const areIntact = observed.pods.every(
    (pod) => pod.diskFull !== true && activeProblem(pod, DATA_PROBLEMS) === undefined,
  );
  const canReturn = outdatedPods(observed).length === 0 && restartObstacle(observed) === undefined;
  return areIntact && canReturn && isAtRest(observed);
}
