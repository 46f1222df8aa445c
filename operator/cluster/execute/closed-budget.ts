// The condition for a membership call. objects/budget-closing.ts describes the whole procedure.
import { LABELS, podName } from '../../api/names.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { budgetView, evictionStateOf } from '../../observation/disruption-budget.ts';
import { isStopping } from '../../observation/group/membership.ts';
import type { BudgetObject, PodObject } from '../../observation/kubernetes-objects.ts';
import { StaleObservation } from '../../observation/observe.ts';
import type { Observed } from '../../observation/observed.ts';
import { DISRUPTION_BUDGETS, PODS } from '../../resources/resource-types.ts';
import type { MembershipAction } from '../plan/action.ts';

/** How long a call that may be a repair waits, if a policy or a dead controller keeps the budget open. */
const CLOSING_MAX_MS = 30_000;

/** Returns whether a call that has waited for `waitedMs` goes ahead although evictions are possible. */
export function mayIgnoreBudget(
  { voters }: MembershipAction,
  { recovery, group }: Pick<Observed, 'recovery' | 'group'>,
  waitedMs: number,
): boolean {
  if (recovery?.state === 'Rejoining') return true;
  const present = group?.voters ?? [];
  const shrinksHealthyGroup =
    voters.length < present.length && present.every(({ participating }) => participating);
  return !shrinksHealthyGroup && waitedMs >= CLOSING_MAX_MS;
}

/**
 * Returns whether the cluster has a budget that still lets a present or joining voter be evicted.
 * It asks the API server, because the caches may lack an eviction that was granted a moment ago.
 *
 * @throws StaleObservation if a pod has begun to stop since the observation; ApiError.
 */
export async function isBudgetOpen(
  { voters }: MembershipAction,
  { namespace, name, uid, pods }: Pick<Observed, 'namespace' | 'name' | 'uid' | 'pods'>,
  api: KubernetesApi,
): Promise<boolean> {
  const object = await api.get<BudgetObject>(DISRUPTION_BUDGETS, { namespace, name });
  const budget = budgetView(object, uid);
  if (budget === undefined) return false;
  if (!budget.isClosed || !budget.isCurrent || budget.allowsEviction) return true;
  // The pods are read second: the budget forgets an eviction only after the pod shows it.
  const labelSelector = `${LABELS.cluster}=${name}`;
  const { items } = await api.list<PodObject>(PODS, { namespace, labelSelector });
  const states = pods
    .filter((pod) => !isStopping(pod))
    .map(({ ordinal, uid: podUid }) => {
      const live = items.find(({ metadata }) => metadata.uid === podUid);
      const state = live && evictionStateOf(live, object);
      if (state?.isDisrupted !== false || live?.metadata.deletionTimestamp !== undefined)
        throw new StaleObservation(`${podName(name, ordinal)} stopped after the observation`);
      return { ordinal, ...state };
    });
  return states.some(({ ordinal, isOutsideBudget }) => voters.includes(ordinal) && isOutsideBudget);
}
