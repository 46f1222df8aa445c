// Keeps evictions away from a change of the voters. Kubernetes cannot change the budget, the pods'
// labels and the group together, so the budget is closed, which allows no eviction, until they agree:
//
// 1. A plan with a membership call closes the budget, and labels the joining pods as voters.
// 2. The call waits until Kubernetes confirms that (execute/closed-budget.ts).
// 3. When the change is over, the pods that do not vote are labelled so, and leave the budget.
// 4. The disruption controller ignores a pod that leaves, and would go on counting it as healthy.
//    Any update of the budget makes it count again. The budget reopens once the count is right.
//
// Each step follows from the observation, so a restarted operator continues where another stopped.
import { isBudgetMiscounted } from '../../observation/disruption-budget.ts';
import { learnerOf, voterOf } from '../../observation/group/membership.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import { CLOSED_MIN_AVAILABLE } from '../../resources/protection.ts';
import type { Action } from '../plan/action.ts';
import { isMembershipAction } from '../plan/membership-action.ts';

/** A count that stays wrong for this long includes a pod that is no member, but has their labels. */
const RECOUNT_MAX_MS = 30_000;
const RECOUNT_INTERVAL_MS = 1_000;

/** Returns whether the pod votes, or may come to vote through the next call or a running one. */
export function mayVote(observed: Observed, pod: PodView, next: Action | undefined): boolean {
  if (isMembershipAction(next) && next.voters.includes(pod.ordinal)) return true;
  return voterOf(observed, pod.ordinal) !== undefined || isChanging(observed, pod);
}

/** Returns whether a running change may be adding or removing the pod. It outlasts a call that timed out. */
function isChanging(observed: Observed, pod: PodView): boolean {
  const { group } = observed;
  if (group === undefined || voterOf(observed, pod.ordinal) !== undefined) return false;
  if (learnerOf(observed, pod) !== undefined) return true;
  const mayBeLearner = group.learners.length > 0 && pod.report === undefined;
  return pod.isOutsideBudget !== true && (!group.stable || mayBeLearner);
}

/** Returns the `minAvailable` that closes the budget, or undefined if the budget should be open. */
export function closedMinAvailable(
  observed: Observed,
  next: Action | undefined,
): number | undefined {
  const miscountedMs = observed.facts.get('budgetMiscounted')?.heldMs;
  const needsRecount = isBudgetMiscounted(observed) && (miscountedMs ?? 0) < RECOUNT_MAX_MS;
  // The controller may see an update before it sees the labels, so the updates are repeated.
  if (needsRecount)
    return CLOSED_MIN_AVAILABLE + 1 + Math.floor((miscountedMs ?? 0) / RECOUNT_INTERVAL_MS);
  return isMembershipAction(next) || isUnsettled(observed) ? CLOSED_MIN_AVAILABLE : undefined;
}

/** Returns whether the voters may still change, or differ from the pods in the budget. */
function isUnsettled(observed: Observed): boolean {
  const { group, budget, pods } = observed;
  const isClosed = budget?.isClosed === true;
  // Without a leader, the outcome of the last call is unknown.
  if (group === undefined) return isClosed;
  if (!group.stable || pods.some((pod) => isChanging(observed, pod))) return true;
  const leaving = pods.filter(
    (pod) => !pod.deleting && pod.isOutsideBudget !== true && !mayVote(observed, pod, undefined),
  );
  // A recovery or an administrator removes voters without closing the budget first.
  return isClosed ? leaving.length > 0 || !budget.isCurrent : leaving.some(({ ready }) => ready);
}
