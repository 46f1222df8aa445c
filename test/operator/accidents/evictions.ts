import { DISRUPTION_BUDGETS, PODS } from '../../../operator/resources/resource-types.ts';
import type { BudgetObject } from '../../../operator/observation/kubernetes-objects.ts';
import { CLUSTER, type Member, type World } from './world.ts';

/**
 * Tries to evict every pod, and reports if Kubernetes would grant an eviction that breaks the quorum.
 * During a drain the evictions take place; otherwise they are dry runs.
 */
export function tryEvictions(world: World, fail: (text: string) => void): void {
  for (const member of world.members()) {
    const { name, pod, isClaimDeleted } = member;
    // Whether the last copies survive is the subject of another invariant.
    const dryRun = !world.drained.has(name) || isClaimDeleted;
    if (pod === undefined || !world.kubernetes.disruptions.grants(pod, { dryRun })) continue;
    if (isNeeded(world, member) && isProtected(world)) {
      const { spec, status } = budgetOf(world) ?? {};
      const budget = JSON.stringify({ minAvailable: spec?.minAvailable, ...status });
      fail(`the quorum needs ${name}, which can be evicted: ${budget}`);
    }
    if (dryRun) continue;
    world.note(`evict ${name}`);
    world.drained.delete(name);
    world.api.remove(PODS, pod.metadata);
  }
}

/** Returns whether a quorum remains once the servers of the deleted pods have stopped. */
export function keepsQuorum(world: World, without?: Member): boolean {
  return world.hasQuorum(
    (one) => one.name !== without?.name && one.pod !== undefined && world.participates(one),
  );
}

/** A sole voter may be evicted. */
function isNeeded(world: World, member: Member): boolean {
  return (
    world.active().group?.voters.size !== 1 && keepsQuorum(world) && !keepsQuorum(world, member)
  );
}

/**
 * No budget helps against an edit of it, or a failure that its controller has not seen. During a
 * recovery, and if the replaced majority returns, it cannot tell which ready pods are the voters.
 */
function isProtected(world: World): boolean {
  const { lineage } = world.active().group ?? {};
  const hasRivals = world
    .members()
    .some((one) => world.participates(one) && one.disk.group?.lineage !== lineage);
  if (hasRivals || world.isRecovering) return false;
  const isEdited = budgetOf(world)?.spec?.maxUnavailable !== undefined;
  return !isEdited && !world.kubernetes.disruptions.missesFailure;
}

function budgetOf({ api }: World): BudgetObject | undefined {
  return api.peek<BudgetObject>(DISRUPTION_BUDGETS, CLUSTER);
}
