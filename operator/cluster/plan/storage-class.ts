// Moves the members to another storage class. A voter is removed and its claim deleted, and it
// then rejoins on a new volume like any replaced member (scale.ts). Before the first one leaves, a
// spare pod above the members shows that the class works. It then votes until the last member has
// moved, so that the group keeps its fault tolerance. A group that tolerates a failure does without
// the spare if it gets no node, or would take the place of the member that moves.
import { ANNOTATIONS, claimName, podName } from '../../api/names.ts';
import { REPLICAS_MAX } from '../../api/cluster/voters.ts';
import {
  claimsOfOtherClass,
  hasOtherClass,
  isTemplateClassOutdated,
} from '../../observation/pods/claim-state.ts';
import { notReadyFact } from '../../observation/evidence.ts';
import {
  afterLast,
  learnerOf,
  podOf,
  SPARE_VOTERS_MIN,
  voterOf,
} from '../../observation/group/membership.ts';
import type { ClaimView, GroupView, Observed, PodView } from '../../observation/observed.ts';
import type { Plan } from './action.ts';
import { restartObstacle } from '../../observation/pods/restarts.ts';
import { CONFIRMATION_MS } from './replacement.ts';
import { notSettled } from './roll.ts';
import { planDeletedClaim, planKeepingData, planLeaving, planScale } from './scale.ts';
import { planClaimTemplate } from './volumes.ts';
import { act, gate, blocked, waiting } from './waiting.ts';
import { explained } from '../diagnose/finding.ts';

/** Returns the next step towards `spec.storage.storageClassName`, including any scaling. */
export function planStorageClass(observed: Observed): Plan | undefined {
  const { group, fence, spec } = observed;
  if (group === undefined || fence === undefined) return undefined;
  if (claimsOfOtherClass(observed).length === 0 || isTemplateClassOutdated(observed))
    return undefined;
  const next = nextStep(observed, group, fence);
  if (next?.operation === undefined) return next;
  const goal = `moving to storage class ${spec.storage.storageClassName ?? ''}`;
  return { ...next, operation: { type: 'Replace', message: `${goal}: ${next.operation.message}` } };
}

function nextStep(observed: Observed, group: GroupView, fence: number): Plan | undefined {
  const { spec, claims } = observed;
  const voters = group.voters.map(({ ordinal }) => ordinal);
  const hasSpare = spec.replicas < SPARE_VOTERS_MIN || voters.includes(spec.replicas);
  const replicas = hasSpare ? spec.replicas + 1 : spec.replicas;
  const scale = () => planVoters(observed, replicas);
  if (voters.length > replicas) return scale();
  const old = claims.filter(
    (claim) => claim.bound && claim.ordinal <= spec.replicas && hasOtherClass(observed, claim),
  );
  const unused = old.find((claim) => isDisposable(observed, claim));
  const deletion = unused && planDeletion(observed, unused);
  if (deletion?.action !== undefined) return deletion;
  // A deletion that has to wait must not keep a missing voter from rejoining.
  if (voters.length < replicas || afterLast(voters) > replicas)
    return planSpareRemoval(observed, voters) ?? scale();
  if (deletion !== undefined) return deletion;
  const voting = old.filter(({ ordinal }) => voters.includes(ordinal));
  return planNextVoter(observed, group, { voting, fence });
}

function planVoters(observed: Observed, replicas: number): Plan | undefined {
  return planScale({ ...observed, spec: { ...observed.spec, replicas } });
}

/** Moves the next of the voters whose claims are `voting`, once the group is at rest. */
function planNextVoter(
  observed: Observed,
  group: GroupView,
  { voting, fence }: { readonly voting: readonly ClaimView[]; readonly fence: number },
): Plan | undefined {
  const next = nextToMove(observed, voting);
  if (next === undefined) return undefined;
  return (
    planPreviousData(observed, next) ??
    notSettled(observed, observed.statefulSet?.updateRevision ?? '', 'Replace') ??
    planClaimTemplate(observed, 'Replace') ??
    planRestartObstacle(observed) ??
    planRemoval(observed, group, { ordinal: next.ordinal, fence })
  );
}

/** The highest goes first and the leader after the others, but those that must do without the spare go last. */
function nextToMove(observed: Observed, voting: readonly ClaimView[]): ClaimView | undefined {
  const { spec, group } = observed;
  const undisplaced = voting.filter(({ ordinal }) => !isDisplacedBySpare(observed, ordinal));
  const due = undisplaced.length > 0 ? undisplaced : voting;
  const spare = due.find(({ ordinal }) => ordinal === spec.replicas);
  return spare ?? due.findLast(({ ordinal }) => ordinal !== group?.leader) ?? due[0];
}

/** Removes a voter, after adding the spare if it can stand in, or removing the spare if it is in the way. */
function planRemoval(
  observed: Observed,
  group: GroupView,
  { ordinal, fence }: { readonly ordinal: number; readonly fence: number },
): Plan {
  const spare = observed.spec.replicas;
  const isDisplaced = isDisplacedBySpare(observed, ordinal);
  const remove = (one: number) => planLeaving(observed, group, { leaving: [one], fence });
  if (voterOf(observed, spare) !== undefined) return remove(isDisplaced ? spare : ordinal);
  if (!isClassUsable(observed)) return planSpare(observed);
  return isDisplaced ? remove(ordinal) : (planSpareVoter(observed) ?? remove(ordinal));
}

/**
 * Returns whether the spare overfills a member's zone or node. The scheduler would then have no
 * reason to put the member back, and its new volume could keep it beside another voter for good.
 */
function isDisplacedBySpare(observed: Observed, ordinal: number): boolean {
  const { spec, pods } = observed;
  const [pod, spare] = [podOf(observed, ordinal), podOf(observed, spec.replicas)];
  if (spec.replicas < SPARE_VOTERS_MIN || spare === undefined || pod === spare) return false;
  const overfills = (key: 'zone' | 'node'): boolean => {
    if (spare[key] === undefined || pod?.[key] !== spare[key]) return false;
    const sizeAt = (one: PodView): number => pods.filter((each) => each[key] === one[key]).length;
    const elsewhere = pods.filter((one) => one[key] !== spare[key]);
    return elsewhere.length > 0 && elsewhere.every((one) => sizeAt(one) < sizeAt(spare));
  };
  // The spare has found no free node, so neither would the member, and move.ts would bring it back.
  if (spare.node === pod?.node && spare.hasPortableVolume === true) return false;
  return overfills('zone') || overfills('node');
}

/** Starts the spare and makes it a voter. Returns undefined if the move must do without it. */
function planSpareVoter(observed: Observed): Plan | undefined {
  const { spec, facts, podRejection } = observed;
  const pod = podOf(observed, spec.replicas);
  if (pod?.report !== undefined) return planVoters(observed, spec.replicas + 1);
  const hasNoPlace =
    pod === undefined
      ? spec.replicas >= REPLICAS_MAX || podRejection !== undefined
      : pod.node === undefined && (facts.get(notReadyFact(pod))?.heldMs ?? 0) >= CONFIRMATION_MS;
  return hasNoPlace ? undefined : planSpare(observed);
}

function planRestartObstacle(observed: Observed): Plan | undefined {
  const obstacle = restartObstacle(observed);
  if (obstacle === undefined) return undefined;
  return gate('Replace', `no member is replaced while ${obstacle}`);
}

/** Returns whether the claim belongs to no member, and a new one can be expected to replace it. */
function isDisposable(observed: Observed, { ordinal, deleting }: ClaimView): boolean {
  const pod = podOf(observed, ordinal);
  const isLearner = pod !== undefined && learnerOf(observed, pod) !== undefined;
  if (deleting || isLearner || voterOf(observed, ordinal) !== undefined) return false;
  return ordinal === observed.spec.replicas || isClassUsable(observed);
}

/**
 * Returns whether a server runs on the desired class. If the nodes have no room for the spare pod,
 * it has to suffice that the class exists, which the scheduler checks before it looks at the nodes.
 */
function isClassUsable(observed: Observed): boolean {
  const { claims, spec, facts } = observed;
  return claims.some((claim) => {
    const pod = podOf(observed, claim.ordinal);
    if (pod === undefined || claim.deleting || hasOtherClass(observed, claim)) return false;
    if (claim.bound && pod.report !== undefined) return true;
    const isSpare = claim.ordinal === spec.replicas && spec.replicas >= SPARE_VOTERS_MIN;
    const waitedMs = facts.get(notReadyFact(pod))?.heldMs ?? 0;
    const lacksOnlyRoom = pod.lacksRoom === true && claim.problem === undefined;
    return isSpare && lacksOnlyRoom && waitedMs >= CONFIRMATION_MS;
  });
}

function planSpare(observed: Observed): Plan {
  const { spec, statefulSet, name } = observed;
  const ordinal = spec.replicas;
  if (ordinal >= REPLICAS_MAX) {
    return stall(
      `changing the storage class needs a spare pod: set spec.replicas below ${REPLICAS_MAX}`,
    );
  }
  const spare = podName(name, ordinal);
  if ((statefulSet?.replicas ?? 0) <= ordinal) {
    const message = `starting ${spare} to test the new storage class`;
    return act('Replace', message, { type: 'setReplicas', replicas: ordinal + 1 });
  }
  const pod = podOf(observed, ordinal);
  return planDeletedClaim(observed, pod) ?? waiting('Replace', spare, pod);
}

/** Frees the node and the volume of a spare that does not vote; the removed member may need them. */
function planSpareRemoval(observed: Observed, voters: readonly number[]): Plan | undefined {
  const { spec, statefulSet, claims, name } = observed;
  const { replicas } = spec;
  if (replicas < SPARE_VOTERS_MIN || afterLast(voters) > replicas) return undefined;
  if ((statefulSet?.replicas ?? 0) > replicas) {
    return act('Replace', `stopping ${podName(name, replicas)}`, { type: 'setReplicas', replicas });
  }
  const claim = claims.find(({ ordinal, deleting }) => ordinal === replicas && !deleting);
  if (claim === undefined || claim.quarantinedAt !== undefined) return undefined;
  const deletion = planDeletion(observed, claim);
  return deletion.action === undefined ? undefined : deletion;
}

function planDeletion(observed: Observed, claim: ClaimView): Plan {
  const { ordinal, uid } = claim;
  const name = claimName(observed.name, ordinal);
  return (
    planPreviousData(observed, claim) ??
    planKeepingData(observed, name) ??
    act('Replace', `deleting ${name}`, { type: 'deleteClaim', ordinal, uid })
  );
}

/** The group may not have the data that a restore moved aside, so an administrator must decide. */
function planPreviousData({ name }: Observed, claim: ClaimView): Plan | undefined {
  if (claim.previousData === undefined) return undefined;
  return stall(
    `changing the storage class would delete ${claimName(name, claim.ordinal)}, which ` +
      'still holds data from before a restore. If you need that data, save ' +
      `${claim.previousData} first. To continue, remove the claim's annotation ` +
      ANNOTATIONS.previousData,
  );
}

function stall(message: string): Plan {
  return blocked(explained('ClassChangeBlocked', message));
}
