// Combines the operator's record of each member with what the members report now.
import type { MemberState } from '../../api/cluster/cluster-status.ts';
import { ordinalOf, peerId, podName } from '../../api/names.ts';
import { problemViews } from '../../observation/group/problems.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import type { PageMember } from '../kube/status-page.ts';
import type { ClusterObservation } from './observe-cluster.ts';

/** One member in the status output. Unknown values are omitted. */
export type MemberSummary = {
  readonly pod: string;
  readonly node?: string;
  readonly role?: MemberState['role'];
  /** The recorded state, or Unreachable if a participating member has stopped responding. */
  readonly state?: MemberState['state'];
  readonly votes?: boolean;
  readonly version?: string;
  readonly appliedIndex?: number;
  /** Number of entries that the leader has committed and this member has not applied. */
  readonly lag?: number;
  /** Milliseconds since the member last responded to the leader. */
  readonly lastContactMs?: number;
  /** Why the member is not running or not responding. */
  readonly error?: string;
  /** Why the operator has found the member unhealthy. */
  readonly message?: string;
  /** Problems that are active or were resolved in the last 15 minutes. */
  readonly problems?: NonNullable<MemberState['problems']>;
};

type Leader = {
  readonly ordinal: number;
  readonly term: number | undefined;
  readonly committedIndex?: number;
};

/** Returns the member that reports itself as leader or, if no page was read, the recorded leader. */
export function leaderOf(observation: ClusterObservation): Leader | undefined {
  const { leader = '', term } = observation.cluster.status ?? {};
  const recorded = ordinalOf(observation.name, leader);
  if (observation.pages.read.size === 0) {
    const isGone = recorded === undefined || isUnreachable(observation, recorded);
    return isGone ? undefined : { ordinal: recorded, term };
  }
  const leaders = ordinalsOf(observation).flatMap((ordinal) => {
    const status = reportOf(observation, ordinal)?.status;
    return status?.leader === peerId(observation, ordinal) ? [{ ordinal, ...status }] : [];
  });
  // Members that a recovery has replaced may have a leader of their own, in a higher term.
  return (
    leaders.find(({ ordinal }) => ordinal === recorded) ??
    leaders.toSorted((a, b) => b.term - a.term)[0]
  );
}

/** Returns the recorded members and any further pods, by ordinal. */
export function memberSummaries(observation: ClusterObservation): readonly MemberSummary[] {
  const leader = leaderOf(observation);
  return ordinalsOf(observation).map((ordinal) => {
    const pod = podName(observation.name, ordinal);
    const recorded = observation.cluster.status?.members?.find(({ name }) => name === pod);
    const { role = 'Follower', state, votes, version, message, problems } = recorded ?? {};
    const hasStopped = state === 'Participating' && isUnreachable(observation, ordinal);
    return {
      pod,
      ...omitUndefined({ node: recordedNode(observation, pod) }),
      ...(recorded !== undefined && { role: role === 'Leader' ? 'Follower' : role }),
      ...omitUndefined({ state, votes, version, message, problems }),
      ...(ordinal === leader?.ordinal && { role: 'Leader' }),
      ...(hasStopped && { state: 'Unreachable' }),
      ...reportedProblems(observation, ordinal),
      ...podFields(observation, ordinal),
      ...reportedFields(reportOf(observation, ordinal), leader),
      ...omitUndefined({ lastContactMs: leader && lastContactOf(observation, ordinal, leader) }),
    };
  });
}

function recordedNode({ cluster }: ClusterObservation, pod: string): string | undefined {
  const places = cluster.status?.nodes?.split(',').map((place) => place.split('='));
  return places?.find(([name]) => name === pod)?.[1];
}

function ordinalsOf({ name, cluster, pods = [] }: ClusterObservation): readonly number[] {
  const recorded = (cluster.status?.members ?? []).flatMap(
    (one) => ordinalOf(name, one.name) ?? [],
  );
  return [...new Set([...recorded, ...pods.map(({ ordinal }) => ordinal)])].sort((a, b) => a - b);
}

/** Returns the member's entry on its own page, or else on the page of a member that reached it. */
function reportOf(observation: ClusterObservation, ordinal: number): PageMember | undefined {
  const entries = [...observation.pages.read.values()]
    .flatMap(({ members }) => members)
    .filter(({ peer, status }) => peer === peerId(observation, ordinal) && status !== undefined);
  return entries.find(({ self }) => self) ?? entries[0];
}

/** If no page can be read, a firewall may block the API server, so only the pod's state counts. */
function isUnreachable(observation: ClusterObservation, ordinal: number): boolean {
  if (observation.pages.read.size === 0) return podError(observation, ordinal) !== undefined;
  return reportOf(observation, ordinal) === undefined;
}

function podFields(observation: ClusterObservation, ordinal: number): Partial<MemberSummary> {
  const { pods, pages } = observation;
  const pageError = pages.errors.get(ordinal);
  const unread = pageError === undefined ? undefined : `cannot read its status page: ${pageError}`;
  const node = pods?.find((pod) => pod.ordinal === ordinal)?.node;
  return omitUndefined({ node, error: podError(observation, ordinal) ?? unread });
}

function podError({ pods }: ClusterObservation, ordinal: number): string | undefined {
  if (pods === undefined) return undefined;
  const pod = pods.find((one) => one.ordinal === ordinal);
  if (pod === undefined) return 'it has no pod';
  return pod.deleting ? 'its pod is terminating' : pod.problem;
}

function reportedFields(
  report: PageMember | undefined,
  leader: Leader | undefined,
): Partial<MemberSummary> {
  if (report?.status === undefined) return {};
  const { appliedIndex } = report.status;
  const committedIndex = leader?.committedIndex;
  return omitUndefined({
    version: report.activity?.version,
    appliedIndex,
    lag: committedIndex === undefined ? undefined : Math.max(0, committedIndex - appliedIndex),
  });
}

/** Includes the problems that the leader reports about this member. */
function reportedProblems(
  observation: ClusterObservation,
  ordinal: number,
): Partial<MemberSummary> {
  const reports = ordinalsOf(observation).map((reporter) => ({
    peerId: peerId(observation, reporter),
    problems: reportOf(observation, reporter)?.status?.problems ?? [],
  }));
  const problems = [...problemViews(observation, ordinal, reports)];
  return problems.length === 0 ? {} : { problems };
}

function lastContactOf(
  observation: ClusterObservation,
  ordinal: number,
  leader: Leader,
): number | undefined {
  const { members = [] } = observation.pages.read.get(leader.ordinal) ?? {};
  return members.find(({ peer }) => peer === peerId(observation, ordinal))?.lastContactMs;
}
