import { REPLICAS_MAX, quorumOf } from '../../api/cluster/voters.ts';
import { ordinalOf } from '../../api/names.ts';
import type {
  ClaimView,
  GroupView,
  LearnerView,
  Observed,
  PodView,
  VoterView,
} from '../observed.ts';

/** Smallest number of voters that tolerates one failure. */
export const SPARE_VOTERS_MIN = 3;

export function participating(group: GroupView): readonly VoterView[] {
  return group.voters.filter((voter) => voter.participating);
}

/** Returns how many more voters can fail before the group loses its quorum. */
export function faultTolerance(group: GroupView): number {
  return participating(group).length - quorumOf(group.voters.length);
}

/** Returns whether Kubernetes is stopping the pod, or has decided to. */
export function isStopping({ deleting, isDisrupted }: PodView): boolean {
  return deleting || isDisrupted === true;
}

/**
 * Returns the participating voters on which the next step can rely. The leader counts a member while
 * its pod terminates, and for a few seconds afterwards.
 */
export function dependableVoters(observed: Pick<Observed, 'group' | 'pods'>): readonly VoterView[] {
  return (observed.group?.voters ?? []).filter((voter) => {
    const pod = podOf(observed, voter.ordinal);
    if (!voter.participating || pod === undefined || isStopping(pod)) return false;
    return pod.ready || pod.report !== undefined;
  });
}

/** Returns whether the dependable voters other than `ordinals` are a quorum of `voters`. */
export function hasQuorumWithout(
  observed: Pick<Observed, 'group' | 'pods'>,
  ordinals: readonly number[],
  voters: number,
): boolean {
  const others = dependableVoters(observed).filter(({ ordinal }) => !ordinals.includes(ordinal));
  return others.length >= quorumOf(voters);
}

/** Returns the ordinal of the voter with the highest match index. */
export function mostUpToDate(
  voters: readonly { readonly ordinal: number; readonly matchIndex: number }[],
): number | undefined {
  return voters.toSorted((a, b) => b.matchIndex - a.matchIndex)[0]?.ordinal;
}

export function podOf({ pods }: Pick<Observed, 'pods'>, ordinal: number): PodView | undefined {
  return pods.find((pod) => pod.ordinal === ordinal);
}

export function voterOf({ group }: Observed, ordinal: number): VoterView | undefined {
  return group?.voters.find((voter) => voter.ordinal === ordinal);
}

/** Returns whether a claim holds another cluster's data and so must not be annotated or deleted. */
export function isForeignClaim({ clusterId }: ClaimView, own: string | undefined): boolean {
  return clusterId !== undefined && clusterId !== own;
}

/** Returns the learner with the same incarnation as the pod's disk. */
export function learnerOf({ group }: Observed, { report }: PodView): LearnerView | undefined {
  return group?.learners.find(({ incarnation }) => incarnation === report?.incarnation);
}

/** Returns whether the group tolerates no failure and is due to grow, which takes priority. */
export function needsVotersFirst({ group, spec }: Pick<Observed, 'group' | 'spec'>): boolean {
  return group !== undefined && group.voters.length < votersNeededFirst(spec);
}

export function votersNeededFirst({ replicas }: Observed['spec']): number {
  return Math.min(SPARE_VOTERS_MIN, replicas);
}

/** Returns whether the pod reports a different incarnation from the one bound to its voter. */
export function hasLostDisk(voter: VoterView, pod: PodView | undefined): boolean {
  const incarnation = pod?.report?.incarnation;
  return incarnation !== undefined && voter.incarnation !== '' && incarnation !== voter.incarnation;
}

/** Returns whether the pod's disk is gone, corrupt or no longer its voter's. No template fixes that. */
export function hasFailedDisk(observed: Observed, pod: PodView): boolean {
  const voter = voterOf(observed, pod.ordinal);
  if (pod.corruption !== undefined || (voter !== undefined && hasLostDisk(voter, pod))) return true;
  return observed.claims.some(({ ordinal, lost }) => ordinal === pod.ordinal && lost);
}

/**
 * Returns the number of pods that the members need: their highest ordinal plus one. The sources, in
 * order, are the leader, the members' reports (all of which may be stale), and the status and
 * claims. Overestimating is safe, because surplus pods are stopped once there is a leader.
 */
export function podsNeeded(observed: Observed): number {
  return Math.min(podsOfVoters(observed), podsExpected(observed));
}

function podsOfVoters(observed: Observed): number {
  const { group, pods } = observed;
  if (group !== undefined) return afterLast(group.voters.map(({ ordinal }) => ordinal));
  const reported = pods.flatMap(({ report }) => report?.voters ?? []);
  if (reported.length > 0) return afterLast(reported);
  return Math.max(recordedVoters(observed).length, podsOfClaims(observed));
}

/**
 * Returns the number of pods for which the spec or a Kubernetes object gives a reason. No report can
 * raise it, not even through the status. A real voter above it has no volume, so a pod would not
 * bring it back.
 */
export function podsExpected({ spec, statefulSet, pods, claims }: Observed): number {
  const ofObjects = afterLast([...pods, ...claims].map(({ ordinal }) => ordinal));
  return Math.min(Math.max(spec.replicas, statefulSet?.replicas ?? 0, ofObjects), REPLICAS_MAX);
}

/** Returns the voters recorded in the status. They remain voters until a leader reports otherwise. */
export function recordedVoters({
  name,
  status,
}: Pick<Observed, 'name' | 'status'>): readonly number[] {
  const voters = (status.members ?? []).filter(({ votes }) => votes);
  return voters.flatMap((member) => ordinalOf(name, member.name) ?? []);
}

/** Without a leader, returns every ordinal that the status or any member lists as a voter. */
export function possibleVoters(observed: Observed): readonly number[] {
  const { group, pods } = observed;
  if (group !== undefined) return group.voters.map(({ ordinal }) => ordinal);
  return [...recordedVoters(observed), ...pods.flatMap(({ report }) => report?.voters ?? [])];
}

/** Returns the number of pods needed to use all claims that are not quarantined; at least one. */
export function podsOfClaims({ claims }: Pick<Observed, 'claims'>): number {
  const kept = claims.filter(({ quarantinedAt }) => quarantinedAt === undefined);
  return afterLast(kept.map(({ ordinal }) => ordinal));
}

/** Returns the highest ordinal plus one; at least one. */
export function afterLast(ordinals: readonly number[]): number {
  return Math.max(0, ...ordinals) + 1;
}

/** Returns whether a volume has held a group. The operator annotates its claim once it does. */
export function wasBootstrapped({ claims }: Pick<Observed, 'claims'>): boolean {
  return claims.some(({ clusterId }) => clusterId !== undefined);
}
