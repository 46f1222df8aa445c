import type { z } from 'zod';
import type { recoverySpecSchema, RecoveryStatus } from '../api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../api/atomic-cluster.ts';
import type { RecoveryView } from '../observation/observed.ts';
import {
  apiVersionOf,
  type KubernetesObject,
  type OwnerReference,
} from '../controller/kubernetes-object.ts';
import { commonLabels } from '../resources/names.ts';
import { isFinal } from './phases/step-of.ts';

/** An AtomicClusterRecovery as the API server has it. */
export type RecoveryObject = KubernetesObject & {
  readonly spec?: z.input<typeof recoverySpecSchema>;
  readonly status?: RecoveryStatus;
};

export function isFinished({ status }: RecoveryObject): boolean {
  return isFinal(status?.state);
}

/** The older first: it alone goes on. */
export function byAge(a: RecoveryObject, b: RecoveryObject): number {
  const born = ({ metadata }: RecoveryObject): string => metadata.creationTimestamp ?? '';
  return (
    born(a).localeCompare(born(b)) ||
    a.metadata.name.localeCompare(b.metadata.name, 'en', { numeric: true })
  );
}

/** The one that goes on, or else the last one. */
export function currentOf(all: readonly RecoveryObject[]): RecoveryObject | undefined {
  const sorted = [...all].sort(byAge);
  return sorted.find((one) => !isFinished(one)) ?? sorted.at(-1);
}

/** A recovery that goes with its cluster. */
export function newRecovery(
  cluster: KubernetesObject,
  { name, spec }: { readonly name: string; readonly spec: NonNullable<RecoveryObject['spec']> },
): RecoveryObject {
  const { namespace = '', name: clusterName } = cluster.metadata;
  const ownerReferences = [ownerOf(cluster)];
  return {
    metadata: { namespace, name, labels: commonLabels(clusterName), ownerReferences },
    spec,
  };
}

/** Whatever has it goes with the cluster. */
export function ownerOf({ metadata }: KubernetesObject): OwnerReference {
  const { kind } = ATOMIC_CLUSTER;
  const { name, uid = '' } = metadata;
  return { apiVersion: apiVersionOf(ATOMIC_CLUSTER), kind, name, uid };
}

/** NAME-recovery-N, N above that of every other. */
export function nextName(cluster: string, all: readonly RecoveryObject[]): string {
  const prefix = `${cluster}-recovery-`;
  const numbers = all.map(({ metadata }) => Number(metadata.name.replace(prefix, '')));
  const highest = Math.max(0, ...numbers.filter((one) => Number.isInteger(one)));
  return `${prefix}${String(highest + 1)}`;
}

/** What the rest of the operator and the pages say of a recovery. */
export function viewOf(recovery: RecoveryObject | undefined): RecoveryView | undefined {
  if (recovery === undefined) return undefined;
  const { state = 'Detected', message = '', plan } = recovery.status ?? {};
  const { lineage, newLineage } = plan ?? {};
  return { name: recovery.metadata.name, state, message, lineage, newLineage };
}
