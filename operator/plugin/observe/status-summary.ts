import { atomicClusterSpecSchema } from '../../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../../api/cluster/cluster-status.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import { claimName, podName } from '../../api/names.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import type { ClusterObservation } from './observe-cluster.ts';
import { unhealthyConditions, recoveryAdvice } from './unhealthy-conditions.ts';
import { leaderOf, memberSummaries, type MemberSummary } from './member-summary.ts';
import { regainedLeaderAdvice } from './regained-leader.ts';
import { missingPermissionText } from '../kube/permissions.ts';

/** The state of one cluster. This is the output of `status -o json`. */
export type StatusSummary = {
  readonly namespace: string;
  readonly name: string;
  /** The reason of the Ready condition. */
  readonly status: string;
  readonly message: string;
  /** A warning if the operator's status may be stale. */
  readonly stale?: string;
  readonly leader?: string;
  readonly term?: number;
  readonly voters?: number;
  readonly quorum?: number;
  readonly faultTolerance?: number;
  readonly committedIndex?: number;
  readonly version?: string;
  readonly dataFormat?: number;
  /** The effective TLS mode. */
  readonly tlsMode?: string;
  readonly operation?: NonNullable<AtomicClusterStatus['operation']>;
  /** The newest complete backup and the times of the schedule. */
  readonly backup?: NonNullable<AtomicClusterStatus['backup']>;
  /** The state of each rule of the sequences. */
  readonly sequences?: NonNullable<AtomicClusterStatus['sequences']>;
  /** What the cluster was restored from. */
  readonly restored?: string;
  readonly members: readonly MemberSummary[];
  /** Unhealthy conditions and other problems that need attention, one line each. */
  readonly unhealthy: readonly string[];
  /** Information that is omitted for lack of a permission, with the command that checks it. */
  readonly missingPermissions: readonly string[];
};

export function statusSummary(observation: ClusterObservation): StatusSummary {
  const { cluster, namespace, name, stale } = observation;
  const recorded = cluster.status ?? {};
  const ready = conditionOf(recorded, 'Ready');
  const restored = conditionOf(recorded, 'Restored');
  const members = memberSummaries(observation);
  return {
    namespace,
    name,
    status: ready?.reason ?? 'Unknown',
    message: ready?.message ?? 'the operator has not reconciled this cluster yet',
    ...omitUndefined({ stale }),
    ...groupSummary(observation, members),
    ...omitUndefined({ version: recorded.version, operation: recorded.operation }),
    ...omitUndefined({
      dataFormat: recorded.dataFormat,
      tlsMode: recorded.tlsMode,
      backup: recorded.backup,
      sequences: recorded.sequences,
      restored: restoredText(restored),
    }),
    members,
    unhealthy: unhealthyLines(observation),
    missingPermissions: observation.missingPermissions.map(missingPermissionText),
  };
}

function groupSummary(
  observation: ClusterObservation,
  members: readonly MemberSummary[],
): Partial<StatusSummary> {
  const { voters, quorum, faultTolerance, readyReplicas = 0 } = observation.cluster.status ?? {};
  const leader = leaderOf(observation);
  if (leader === undefined) return omitUndefined({ voters, quorum });
  const { ordinal, term, committedIndex } = leader;
  // The recorded fault tolerance is too high if a member has stopped since.
  const isCurrent =
    members.filter(({ state }) => state === 'Participating').length >= readyReplicas;
  return omitUndefined({
    leader: podName(observation.name, ordinal),
    term,
    voters,
    quorum,
    faultTolerance: isCurrent ? faultTolerance : undefined,
    committedIndex,
  });
}

function unhealthyLines(observation: ClusterObservation): readonly string[] {
  const { cluster, name, claims } = observation;
  const regained = regainedLeaderAdvice(observation);
  const quarantined = claims.filter(({ quarantinedAt }) => quarantinedAt !== undefined);
  const { data: spec } = atomicClusterSpecSchema.safeParse(cluster.spec ?? {});
  const keptFor = spec?.storage.retention.quarantineTTL ?? 'spec.storage.retention.quarantineTTL';
  return [
    ...unhealthyConditions(cluster).map(
      ({ type, reason, message }) => `${type} (${reason}): ${message}`,
    ),
    ...(regained === undefined ? recoveryAdvice(cluster) : [regained]),
    ...quarantined.map(
      ({ ordinal, quarantinedAt = '', previousData }) =>
        `volume ${claimName(name, ordinal)} has been quarantined since ` +
        `${quarantinedAt.slice(0, 19)}Z and is kept ` +
        (previousData === undefined
          ? `for ${keptFor}`
          : `until you delete it, because a restore moved its data to ${previousData}`),
    ),
  ];
}

/** A skipped restore is shown too, because the cluster is ready with other data than requested. */
function restoredText(restored: ReturnType<typeof conditionOf>): string | undefined {
  if (restored?.reason === 'Adopted') return `nothing; ${restored.message}`;
  return restored?.status === 'True' ? restored.message : undefined;
}
