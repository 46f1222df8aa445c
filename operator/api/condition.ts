import type { AtomicClusterStatus } from './atomic-cluster.ts';
import type { ConditionType } from './condition-reasons.ts';

/** Returns a condition from the status of an AtomicCluster, or undefined if it was never set. */
export function conditionOf(
  status: Pick<AtomicClusterStatus, 'conditions'> | undefined,
  type: ConditionType,
): NonNullable<AtomicClusterStatus['conditions']>[number] | undefined {
  return status?.conditions?.find((one) => one.type === type);
}
