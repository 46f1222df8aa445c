import type { AtomicClusterStatus, MemberState } from '../../api/atomic-cluster.ts';
import { conditionOf } from '../../api/condition.ts';
import type { PodView } from '../../observation/observed.ts';
import { claimName, ordinalOf } from '../../api/names.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import type { ClusterObservation } from './observe-cluster.ts';
import { unhealthyConditions, recoveryAdvice } from './unhealthy-conditions.ts';
import type { PageMember } from '../kube/status-page.ts';
import { podError } from './pod-error.ts';
import { missingPermissionText } from '../kube/permissions.ts';

/** One member in the status output. Unknown values are omitted. */
export type MemberSummary = {
  readonly pod: string;
  readonly node?: string;
  readonly role: MemberState['role'];
  readonly state: MemberState['state'];
  readonly votes: boolean;
  readonly version?: string;
  readonly appliedIndex?: number;
  /** Number of entries that the leader has committed and this member has not applied. */
  readonly lag?: number;
  /** Milliseconds since the member last responded to the leader. */
  readonly lastContactMs?: number;
  /** Why the member is not running or not responding. */
  readonly error?: string;
  /** Problems that are active or were resolved in the last 15 minutes. */
  readonly problems?: NonNullable<MemberState['problems']>;
};

/** The state of one cluster. This is the output of `status -o json`. */
export type StatusSummary = {
  readonly namespace: string;
  readonly name: string;
  /** The reason of the Ready condition. */
  readonly status: string;
  readonly message: string;
  readonly leader?: string;
  readonly term?: number;
  readonly voters?: number;
  readonly quorum?: number;
  readonly faultTolerance?: number;
  readonly committedIndex?: number;
  readonly version?: string;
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
  const { cluster, observed, status: group } = observation;
  const recorded = cluster.status ?? {};
  const ready = conditionOf(recorded, 'Ready');
  const restored = conditionOf(recorded, 'Restored');
  const committedIndex = committedOf(observation, group.leader);
  const { leader, term, voters, quorum, faultTolerance } = group;
  return {
    namespace: observed.namespace,
    name: observed.name,
    status: ready?.reason ?? 'Unknown',
    message:
      ready?.message ??
      'the operator has not reconciled this cluster yet; check that it is running',
    ...omitUndefined({ leader, term, voters, quorum, faultTolerance, committedIndex }),
    ...omitUndefined({ version: recorded.version, operation: recorded.operation }),
    ...omitUndefined({
      backup: recorded.backup,
      sequences: recorded.sequences,
      restored: restoredText(restored),
    }),
    members: (group.members ?? []).map((member) =>
      memberSummary(observation, member, committedIndex),
    ),
    unhealthy: unhealthyLines(observation),
    missingPermissions: observation.missingPermissions.map(missingPermissionText),
  };
}

function memberSummary(
  observation: ClusterObservation,
  member: MemberState,
  committedIndex: number | undefined,
): MemberSummary {
  const { observed } = observation;
  const ordinal = ordinalOf(observed.name, member.name);
  const pod = observed.pods.find((one) => one.ordinal === ordinal);
  const { name, role, state, votes, node, version, problems } = member;
  const live = ordinal === undefined ? undefined : liveMember(observation, ordinal);
  const appliedIndex = live?.status?.appliedIndex;
  const lag =
    committedIndex === undefined || appliedIndex === undefined
      ? undefined
      : Math.max(0, committedIndex - appliedIndex);
  return {
    pod: name,
    ...omitUndefined({ node }),
    role,
    state,
    votes,
    ...omitUndefined({ version, appliedIndex, lag, problems }),
    ...omitUndefined({
      lastContactMs: live?.lastContactMs,
      error: memberError(observation, ordinal, pod),
    }),
  };
}

/** Returns a member's own status page entry, with the last contact time from the leader's page. */
function liveMember(
  { pages, observed }: ClusterObservation,
  ordinal: number,
): PageMember | undefined {
  const own = pages.read.get(ordinal)?.members.find(({ self }) => self);
  const leader = observed.group?.leader;
  const host = `${observed.name}-${ordinal}.`;
  const ofLeader = leader === undefined ? undefined : pages.read.get(leader);
  const leaderEntry = ofLeader?.members.find(({ peer }) => peer.startsWith(host));
  if (own === undefined) return leaderEntry;
  const { lastContactMs } = leaderEntry ?? {};
  return { ...own, ...omitUndefined({ lastContactMs }) };
}

function committedOf(
  { pages, observed }: ClusterObservation,
  leader: string | undefined,
): number | undefined {
  const ordinal = leader === undefined ? undefined : ordinalOf(observed.name, leader);
  const page = ordinal === undefined ? undefined : pages.read.get(ordinal);
  return page?.members.find(({ self }) => self)?.status?.committedIndex;
}

function memberError(
  { pages, isComplete }: ClusterObservation,
  ordinal: number | undefined,
  pod: PodView | undefined,
): string | undefined {
  if (!isComplete || ordinal === undefined) return undefined;
  const pageError = pages.errors.get(ordinal);
  const hasResponded = pageError === undefined;
  return podError(pod) ?? (hasResponded ? undefined : `cannot read its status page: ${pageError}`);
}

function unhealthyLines({ cluster, observed }: ClusterObservation): readonly string[] {
  const { metadata, status } = cluster;
  const isBehind =
    status?.observedGeneration !== undefined && status.observedGeneration !== metadata.generation;
  const quarantined = observed.claims.filter(({ quarantinedAt }) => quarantinedAt !== undefined);
  const { name, spec } = observed;
  return [
    ...(isBehind
      ? ['the operator has not observed the latest spec yet; check that it is running']
      : []),
    ...unhealthyConditions(cluster).map(
      ({ type, reason, message }) => `${type} (${reason}): ${message}`,
    ),
    ...recoveryAdvice(cluster),
    ...quarantined.map(
      ({ ordinal, quarantinedAt = '', previousData }) =>
        `volume ${claimName(name, ordinal)} has been quarantined since ` +
        `${quarantinedAt.slice(0, 19)}Z and is kept ` +
        (previousData === undefined
          ? `for ${spec.storage.retention.quarantineTTL}`
          : `until you delete it, because a restore moved its data to ${previousData}`),
    ),
  ];
}

/** A skipped restore is shown too, because the cluster is ready with other data than requested. */
function restoredText(restored: ReturnType<typeof conditionOf>): string | undefined {
  if (restored?.reason === 'Adopted') return `nothing; ${restored.message}`;
  return restored?.status === 'True' ? restored.message : undefined;
}
