import type { Action, OperationType, Plan } from './action.ts';
import {
  QUOTA_DELAY_MS,
  canaryFact,
  participatesFact,
  rejectedFact,
  updateWaitsFact,
} from '../../observation/evidence.ts';
import type { GroupView, Observed, PodView, StatefulSetView } from '../../observation/observed.ts';
import {
  dependableVoters,
  mostUpToDate,
  hasQuorumWithout,
  isStopping,
  needsVotersFirst,
  podOf,
  SPARE_VOTERS_MIN,
  voterOf,
} from '../../observation/group/membership.ts';
import { activeProblem } from '../../observation/group/problems.ts';
import { updateNodeWaitMs } from '../../observation/pods/node-wait.ts';
import { skippedRelease } from '../../observation/template/skipped-release.ts';
import {
  hasEditedImage,
  isTemplatePending,
  outdatedPods,
} from '../../observation/template/template-state.ts';
import { restartObstacle } from '../../observation/pods/restarts.ts';
import { obstacleOf } from '../diagnose/pods.ts';
import { isOverdue, restartMessage } from './pod-repair.ts';
import { gate, REQUEUE_LATER_MS, act } from './waiting.ts';

/** The operations that write the StatefulSet without changing its pod template. */
const RESIZING: readonly OperationType[] = ['ScaleUp', 'ScaleDown', 'Replace', 'Grow'];

const SECONDS = 1_000;
const MINUTES = 60_000;
/** Maximum length of `status.failedTemplateReason`. */
const REASON_LENGTH_MAX = 1_024;

const NODE_POOL_REMEDY =
  ' (its volume may be bound to a node or zone that the new template excludes. Delete no claim ' +
  'now; to move the cluster, follow docs/guides/pods.md#moving-to-another-node-pool)';

/**
 * Rolls back a template that fails on its first pod, before a second pod gets it, or whose pods
 * cannot be created. Pods recreated in the meantime, by a drain or after a crash, then also get the
 * working template.
 */
export function planRollBack(observed: Observed): Plan | undefined {
  const { statefulSet, status } = observed;
  const revision = statefulSet?.updateRevision;
  if (statefulSet === undefined || revision === undefined || hasEditedImage(observed))
    return undefined;
  const lastGoodRevision = status.lastGoodRevision ?? workingRevision(observed, revision);
  if (lastGoodRevision === undefined || lastGoodRevision === revision) return undefined;
  // A template that is newer than the failing one may fix the problem.
  const isNewest = statefulSet.templateHash === observed.templateHash;
  if (!isNewest && observed.templateRejection === undefined) return undefined;
  const isRollingBack = statefulSet.templateHash === status.failedTemplate;
  if (!isRollingBack && !hasFailed(observed, revision)) return undefined;
  return planReturn(observed, { from: revision, to: lastGoodRevision }, statefulSet.templateHash);
}

/** If the status was lost, a participating voter shows which other revision works. */
function workingRevision(observed: Observed, failing: string): string | undefined {
  return observed.pods.find(
    (pod) => pod.revision !== failing && voterOf(observed, pod.ordinal)?.participating,
  )?.revision;
}

function planReturn(
  observed: Observed,
  { from, to }: { readonly from: string; readonly to: string },
  template: string,
): Plan {
  // The spec's template has worked before, so the new revision comes from an edit.
  const isEdit =
    template === observed.templateHash && template === observed.status.lastGoodTemplate;
  const reason = failureOf(observed, from);
  const message = isEdit ? `undoing an edit of the StatefulSet: ${reason}` : reason;
  const failedTemplate = isEdit ? undefined : template;
  return act('RollBack', message, { type: 'rollBack', revision: to, failedTemplate, reason });
}

function hasFailed(observed: Observed, revision: string): boolean {
  if (isOverdue(observed, rejectedFact(revision))) return true;
  const { pods, status } = observed;
  const isSingle = pods.length === 1 || status.voters === 1;
  const firstOnly = isSingle || outdatedPods(observed).length > 0;
  const isLate = isOverdue(observed, canaryFact(revision)) || foundNoNode(observed, revision);
  return firstOnly && (isLate || imageFault(observed, revision) !== undefined);
}

/** The canary deadline starts only once a pod has a node, which an autoscaler may have to add. */
function foundNoNode(observed: Observed, revision: string): boolean {
  const { facts } = observed;
  const waitedMs = facts.get(updateWaitsFact(revision))?.heldMs ?? 0;
  return !facts.has(canaryFact(revision)) && waitedMs >= updateNodeWaitMs(observed);
}

/**
 * Returns why a pod of this revision can never participate with its image. Waiting for the deadline
 * would only prolong an outage.
 */
function imageFault(observed: Observed, revision: string): string | undefined {
  const updated = observed.pods.filter((pod) => pod.revision === revision);
  const old = updated.find(({ hasWrongImage }) => hasWrongImage);
  if (old?.problem !== undefined) return `pod ${observed.name}-${old.ordinal}: ${old.problem}`;
  return updated.flatMap((pod) => skippedRelease(observed, pod) ?? [])[0];
}

function failureOf(observed: Observed, revision: string): string {
  const fault = imageFault(observed, revision);
  if (fault !== undefined) return fault.slice(0, REASON_LENGTH_MAX);
  const { canaryDeadline } = observed.spec.updateStrategy;
  const summary = foundNoNode(observed, revision)
    ? `a member with the new template got no node within ${Math.round(updateNodeWaitMs(observed) / MINUTES)} minutes`
    : `a member with the new template was not ready within ${canaryDeadline}`;
  const obstacle = obstacleOf(observed, revision);
  const cause = obstacle === undefined ? summary : `${summary}: ${obstacle}`;
  const remedy = mayBeHeldByVolume(observed, revision) ? NODE_POOL_REMEDY : '';
  return cause.slice(0, REASON_LENGTH_MAX - remedy.length) + remedy;
}

/** Returns whether a pod of this revision has a volume, and the scheduler rejects nodes by their labels or taints. */
function mayBeHeldByVolume({ pods, claims }: Observed, revision: string): boolean {
  return pods.some(
    (pod) =>
      pod.revision === revision &&
      /node affinity|taint/.test(pod.problem ?? '') &&
      claims.some(({ ordinal, bound }) => ordinal === pod.ordinal && bound),
  );
}

/**
 * Plans a rolling update, one member at a time: non-participating members first, the leader last.
 * The next member restarts only when all updated members participate.
 */
export function planRoll(observed: Observed): Plan | undefined {
  const { group, statefulSet, spec } = observed;
  if (group === undefined || statefulSet === undefined) return undefined;
  if (hasEditedImage(observed)) return undefined;
  if (isTemplatePending(observed)) {
    return planTemplate(observed, group, statefulSet);
  }
  const revision = statefulSet.updateRevision;
  if (revision === undefined) {
    // The revision is also unknown for a moment after the number of pods has changed.
    const type = RESIZING.find((one) => one === observed.status.operation?.type) ?? 'Roll';
    return gate(type, 'waiting for the StatefulSet controller');
  }
  const outdated = outdatedPods(observed);
  if (outdated.length === 0 || spec.updateStrategy.type === 'OnDelete') return undefined;
  const terminating = outdated.find(({ deleting }) => deleting);
  if (terminating !== undefined) {
    return gate('Roll', `waiting for ${observed.name}-${terminating.ordinal} to terminate`);
  }
  return planNextPod(observed, group, { statefulSet, outdated, revision });
}

/** Plans the template update. It restarts no pod, but any pod recreated afterwards uses it. */
function planTemplate(
  observed: Observed,
  group: GroupView,
  { updateRevision }: StatefulSetView,
): Plan | undefined {
  const { spec } = observed;
  const missing = group.voters.filter((voter) => !voter.participating);
  const failed = updateRevision !== undefined && isOverdue(observed, canaryFact(updateRevision));
  // A server that runs but does not participate may need the new template in order to do so.
  const allRespond = missing.every(({ ordinal }) => podOf(observed, ordinal)?.report !== undefined);
  const skips = observed.pods.some((pod) => skippedRelease(observed, pod) !== undefined);
  const isFix = failed || skips || (allRespond && isOverdue(observed, 'templatePending'));
  if (!isFix && mayGrowFirst(observed)) return undefined;
  if (missing.length > 0 && !isFix) {
    // A non-participating pod may still run a template that was rolled back.
    const outdated = missing
      .map(({ ordinal }) => podOf(observed, ordinal))
      .find(
        (pod) =>
          pod !== undefined &&
          !pod.deleting &&
          pod.revision !== updateRevision &&
          isIdle(observed, group, pod.ordinal),
      );
    const isOurs = updateRevision !== undefined && spec.updateStrategy.type !== 'OnDelete';
    if (outdated !== undefined && isOurs) return planRestart(observed, outdated, 'deletePod');
    const names = missing.map(({ ordinal }) => `${observed.name}-${ordinal}`).join(', ');
    return gate('Roll', `waiting for ${names} to participate before rolling out a new template`);
  }
  return act('Roll', 'applying the new template to the StatefulSet', { type: 'applyTemplate' });
}

/** Returns whether scale.ts should first add voters, using the template that is known to work. */
function mayGrowFirst(observed: Observed): boolean {
  return needsVotersFirst(observed) && !isOverdue(observed, 'fewVoters');
}

/**
 * Returns whether the roll must wait for new members. They already use the new template, so they
 * serve as the canary, unless the only voter's old pod may hold the quota or node that they need.
 */
function waitsForNewMembers(observed: Observed): boolean {
  const blockedMs = observed.facts.get('noRoomToGrow')?.heldMs ?? 0;
  return needsVotersFirst(observed) && blockedMs < QUOTA_DELAY_MS;
}

function planNextPod(
  observed: Observed,
  group: GroupView,
  roll: {
    readonly statefulSet: StatefulSetView;
    readonly outdated: readonly PodView[];
    readonly revision: string;
  },
): Plan | undefined {
  const { outdated, revision } = roll;
  const idle = outdated.find(({ ordinal }) => isIdle(observed, group, ordinal));
  if (idle !== undefined) return planRestart(observed, idle, 'deletePod');
  if (waitsForNewMembers(observed)) return undefined;
  const obstacle = restartObstacle(observed);
  if (obstacle !== undefined) return gate('Roll', `no member is restarted while ${obstacle}`);
  return (
    notSettled(observed, revision, 'Roll') ?? planNextVoter(observed, group, outdated, revision)
  );
}

/**
 * Restarts the next voter. Pods that participate but are unready, because of a sidecar or because
 * they cannot forward calls, go first, even the leader's, and are deleted: they count against the
 * disruption budget, which may then allow no eviction.
 */
function planNextVoter(
  observed: Observed,
  group: GroupView,
  outdated: readonly PodView[],
  revision: string,
): Plan {
  const unready = outdated.filter(
    (pod) =>
      pod.sidecarProblem !== undefined || activeProblem(pod, ['LeaderUnreachable']) !== undefined,
  );
  const next = (unready.length > 0 ? unready : outdated)
    .filter(({ ordinal }) => ordinal !== group.leader)
    .toSorted((a, b) => a.ordinal - b.ordinal)
    .at(-1);
  if (next === undefined) return planLeader(observed, group, revision);
  const voters = group.voters.length;
  if (voters < SPARE_VOTERS_MIN) return planRestart(observed, next, 'deletePod');
  if (!hasQuorumWithout(observed, [next.ordinal], voters)) {
    const name = `${observed.name}-${next.ordinal}`;
    return gate('Roll', `${name} is needed for the quorum: waiting for another member`);
  }
  return planRestart(observed, next, unready.length > 0 ? 'deletePod' : 'evictPod');
}

/**
 * Returns whether a pod can restart freely: it is not a voter, or it does not participate and the
 * others form a quorum. A lagging voter may still be needed for the quorum.
 */
function isIdle(observed: Observed, group: GroupView, ordinal: number): boolean {
  const voter = voterOf(observed, ordinal);
  if (voter === undefined) return true;
  return !voter.participating && hasQuorumWithout(observed, [ordinal], group.voters.length);
}

/** Returns a waiting plan until every voter participates and every updated pod is ready. */
export function notSettled(
  observed: Observed,
  revision: string,
  type: OperationType,
): Plan | undefined {
  const { group, name } = observed;
  for (const { ordinal } of group?.voters ?? []) {
    const state = unsettled(observed, ordinal, revision);
    if (state !== undefined) return gate(type, `waiting for ${name}-${ordinal}: ${state}`);
  }
  return undefined;
}

/** Returns the reason to wait for a member, or undefined if there is none. */
function unsettled(observed: Observed, ordinal: number, revision: string): string | undefined {
  const { facts, spec } = observed;
  const pod = podOf(observed, ordinal);
  if (pod === undefined) return 'it has no pod yet';
  if (isStopping(pod)) return 'it is terminating';
  if (voterOf(observed, ordinal)?.participating !== true) {
    return 'it is not participating yet';
  }
  if (pod.revision !== revision) return undefined;
  const heldMs = facts.get(participatesFact(pod))?.heldMs ?? 0;
  const settled = pod.ready && heldMs >= spec.updateStrategy.minReadySeconds * SECONDS;
  return settled ? undefined : 'it has not been ready for long enough';
}

function planLeader(observed: Observed, group: GroupView, revision: string): Plan {
  const followers = dependableVoters(observed).filter(({ ordinal }) => ordinal !== group.leader);
  const updated = followers.filter(
    ({ ordinal }) => podOf(observed, ordinal)?.revision === revision,
  );
  const transferee = mostUpToDate(updated) ?? mostUpToDate(followers);
  const leader = group.leader === undefined ? undefined : podOf(observed, group.leader);
  if (transferee === undefined && leader !== undefined)
    return planRestart(observed, leader, 'deletePod');
  if (transferee === undefined) return gate('Roll', "waiting for the leader's pod");
  const message = `transferring leadership to ${observed.name}-${transferee}, which is up to date`;
  return act('Roll', message, { type: 'transferLeader', to: transferee });
}

function planRestart(
  observed: Observed,
  { ordinal, uid }: PodView,
  type: 'evictPod' | 'deletePod',
): Plan {
  const action: Action = { type, ordinal, uid };
  const message = restartMessage(observed, ordinal);
  return { action, operation: { type: 'Roll', message }, requeueAfterMs: REQUEUE_LATER_MS };
}
