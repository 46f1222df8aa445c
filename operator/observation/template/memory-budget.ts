import { derivedBudgetMib } from '../../../common/model/memory-budget.ts';
import { checkLimitSum } from '../../../common/security/users-file.ts';
import { bytesOf } from '../../api/quantity.ts';
import { fileEntryOf, type UserSpec } from '../../api/users.ts';
import {
  serverContainerOf,
  serverFlagOf,
  type ClusterObjects,
  type PodSpec,
} from '../kubernetes-objects.ts';

const MIB = 1 << 20;

/**
 * Returns the smallest memory budget in bytes of the existing pods and of pods with `desired`.
 * It is infinite if they have no memory limit, because it then depends on their nodes.
 */
export function memoryBudgetOf(
  { pods }: Pick<ClusterObjects, 'pods'>,
  desired: PodSpec | undefined,
): number {
  return Math.min(...[desired, ...pods.map(({ spec }) => spec)].map(budgetMibOf)) * MIB;
}

/**
 * Returns the cause and the remedy if pods with `desired` would lower the budget below the memory
 * limits of the users. With such pods, every keyspace would lose its limit.
 */
export function budgetRejection(
  objects: Pick<ClusterObjects, 'statefulSet' | 'pods'>,
  desired: PodSpec,
  users: readonly UserSpec[],
): string | undefined {
  const budgetBytes = budgetMibOf(desired) * MIB;
  if (budgetBytes >= memoryBudgetOf(objects, objects.statefulSet?.spec?.template?.spec))
    return undefined;
  const fault = checkLimitSum(
    users.map((user) => fileEntryOf(user)),
    budgetBytes,
  );
  return fault && `spec.users: ${fault}`;
}

function budgetMibOf(spec: PodSpec | undefined): number {
  const { resources } = serverContainerOf(spec) ?? {};
  const flag = serverFlagOf(spec, 'memory_budget_mib');
  if (flag !== undefined) return Number(flag);
  // A limit of zero means none.
  const memoryBytes = bytesOf(resources?.limits?.memory?.toString()) ?? 0;
  return memoryBytes === 0 ? Infinity : derivedBudgetMib({ memoryBytes, groups: 1 });
}
