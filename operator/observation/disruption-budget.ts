// What the cluster's PodDisruptionBudget says. cluster/objects/budget-closing.ts explains its use.
import { LABELS } from '../api/names.ts';
import { CLOSED_MIN_AVAILABLE } from '../resources/protection.ts';
import { disruptionOf, type BudgetObject, type PodObject } from './kubernetes-objects.ts';
import { controllerOf } from '../controller/kubernetes-object.ts';
import type { BudgetView, Observed, PodView } from './observed.ts';

/** Returns the view of a budget; undefined unless it exists and belongs to the cluster with this UID. */
export function budgetView(
  budget: BudgetObject | undefined,
  clusterUid: string | undefined,
): BudgetView | undefined {
  if (budget === undefined || controllerOf(budget)?.uid !== clusterUid) return undefined;
  const { metadata, spec, status } = budget;
  const { observedGeneration = 0, expectedPods = 0, currentHealthy = 0 } = status ?? {};
  return {
    isClosed: Number(spec?.minAvailable) >= CLOSED_MIN_AVAILABLE,
    isCurrent: observedGeneration >= (metadata.generation ?? 0),
    allowsEviction: (status?.disruptionsAllowed ?? 0) > 0,
    expectedPods,
    currentHealthy,
  };
}

/** Returns how the budget treats a pod. It lists a granted eviction before the pod shows it. */
export function evictionStateOf(
  pod: PodObject,
  budget: BudgetObject | undefined,
): Pick<PodView, 'isDisrupted' | 'isOutsideBudget'> {
  const { name, labels } = pod.metadata;
  const isGranted = budget?.status?.disruptedPods?.[name] !== undefined;
  return {
    isDisrupted: isGranted || disruptionOf(pod) !== undefined,
    isOutsideBudget: labels?.[LABELS.voter] === 'false',
  };
}

/** Returns whether a closed budget's status counts other pods than the budget selects. */
export function isBudgetMiscounted({ budget, pods }: Pick<Observed, 'budget' | 'pods'>): boolean {
  if (budget?.isClosed !== true) return false;
  const selected = pods.filter(({ isOutsideBudget }) => isOutsideBudget !== true);
  const healthy = selected.filter(({ ready, deleting }) => ready && !deleting);
  return budget.expectedPods !== selected.length || budget.currentHealthy > healthy.length;
}
