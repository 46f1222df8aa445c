import type { AtomicClusterStatus } from '../cluster/cluster-status.ts';
import type { ConditionType } from './condition-reasons.ts';

type Condition = NonNullable<AtomicClusterStatus['conditions']>[number];

/** Returns a condition from the status of an AtomicCluster, or undefined if it was never set. */
export function conditionOf(
  status: Pick<AtomicClusterStatus, 'conditions'> | undefined,
  type: ConditionType,
): Condition | undefined {
  return status?.conditions?.find((one) => one.type === type);
}
