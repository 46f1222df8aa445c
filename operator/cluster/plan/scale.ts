import { durationMs } from '../../api/fields/duration.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import type { Action, Plan } from './action.ts';
import { claimLostFact, notReadyFact } from '../../observation/evidence.ts';
import type { DiskCorruption, GroupView, Observed, PodView } from '../../observation/observed.ts';
import {
  afterLast,
  dependableVoters,
  mostUpToDate,
  hasQuorumWithout,
  isStopping,
  learnerOf,
  podOf,
  SPARE_VOTERS_MIN,
} from '../../observation/group/membership.ts';
import {
  hasIntactQuorum,
  hasLastingQuorum,
  isInConflict,
} from '../../observation/group/problems.ts';
import { membershipAction } from './membership-action.ts';
import { isOverdue } from './pod-repair.ts';
import { podLimit } from './room.ts';
import { deletedClaims } from '../diagnose/storage.ts';
import { gate, waiting, act } from './waiting.ts';

/**
 * Returns the next step towards the desired number of voters, or towards re-adding a removed
 * member.
 */
export function planScale(observed: Observed): Plan | undefined {
  const { group, spec, fence } = observed;
  if (group === undefined || fence === undefined) return undefined;
  if (group.voters.length < spec.replicas) return planGrowth(observed, group, fence);
  if (group.voters.length > spec.replicas) return planShrink(observed, group, fence);
  return planGap(observed, group, fence) ?? planSurplusPods(observed, group);
}

/**
 * Plans a scale-down ahead of a rolling update that waits for a voter past the canary deadline. The
 * surplus members may hold the node or the quota that this voter needs.
 */
export function planScaleDownFirst(observed: Observed): Plan | undefined {
  const { group, spec, fence } = observed;
  if (group === undefined || fence === undefined) return undefined;
  const isStuck = group.voters.some(({ ordinal }) => {
    const pod = podOf(observed, ordinal);
    return pod !== undefined && isOverdue(observed, notReadyFact(pod));
  });
  if (!isStuck || group.voters.length < spec.replicas) return undefined;
  const step =
    group.voters.length > spec.replicas
      ? planShrink(observed, group, fence)
      : planSurplusPods(observed, group);
  // A scale-down that has to wait must not block the update, which may be what repairs the voter.
  return step?.action === undefined ? undefined : step;
}

/** Returns the next group size. Steps of two keep it odd, so that no step weakens the group. */
function stepTowards(voters: number, target: number): number {
  const odd = voters % 2 === 1;
  if (target > voters) return odd && target >= voters + 2 ? voters + 2 : voters + 1;
  return odd && target <= voters - 2 ? voters - 2 : voters - 1;
}

/** Plans a scale-up: start the pod, which joins as a learner and becomes a voter once caught up. */
function planGrowth(observed: Observed, group: GroupView, fence: number): Plan {
  const { spec, statefulSet, name } = observed;
  const present = group.voters.map(({ ordinal }) => ordinal);
  const next = stepTowards(present.length, spec.replicas);
  const newMembers = freeOrdinals(present, next - present.length);
  const healthy = dependableVoters(observed).length;
  // Count new members as down: the current voters must form a quorum of the larger group. Groups of
  // one or two tolerate no failure; there the new members catch up first in any case.
  if (next >= SPARE_VOTERS_MIN && present.length > 1 && healthy < quorumOf(next)) {
    const text = `only ${healthy} of ${present.length} voters are participating`;
    return gate('ScaleUp', `${text}: waiting for a quorum of ${next}`);
  }
  const pods = afterLast(newMembers);
  if (pods > (podLimit(observed) ?? pods)) {
    return gate('ScaleUp', 'waiting until every voter is scheduled');
  }
  const message = `adding ${names(name, newMembers)}`;
  if ((statefulSet?.replicas ?? 0) < pods) {
    return act('ScaleUp', message, { type: 'setReplicas', replicas: pods });
  }
  for (const ordinal of newMembers) {
    const step = planNewMember(observed, ordinal);
    if (step !== undefined) return step;
  }
  return act('ScaleUp', message, membershipAction(group, [...present, ...newMembers], fence));
}

/**
 * Returns the step required before a pod can join the group, or undefined if it is ready to join.
 */
function planNewMember(observed: Observed, ordinal: number): Plan | undefined {
  const pod = podOf(observed, ordinal);
  const release = planDeletedClaim(observed, pod);
  if (release !== undefined) return release;
  const report = pod?.report;
  if (pod?.corruption !== undefined && !pod.deleting)
    return planCorruptNewMember(observed, ordinal, pod.corruption);
  if (report === undefined || pod === undefined || isStopping(pod)) {
    return planMissingNewMember(observed, ordinal, pod);
  }
  // A former member's disk must not rejoin with its old identity and data.
  if (!report.joined || learnerOf(observed, pod) !== undefined) {
    return planClaimRelease(observed, ordinal);
  }
  return planFreshStart(observed, ordinal, report);
}

/** A deleted claim lasts as long as a scheduled pod uses it, and no member may join on it. */
export function planDeletedClaim(
  { claims, name }: Observed,
  pod: PodView | undefined,
): Plan | undefined {
  if (pod?.node === undefined || pod.deleting) return undefined;
  const { ordinal, uid } = pod;
  if (!claims.some((claim) => claim.ordinal === ordinal && claim.deleting)) return undefined;
  const message = `restarting ${name}-${ordinal} with a new volume`;
  return act('ScaleUp', message, { type: 'deletePod', ordinal, uid });
}

/** Keeps a former member's data for as long as it may be needed to repair the voters. */
export function planKeepingData(observed: Observed, name: string): Plan | undefined {
  const { group } = observed;
  if (group !== undefined && hasIntactQuorum(observed, group)) return undefined;
  return gate('ScaleUp', `keeping the data of ${name} until a quorum of voters has intact data`);
}

function planFreshStart(
  observed: Observed,
  ordinal: number,
  { incarnation }: { readonly incarnation: string },
): Plan {
  const name = `${observed.name}-${ordinal}`;
  const keeping = planKeepingData(observed, name);
  if (keeping !== undefined) return keeping;
  // This step is reached only after an administrator's decision (planHistoryConflict).
  const discards = isInConflict(podOf(observed, ordinal));
  const message = `${name} is quarantining its old data`;
  return act('ScaleUp', message, {
    type: 'joinFresh',
    ordinal,
    incarnation,
    ...(discards && { discardHistory: true }),
  });
}

/** Plans a fresh start for a corrupt disk. The unreadable data is kept for later inspection. */
function planCorruptNewMember(
  observed: Observed,
  ordinal: number,
  corruption: DiskCorruption,
): Plan {
  if (corruption.incarnation !== '') return planFreshStart(observed, ordinal, corruption);
  const name = `${observed.name}-${ordinal}`;
  const text = `the disk of ${name} cannot be used or quarantined: ${corruption.reason}`;
  const remedy =
    'the voters have intact data, so take a backup, then delete its volume claim and its pod';
  return planKeepingData(observed, name) ?? gate('ScaleUp', `${text}; ${remedy}`);
}

/**
 * Releases a quarantined claim before its member votes: without a leader, the claims determine
 * which pods are needed.
 */
function planClaimRelease({ claims, name }: Observed, ordinal: number): Plan | undefined {
  const claim = claims.find((one) => one.ordinal === ordinal);
  if (claim?.quarantinedAt === undefined || claim.deleting) return undefined;
  const message = `adding ${names(name, [ordinal])}`;
  return act('ScaleUp', message, { type: 'releaseClaim', ordinal, uid: claim.uid });
}

/** Waits for a missing pod, or deletes its claim if a lost volume makes it unschedulable. */
function planMissingNewMember(observed: Observed, ordinal: number, pod: PodView | undefined): Plan {
  const name = `${observed.name}-${ordinal}`;
  const claim = observed.claims.find((one) => one.ordinal === ordinal);
  if (claim?.lost !== true || claim.deleting || pod?.node !== undefined) {
    return waiting('ScaleUp', name, pod);
  }
  const { heldMs = 0 } = observed.facts.get(claimLostFact(claim)) ?? {};
  if (heldMs < durationMs(observed.spec.memberLossGracePeriod)) {
    return gate(
      'ScaleUp',
      `the volume of ${name}, or its node, is gone: waiting for the grace period`,
    );
  }
  const message = `replacing the volume of ${name}: the volume, or its node, is gone`;
  return act('Replace', message, { type: 'deleteClaim', ordinal, uid: claim.uid });
}

/** Plans a scale-down: transfer leadership, remove the members, and only then stop their pods. */
function planShrink(observed: Observed, group: GroupView, fence: number): Plan {
  const present = group.voters.map(({ ordinal }) => ordinal).sort((a, b) => a - b);
  const leaving = present.slice(stepTowards(present.length, observed.spec.replicas));
  return planLeaving(observed, group, { leaving, fence });
}

/** Removes working voters once the others can continue without them and one of those leads. */
export function planLeaving(
  observed: Observed,
  group: GroupView,
  { leaving, fence }: { readonly leaving: readonly number[]; readonly fence: number },
): Plan {
  const { name } = observed;
  const present = group.voters.map(({ ordinal }) => ordinal).sort((a, b) => a - b);
  const staying = present.filter((ordinal) => !leaving.includes(ordinal));
  if (!hasQuorumWithout(observed, leaving, staying.length)) {
    const text = `${names(name, staying)} would have no quorum without ${names(name, leaving)}`;
    const dependable = dependableVoters(observed).map(({ ordinal }) => ordinal);
    const awaited = staying.filter((ordinal) => !dependable.includes(ordinal));
    return gate('ScaleDown', `${text}: waiting for ${names(name, awaited)} to participate`);
  }
  const remaining = group.voters.filter(({ ordinal }) => staying.includes(ordinal));
  if (!hasLastingQuorum(observed, { ...group, voters: remaining })) {
    const text = `a quorum of ${names(name, staying)} has intact data on claims that stay`;
    const waiting = gate('ScaleDown', `waiting until ${text}`);
    const [blockedBy] = deletedClaims(observed);
    return { ...waiting, ...(blockedBy && { blockedBy }) };
  }
  if (awaitsEndpoint(observed, staying)) {
    return gate('ScaleDown', `waiting until clients can reach ${names(name, staying)}`);
  }
  if (group.leader !== undefined && leaving.includes(group.leader)) {
    const transferees = dependableVoters(observed).filter(({ ordinal }) =>
      staying.includes(ordinal),
    );
    const to = mostUpToDate(transferees);
    if (to === undefined) return gate('ScaleDown', 'waiting for a member that can become leader');
    return act('ScaleDown', `transferring leadership to ${name}-${to}`, {
      type: 'transferLeader',
      to,
    });
  }
  const action = membershipAction(group, staying, fence);
  return act('ScaleDown', `removing ${names(name, leaving)}`, action);
}

/**
 * Returns whether the Service would have no endpoint with only these members. A new voter becomes
 * ready at its next probe; one that is unready past the deadline no longer delays the change.
 */
function awaitsEndpoint(observed: Observed, staying: readonly number[]): boolean {
  const pods = staying.flatMap((ordinal) => podOf(observed, ordinal) ?? []);
  if (pods.some(({ ready }) => ready)) return false;
  return pods.some((pod) => !isOverdue(observed, notReadyFact(pod)));
}

/**
 * Replaces the highest member with a free lower ordinal: a StatefulSet removes pods from the top.
 */
function planGap(observed: Observed, group: GroupView, fence: number): Plan | undefined {
  const { name } = observed;
  const present = group.voters.map(({ ordinal }) => ordinal).sort((a, b) => a - b);
  const last = Math.max(...present);
  if (last < present.length) return undefined;
  const newMembers = freeOrdinals(present, 1);
  const staying = present.filter((ordinal) => ordinal !== last);
  const healthy = dependableVoters(observed).filter(({ ordinal }) => ordinal !== last);
  const needed = present.length < SPARE_VOTERS_MIN ? staying.length : quorumOf(present.length);
  if (healthy.length < needed) {
    return gate(
      'ScaleUp',
      `waiting for ${names(name, staying)} before removing ${names(name, [last])}`,
    );
  }
  for (const ordinal of newMembers) {
    const step = planNewMember(observed, ordinal);
    if (step !== undefined) return step;
  }
  const message = `replacing ${names(name, [last])} with ${names(name, newMembers)}`;
  // The only voter serves the clients until its successor can, and then leaves in a scale-down.
  const kept = staying.length === 0 ? present : staying;
  const to = group.leader === last ? mostUpToDate(healthy) : undefined;
  const action: Action =
    to === undefined
      ? membershipAction(group, [...kept, ...newMembers], fence)
      : { type: 'transferLeader', to };
  return act('ScaleUp', message, action);
}

/** Stops pods above the highest member, whose servers have left the group or never joined it. */
function planSurplusPods({ statefulSet, name }: Observed, group: GroupView): Plan | undefined {
  const needed = afterLast(group.voters.map(({ ordinal }) => ordinal));
  if (statefulSet === undefined || statefulSet.replicas <= needed) return undefined;
  const message = `stopping ${name}-${needed} and higher pods`;
  return act('ScaleDown', message, { type: 'setReplicas', replicas: needed });
}

/** Returns the lowest `count` ordinals that no voter uses. */
function freeOrdinals(present: readonly number[], count: number): readonly number[] {
  const free: number[] = [];
  for (let ordinal = 0; free.length < count; ordinal++) {
    if (!present.includes(ordinal)) free.push(ordinal);
  }
  return free;
}

function names(name: string, ordinals: readonly number[]): string {
  return ordinals.map((ordinal) => `${name}-${ordinal}`).join(', ');
}
