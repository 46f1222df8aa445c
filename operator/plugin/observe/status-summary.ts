import { atomicClusterSpecSchema } from '../../api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus, ClusterProblem } from '../../api/cluster/cluster-status.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import { recordedProblems, RECOVERY } from '../../api/conditions/recorded-problems.ts';
import { adoptedText, restoredText } from '../../api/cluster/restore-states.ts';
import type { ClusterEvent } from '../kube/events.ts';
import { claimName, podName } from '../../api/names.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import type { ClusterObservation } from './observe-cluster.ts';
import { leaderOf, memberSummaries, type MemberSummary } from './member-summary.ts';
import { adviceFor, regainedLeaderAdvice } from './advice.ts';
import { missingPermissionText } from '../kube/permissions.ts';

/** The state of one cluster. This is the output of `status -o json`. */
export type StatusSummary = {
  readonly namespace: string;
  readonly name: string;
  /** The reason of the Ready condition. */
  readonly status: string;
  readonly message: string;
  /** The reason of the Stalled condition, if that is True. */
  readonly stalled?: string;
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
  /** The problems that the operator has recorded. */
  readonly problems: readonly ClusterProblem[];
  /** The problems and the notes, one line each. */
  readonly unhealthy: readonly string[];
  /** What needs no action, but may surprise. */
  readonly notes: readonly string[];
  /** Suggested actions, besides the remedies of the problems. */
  readonly advice: readonly string[];
  readonly events: readonly ClusterEvent[];
  /** Information that is omitted for lack of a permission, with the command that checks it. */
  readonly missingPermissions: readonly string[];
};

export function statusSummary(observation: ClusterObservation): StatusSummary {
  const { cluster, namespace, name, stale } = observation;
  const recorded = cluster.status ?? {};
  const ready = conditionOf(recorded, 'Ready');
  const stalled = conditionOf(recorded, 'Stalled');
  const problems = problemsOf(observation);
  const notes = quarantineNotes(observation);
  const members = memberSummaries(observation);
  return {
    namespace,
    name,
    status: ready?.reason ?? 'Unknown',
    message: ready?.message ?? 'the operator has not reconciled this cluster yet',
    ...omitUndefined({ stale, stalled: stalled?.status === 'True' ? stalled.reason : undefined }),
    ...groupSummary(observation, members),
    ...omitUndefined({ version: recorded.version, operation: recorded.operation }),
    ...omitUndefined({
      dataFormat: recorded.dataFormat,
      tlsMode: recorded.tlsMode,
      backup: recorded.backup,
      sequences: recorded.sequences,
      restored: restoreResult(recorded),
    }),
    members,
    problems,
    unhealthy: [...problems.map(({ kind, message }) => `${kind}: ${message}`), ...notes],
    notes,
    advice: adviceFor(observation),
    events: observation.events,
    missingPermissions: observation.missingPermissions.map(missingPermissionText),
  };
}

function groupSummary(
  observation: ClusterObservation,
  members: readonly MemberSummary[],
): Partial<StatusSummary> {
  const { voters, faultTolerance, readyReplicas = 0 } = observation.cluster.status ?? {};
  const quorum = voters === undefined ? undefined : quorumOf(voters);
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

/** The remedy of an outage that is over would lose data. */
function problemsOf(observation: ClusterObservation): readonly ClusterProblem[] {
  const problems = recordedProblems(observation.cluster.status);
  if (regainedLeaderAdvice(observation) === undefined) return problems;
  const remedy = 'wait until the operator has updated the status';
  return problems.map((one) =>
    RECOVERY.some((kind) => kind === one.kind) ? { ...one, remedy } : one,
  );
}

function quarantineNotes({ cluster, name, claims }: ClusterObservation): readonly string[] {
  const quarantined = claims.filter(({ quarantinedAt }) => quarantinedAt !== undefined);
  const { data: spec } = atomicClusterSpecSchema.safeParse(cluster.spec ?? {});
  const keptFor = spec?.storage.retention.quarantineTTL ?? 'spec.storage.retention.quarantineTTL';
  return quarantined.map(
    ({ ordinal, quarantinedAt = '', previousData }) =>
      `volume ${claimName(name, ordinal)} has been quarantined since ` +
      `${quarantinedAt.slice(0, 19)}Z and is kept ` +
      (previousData === undefined
        ? `for ${keptFor}`
        : `until you delete it, because a restore moved its data to ${previousData}`),
  );
}

/** A skipped restore is shown too, because the cluster is ready with other data than requested. */
function restoreResult({ restore, clusterID }: AtomicClusterStatus): string | undefined {
  if (restore?.state === 'Adopted') return `nothing; ${adoptedText(clusterID)}`;
  return restore?.state === 'Restored' ? restoredText(restore) : undefined;
}
