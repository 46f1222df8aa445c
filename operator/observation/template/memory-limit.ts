// A limit that is too small for the data passes the first member's restart, and then gets all members
// killed or refuses every new key. It is therefore checked before it enters the pod template.
import { derivedBudgetMib, memoryNeededMib } from '../../../common/model/memory-budget.ts';
import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import { memoryField } from '../../api/cluster/pod-template/repeated-settings.ts';
import { bytesOf } from '../../api/fields/quantity.ts';
import {
  mayRunServer,
  serverContainerOf,
  serverFlagOf,
  type ClusterObjects,
  type PodSpec,
} from '../kubernetes-objects.ts';

const MIB = 1 << 20;

/** Returns the bytes that the keys count towards the memory budget; undefined if no member says. */
export type ReadUsage = () => Promise<number | undefined>;

/** Why a memory limit is not applied. `usageUnknown` ends by itself once a member responds. */
type LimitObstacle = { readonly type: 'rejected' | 'usageUnknown'; readonly message: string };

type Goal = {
  readonly spec: AtomicClusterSpec;
  readonly desired: PodSpec;
  /** True if all members get `desired` before any of them can report its memory use. */
  readonly skipsRelease: boolean;
};

/** Checks the limit of pods with `desired`, if it is a first one or below that of every present pod. */
export async function limitObstacle(
  objects: ClusterObjects,
  { spec, desired, skipsRelease }: Goal,
  readUsage: ReadUsage,
): Promise<LimitObstacle | undefined> {
  const { statefulSet, pods } = objects;
  const limitBytes = limitBytesOf(desired);
  const present = [statefulSet?.spec?.template, ...pods].map((one) => limitBytesOf(one?.spec));
  if (limitBytes >= Math.min(...present)) return undefined;
  const field = memoryField(spec, 'limits');
  const limit = limitOf(desired) ?? '';
  const usedBytes = await readUsage();
  const neededMib = neededLimitMib(usedBytes ?? 0, desired);
  if (limitBytes < neededMib * MIB) {
    const what = usedBytes ? `${Math.ceil(usedBytes / MIB)} MiB of keys` : 'a server';
    const message = `${field}: ${limit} is too little for ${what}: set at least ${neededMib}Mi`;
    return { type: 'rejected', message };
  }
  if (skipsRelease) {
    const message = `${field}: no member runs that could tell whether ${limit} holds the keys: keep the previous limit until the cluster runs the new release`;
    return { type: 'rejected', message };
  }
  if (usedBytes !== undefined || !mayServe(objects)) return undefined;
  const message = `waiting for a member to report its memory use before ${field} becomes ${limit}`;
  return { type: 'usageUnknown', message };
}

/** If no server runs, a lower limit stops none, and may be what lets the pods find a node. */
function mayServe({ cluster, pods }: ClusterObjects): boolean {
  return cluster.status?.lineage !== undefined && pods.some(mayRunServer);
}

/** Returns the smallest limit with which a server holds the keys, and its budget covers them. */
function neededLimitMib(usedBytes: number, pod: PodSpec): number {
  let tooLow = memoryNeededMib(usedBytes, 1) - 1;
  // A configured budget does not depend on the limit.
  if (serverFlagOf(pod, 'memory_budget_mib') !== undefined) return tooLow + 1;
  const fits = (mib: number): boolean =>
    derivedBudgetMib({ memoryBytes: mib * MIB, groups: 1 }) * MIB >= usedBytes;
  let enough = tooLow + 1;
  while (!fits(enough)) enough *= 2;
  while (enough - tooLow > 1) {
    const middle = Math.floor((tooLow + enough) / 2);
    if (fits(middle)) enough = middle;
    else tooLow = middle;
  }
  return enough;
}

function limitOf(pod: PodSpec | undefined): string | undefined {
  return serverContainerOf(pod)?.resources?.limits?.['memory']?.toString();
}

/** Returns the server's memory limit, which is infinite if it is missing or zero. */
export function limitBytesOf(pod: PodSpec | undefined): number {
  const bytes = bytesOf(limitOf(pod)) ?? 0;
  return bytes === 0 ? Infinity : bytes;
}
