import { derivedBudgetMib } from '../../proto/model/memory-budget.ts';
import { bytesOf } from '../api/quantity.ts';
import { serverContainerOf, type ClusterObjects, type PodSpec } from './kubernetes-objects.ts';

const MIB = 1 << 20;
const BUDGET_FLAG = '--memory_budget_mib=';

/**
 * Returns the smallest memory budget in bytes of the existing pods and of pods with `desired`.
 * It is infinite if they have no memory limit, because it then depends on their nodes.
 */
export function memoryBudgetOf({ pods }: Pick<ClusterObjects, 'pods'>, desired: PodSpec): number {
  return Math.min(...[desired, ...pods.map(({ spec }) => spec)].map(budgetMibOf)) * MIB;
}

function budgetMibOf(spec: PodSpec | undefined): number {
  const { args = [], resources } = serverContainerOf(spec) ?? {};
  const flag = args.find((argument) => argument.startsWith(BUDGET_FLAG));
  if (flag !== undefined) return Number(flag.slice(BUDGET_FLAG.length));
  // A limit of zero means none.
  const memoryBytes = bytesOf(resources?.limits?.memory?.toString()) ?? 0;
  return memoryBytes === 0 ? Infinity : derivedBudgetMib({ memoryBytes, groups: 1 });
}
