// Moves the members to another storage class. A voter is removed and its claim deleted, and it
// then rejoins on a new volume like any replaced member (scale.ts). Before the first one leaves, a
// spare pod above the members shows that the class works. In a group that tolerates no failure,
// the spare also votes until the last member has moved.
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
import type { ClaimView, GroupView, Observed } from '../../observation/observed.ts';
import type { Plan } from './action.ts';
import { restartObstacle } from './new-pods.ts';
import { CONFIRMATION_MS } from './replacement.ts';
import { notSettled } from './roll.ts';
import { planDeletedClaim, planKeepingData, planLeaving, planScale } from './scale.ts';
import { planClaimTemplate } from './volumes.ts';
import { act, gate, REQUEUE_IDLE_MS, waiting } from './waiting.ts';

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
  const replicas = spec.replicas < SPARE_VOTERS_MIN ? spec.replicas + 1 : spec.replicas;
  const voters = group.voters.map(({ ordinal }) => ordinal);
  const scale = () => planScale({ ...observed, spec: { ...spec, replicas } });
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

/** Removes the next of the voters whose claims are `voting`: the highest first, the leader last. */
function planNextVoter(
  observed: Observed,
  group: GroupView,
  { voting, fence }: { readonly voting: readonly ClaimView[]; readonly fence: number },
): Plan | undefined {
  const { statefulSet, spec } = observed;
  const spare = voting.find(({ ordinal }) => ordinal === spec.replicas);
  const next = spare ?? voting.findLast(({ ordinal }) => ordinal !== group.leader) ?? voting[0];
  if (next === undefined) return undefined;
  return (
    planPreviousData(observed, next) ??
    notSettled(observed, statefulSet?.updateRevision ?? '', 'Replace') ??
    planClaimTemplate(observed, 'Replace') ??
    planRestartObstacle(observed) ??
    (next === spare || isClassUsable(observed)
      ? planLeaving(observed, group, { leaving: [next.ordinal], fence })
      : planSpare(observed))
  );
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
  return { stalled: { reason: 'Rejected', message }, requeueAfterMs: REQUEUE_IDLE_MS };
}
