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

/** Returns the condition which records that a majority is lost, if the status has one. */
export function recordedQuorumLoss(
  status: Pick<AtomicClusterStatus, 'conditions'>,
): Condition | undefined {
  const degraded = conditionOf(status, 'Degraded');
  return degraded?.reason === 'MajorityMissing' ? degraded : undefined;
}

/** Returns whether `spec.hibernate` is in effect. Claims that are being deleted postpone it. */
export function isHibernating(cluster: {
  readonly spec?: { readonly hibernate?: boolean | undefined };
  readonly status?: Pick<AtomicClusterStatus, 'conditions'>;
}): boolean {
  const isPostponed = conditionOf(cluster.status, 'StorageReady')?.reason === 'Terminating';
  return cluster.spec?.hibernate === true && !isPostponed;
}
