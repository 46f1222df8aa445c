import { messageOf } from '../../../common/model/error.ts';
import { ATOMIC_CLUSTER } from '../../api/atomic-cluster.ts';
import { atomicClusterSpecSchema } from '../../api/cluster/cluster-spec.ts';
import { atomicClusterStatusSchema } from '../../api/cluster/cluster-status.ts';
import type { TlsMode } from '../../api/cluster/tls.ts';
import { limiterFor } from '../../api/fields/limits.ts';
import { OPERATOR } from '../../api/names.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { timestamp } from '../../controller/kubernetes-time.ts';
import { mergeConditions, writeStatus } from '../../controller/status-writer.ts';
import type { AtomicClusterObject, ClusterObjects } from '../../observation/kubernetes-objects.ts';
import type { Observed } from '../../observation/observed.ts';
import { recordEvent, type ClusterScope } from '../../observation/reconciliation.ts';
import { recordedImage } from '../../resources/image.ts';
import type { Finding } from '../diagnose/finding.ts';
import type { Outcome } from '../plan/action.ts';
import { statusEvents } from './status-events.ts';
import { isRolledOut, statusOf } from './status.ts';
import { failedStatus, invalidSpecStatus, type UnobservedStatus } from './unobserved-status.ts';

const FIELD_MANAGER = `${OPERATOR}-status`;

const withinLimits = limiterFor(atomicClusterStatusSchema);

/** Writes the status of an observed cluster, and records events for what is new in it. */
export function updateStatus(
  observed: Observed,
  outcome: Outcome,
  problems: readonly Finding[],
  scope: ClusterScope,
): Promise<void> {
  // A restore tool may still create the StatefulSet or pods whose image the cluster must keep.
  const image = recordedImage(observed, observed.statefulSet && scope.image, isRolledOut(observed));
  return write({ ...statusOf(observed, outcome, problems), ...image }, scope);
}

/**
 * Records the TLS mode of a cluster without a StatefulSet, and returns the cluster. It must precede
 * all other writes: a cluster ID without a mode would mark a plaintext cluster of an earlier release.
 *
 * @throws ApiError; a conflict if the cluster is stale.
 */
export async function recordFirstTlsMode(
  tlsMode: TlsMode | undefined,
  { cluster, statefulSet }: ClusterObjects,
  api: KubernetesApi,
): Promise<AtomicClusterObject> {
  if (tlsMode === undefined || (statefulSet ?? cluster.status?.tlsMode) !== undefined)
    return cluster;
  const status = { ...cluster.status, tlsMode };
  return writeStatus(api, {
    type: ATOMIC_CLUSTER,
    object: cluster,
    status,
    fieldManager: FIELD_MANAGER,
  });
}

/** Returns true if the spec cannot be parsed, after saying so in the status and in an event. */
export async function reportInvalidSpec(scope: ClusterScope): Promise<boolean> {
  const { error } = atomicClusterSpecSchema.safeParse(scope.cluster.spec ?? {});
  if (error === undefined) return false;
  await write(invalidSpecStatus(lastWritten(scope), error), scope);
  return true;
}

function lastWritten({ cluster: { metadata, status = {} }, clock }: ClusterScope) {
  const { namespace = '', name, generation = 0 } = metadata;
  return { namespace, name, generation, status, now: timestamp(clock.wallTime()) };
}

/** Sets the conditions to Unknown when reconciliation fails. */
export async function reportUnknown(error: unknown, scope: ClusterScope): Promise<void> {
  try {
    await write(failedStatus(lastWritten(scope), messageOf(error)), scope);
  } catch {
    // Ignore this failure; the caller reports the original error.
  }
}

async function write(next: UnobservedStatus, scope: ClusterScope): Promise<void> {
  const { api, clock, cluster } = scope;
  const { generation = 0 } = cluster.metadata;
  const now = timestamp(clock.wallTime());
  const current = next.conditions.map((one) => ({ observedGeneration: generation, ...one }));
  const conditions = mergeConditions(cluster.status?.conditions ?? [], current, now);
  // The events compare it with the stored status, which was shortened in the same way.
  const status = withinLimits({ ...next, conditions: [...conditions] });
  await writeStatus(api, {
    type: ATOMIC_CLUSTER,
    object: cluster,
    status,
    fieldManager: FIELD_MANAGER,
  });
  for (const event of statusEvents(cluster.status ?? {}, status)) recordEvent(scope, event);
}
