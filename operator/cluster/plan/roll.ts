import { durationMs } from '../../api/duration.ts';
import type { Action, Plan } from './action.ts';
import { canaryFact, participatesFact } from '../../observation/evidence.ts';
import type { GroupView, Observed, PodView, StatefulSetView } from '../../observation/observed.ts';
import {
  mostUpToDate,
  hasQuorumWithout,
  needsVotersFirst,
  participating,
  podOf,
  SPARE_VOTERS_MIN,
  voterOf,
} from '../../observation/membership.ts';
import { isBroken } from './presence.ts';
import { gate, REQUEUE_LATER_MS, REQUEUE_SOON_MS } from './waiting.ts';

const SECONDS = 1_000;

/**
 * Rolls back a template that fails on its first pod, before a second pod gets it. Pods recreated in
 * the meantime, by a drain or after a crash, then also get the working template.
 */
export function planRollBack(observed: Observed): Plan | undefined {
  const { statefulSet, status, spec, pods } = observed;
  const revision = statefulSet?.updateRevision;
  // If the status was lost, use the revision of a participating voter.
  const other = pods.find(
    (pod) => pod.revision !== revision && voterOf(observed, pod.ordinal)?.participating,
  );
  const lastGoodRevision = status.lastGoodRevision ?? other?.revision;
  if (statefulSet === undefined || revision === undefined) return undefined;
  if (lastGoodRevision === undefined || lastGoodRevision === revision) return undefined;
  // A template that is newer than the failing one may fix the problem.
  if (statefulSet.templateHash !== observed.templateHash) return undefined;
  const isRollingBack = statefulSet.templateHash === status.failedTemplate;
  if (!isRollingBack && !hasFailed(observed, revision)) return undefined;
  const { canaryDeadline } = spec.updateStrategy;
  const message = `the first member with the new template did not participate within ${canaryDeadline}`;
  return {
    action: {
      type: 'rollBack',
      revision: lastGoodRevision,
      failedTemplate: statefulSet.templateHash,
    },
    operation: { type: 'RollBack', message },
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

function hasFailed(observed: Observed, revision: string): boolean {
  const { pods } = observed;
  const firstOnly = pods.length === 1 || pods.some((pod) => pod.revision !== revision);
  return firstOnly && isOverdue(observed, revision);
}

/** Returns whether the canary deadline expired with no member of this revision participating. */
function isOverdue({ facts, spec }: Observed, revision: string): boolean {
  const heldMs = facts.get(canaryFact(revision))?.heldMs ?? 0;
  return heldMs >= durationMs(spec.updateStrategy.canaryDeadline);
}

/**
 * Plans a rolling update, one member at a time: non-participating members first, the leader last.
 * The next member restarts only when all updated members participate.
 */
export function planRoll(observed: Observed): Plan | undefined {
  const { group, statefulSet, status, templateHash, spec } = observed;
  if (group === undefined || statefulSet === undefined) return undefined;
  if (statefulSet.templateHash !== templateHash && templateHash !== status.failedTemplate) {
    return planTemplate(observed, group, statefulSet);
  }
  const revision = statefulSet.updateRevision;
  if (revision === undefined) return gate('Roll', 'waiting for the StatefulSet controller');
  const outdated = observed.pods.filter((pod) => pod.revision !== revision);
  if (outdated.length === 0 || spec.updateStrategy.type === 'OnDelete') return undefined;
  const terminating = outdated.find(({ deleting }) => deleting);
  if (terminating !== undefined) {
    const { ordinal, problem } = terminating;
    const why = problem === undefined ? '' : `: ${problem}`;
    return gate('Roll', `waiting for ${observed.name}-${ordinal} to terminate${why}`);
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
  const failed = updateRevision !== undefined && isOverdue(observed, updateRevision);
  const isFix = failed || observed.pods.some(isBroken);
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
  return {
    action: { type: 'applyTemplate' },
    operation: { type: 'Roll', message: 'applying the new template to the StatefulSet' },
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

/** Returns whether scale.ts should first add voters, using the template that is known to work. */
function mayGrowFirst(observed: Observed): boolean {
  const heldMs = observed.facts.get('fewVoters')?.heldMs ?? 0;
  const { canaryDeadline } = observed.spec.updateStrategy;
  return needsVotersFirst(observed) && heldMs < durationMs(canaryDeadline);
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
  // New members already use the new template, so they serve as the canary.
  if (needsVotersFirst(observed)) return undefined;
  const waitingFor = notSettled(observed, revision);
  if (waitingFor !== undefined) return waitingFor;
  const followers = outdated.filter(({ ordinal }) => ordinal !== group.leader);
  const next = followers.reduce<PodView | undefined>(
    (last, pod) => (last === undefined || pod.ordinal > last.ordinal ? pod : last),
    undefined,
  );
  const voters = group.voters.length;
  if (next === undefined) return planLeader(observed, group, revision);
  if (voters >= SPARE_VOTERS_MIN && !hasQuorumWithout(group, [next.ordinal], voters)) {
    const name = `${observed.name}-${next.ordinal}`;
    return gate('Roll', `${name} is needed for the quorum: waiting for another member`);
  }
  return planRestart(observed, next, voters >= SPARE_VOTERS_MIN ? 'evictPod' : 'deletePod');
}

/**
 * Returns whether a pod can restart freely: it is not a voter, or it does not participate and the
 * others form a quorum. A lagging voter may still be needed for the quorum.
 */
function isIdle(observed: Observed, group: GroupView, ordinal: number): boolean {
  const voter = voterOf(observed, ordinal);
  if (voter === undefined) return true;
  return !voter.participating && hasQuorumWithout(group, [ordinal], group.voters.length);
}

/** Returns a waiting plan until every voter participates and every updated pod is ready. */
function notSettled(observed: Observed, revision: string): Plan | undefined {
  const { group, name } = observed;
  for (const { ordinal } of group?.voters ?? []) {
    const state = unsettled(observed, ordinal, revision);
    if (state !== undefined) return gate('Roll', `waiting for ${name}-${ordinal}: ${state}`);
  }
  return undefined;
}

/** Returns the reason to wait for a member, or undefined if there is none. */
function unsettled(observed: Observed, ordinal: number, revision: string): string | undefined {
  const { facts, spec } = observed;
  const pod = podOf(observed, ordinal);
  if (pod === undefined) return 'it has no pod yet';
  if (pod.deleting) return pod.problem ?? 'it is terminating';
  if (voterOf(observed, ordinal)?.participating !== true) {
    return pod.problem ?? 'it is not participating yet';
  }
  if (pod.revision !== revision) return undefined;
  const heldMs = facts.get(participatesFact(pod))?.heldMs ?? 0;
  const settled = pod.ready && heldMs >= spec.updateStrategy.minReadySeconds * SECONDS;
  return settled ? undefined : 'it has not been ready for long enough';
}

function planLeader(observed: Observed, group: GroupView, revision: string): Plan {
  const transferees = participating(group).filter(({ ordinal }) => {
    return ordinal !== group.leader && podOf(observed, ordinal)?.revision === revision;
  });
  const transferee = mostUpToDate(transferees);
  const leader = group.leader === undefined ? undefined : podOf(observed, group.leader);
  if (transferee === undefined && leader !== undefined)
    return planRestart(observed, leader, 'deletePod');
  if (transferee === undefined) return gate('Roll', "waiting for the leader's pod");
  const message = `transferring leadership to ${observed.name}-${transferee}, which is up to date`;
  return {
    action: { type: 'transferLeader', to: transferee },
    operation: { type: 'Roll', message },
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

function planRestart(
  { name }: Observed,
  { ordinal, uid }: PodView,
  type: 'evictPod' | 'deletePod',
): Plan {
  const action: Action = { type, ordinal, uid };
  const message = `restarting ${name}-${ordinal} with the new template`;
  return { action, operation: { type: 'Roll', message }, requeueAfterMs: REQUEUE_LATER_MS };
}
