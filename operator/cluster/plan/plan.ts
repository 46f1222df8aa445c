import { EXCLUSIVE_STATES } from '../../api/atomic-cluster-recovery.ts';
import type { ClusterProblemKind } from '../../api/conditions/problem-kinds.ts';
import { podOf } from '../../observation/group/membership.ts';
import type { Observed } from '../../observation/observed.ts';
import { preventsRejoining } from '../diagnose/certificate.ts';
import { diagnose } from '../diagnose/diagnose.ts';
import { findingOf, type Finding } from '../diagnose/finding.ts';
import { FENCE_RETRY_MS, hasLostFence } from '../diagnose/group.ts';
import { recoveryText } from '../diagnose/outage.ts';
import type { Action, Plan } from './action.ts';
import { planBlankClaims } from './blank-claims.ts';
import { planBootstrap } from './bootstrap.ts';
import { continuityWait } from './continuity.ts';
import { planCopiedVolumes } from './copied-volumes.ts';
import { risksLastCopy } from './last-copies.ts';
import { planMove } from './move.ts';
import { isRestart } from './new-pods.ts';
import { planPodRepair, planRules, planTemplateFix } from './pod-repair.ts';
import { planHibernation, planPods, planSkippedRelease, planWithoutLeader } from './presence.ts';
import { planReplacement } from './replacement.ts';
import { planRestore } from './restore/restore.ts';
import { planRoll, planRollBack } from './roll.ts';
import { planRoomForVoter } from './room.ts';
import { planScale, planScaleDownFirst } from './scale.ts';
import { planStorageClass } from './storage-class.ts';
import { planClaims, planExpansion, planFullDisks, planVolumes } from './volumes.ts';
import { blocked, gate, REQUEUE_IDLE_MS, REQUEUE_LATER_MS, REQUEUE_SOON_MS } from './waiting.ts';

/** Returns undefined if it has nothing to do, and nothing to wait for. */
type Step = (observed: Observed, problems: readonly Finding[]) => Plan | undefined;

/** The cluster is to stay as it is, or to stay stopped. */
const HOLD_STILL = [planNothing, planHibernation, planSkippedRelease, waitFor('TLSModeUnknown')];

/** There is no group yet. */
const CREATE = [planBlankClaims, planRestore, planCopiedVolumes, planBootstrap];

/** Every member has a pod, and nothing else happens while a step could lose data. */
const PROTECT = [
  waitFor('LineageInconsistent'),
  planPods,
  // A server does not start with an expired certificate.
  waitFor('CertificateExpired', REQUEUE_LATER_MS),
  planRecovering,
  planHistoryConflict,
];

/** The group has a leader that accepts this operator, and working members. */
const REPAIR = [
  planRollBack,
  planRoomForVoter,
  planWithoutLeader,
  planFullDisks,
  planFence,
  planChangeInFlight,
  planPodRepair,
  planReplacement,
];

/** The group matches its spec. */
const CHANGE = [
  planScaleDownFirst,
  planRoll,
  planStorageClass,
  planScale,
  planClaims,
  planMove,
  planVolumes,
  planTemplateWait,
];

/** The first step that returns a plan wins, so each may rely on all earlier ones. */
const STEPS: readonly Step[] = [...HOLD_STILL, ...CREATE, ...PROTECT, ...REPAIR, ...CHANGE];

/** Actions that build pods from the spec, or delete a StatefulSet in order to do so. */
const NEED_VALID_SPEC: readonly Action['type'][] = [
  'createStatefulSet',
  'applyTemplate',
  'orphanPods',
  'startRestoreJob',
];

/**
 * Returns the next action towards the desired state, or what the operator waits for. The function
 * is pure, so after a crash the next observation yields the same step or the one after it.
 */
export function plan(observed: Observed, problems: readonly Finding[] = diagnose(observed)): Plan {
  for (const step of STEPS) {
    const next = step(observed, problems);
    if (next === undefined) continue;
    const { action, ...waiting } = next;
    if (!risksLastCopy(observed, action))
      return continuityWait(observed, next) ?? refusal(observed, problems, next) ?? next;
    // Later steps go on, because they add the members that end the risk.
    if (next.blockedBy !== undefined) return waiting;
  }
  return { requeueAfterMs: REQUEUE_IDLE_MS };
}

/** Returns a wait if a problem forbids the action, whichever step has chosen it. */
function refusal(
  observed: Observed,
  problems: readonly Finding[],
  { action, blockedBy }: Plan,
): Plan | undefined {
  if (action === undefined) return undefined;
  const problem = specProblem(observed, problems, action);
  if (problem !== undefined) return blocked(problem);
  // The server would lose the working certificate in its memory.
  const stopsServer = isRestart(action) && podOf(observed, action.ordinal)?.problem === undefined;
  if (!stopsServer || !preventsRejoining(observed)) return undefined;
  return { ...(blockedBy && { blockedBy }), requeueAfterMs: REQUEUE_LATER_MS };
}

/** Returns the problem because of which the action must not build pods from the spec. */
function specProblem(
  { templateEdit }: Observed,
  problems: readonly Finding[],
  { type }: Action,
): Finding | undefined {
  // A new StatefulSet would revert the edited image.
  if (type === 'orphanPods' && templateEdit?.changesImage === true)
    return findingOf(problems, 'StatefulSetEdited');
  return NEED_VALID_SPEC.includes(type) ? findingOf(problems, 'SpecInvalid') : undefined;
}

/** Returns a step that blocks all later ones while the cluster has this problem. */
function waitFor(kind: ClusterProblemKind, requeueAfterMs?: number): Step {
  return (_, problems) => {
    const problem = findingOf(problems, kind);
    return problem && blocked(problem, requeueAfterMs);
  };
}

/** Plans no change while the cluster is being deleted or is paused. */
function planNothing({ deleting, spec }: Observed): Plan | undefined {
  return deleting || spec.paused ? { requeueAfterMs: REQUEUE_IDLE_MS } : undefined;
}

/**
 * Blocks all later steps while it is not known which disks hold the acknowledged writes. Repairing
 * pods and expanding volumes continue: they discard nothing, and make the disks readable.
 */
function planHistoryConflict(observed: Observed, problems: readonly Finding[]): Plan | undefined {
  const conflict = findingOf(problems, 'HistoryConflict');
  if (conflict === undefined) return undefined;
  const repair = observed.group === undefined ? planTemplateFix : planPodRepair;
  return {
    ...blocked(conflict, REQUEUE_LATER_MS),
    ...(repair(observed) ?? planExpansion(observed)),
  };
}

/**
 * Blocks all later steps while a recovery runs, because the members in its plan must not change. An
 * earlier step (presence.ts) keeps their pods running, which is harmless. So is repairing a pod that
 * cannot run, or restarting a read-only survivor, and the recovery may be waiting for either.
 */
function planRecovering(observed: Observed): Plan | undefined {
  const { recovery } = observed;
  if (recovery === undefined || !EXCLUSIVE_STATES.has(recovery.state)) return undefined;
  const operation = { type: 'Recover', message: recoveryText(recovery) } as const;
  const survivors = observed.pods.filter(({ report }) => report?.lineage === recovery.newLineage);
  const rules = recovery.state === 'ReadOnly' ? planRules(observed, survivors) : undefined;
  // A safety copy or a backup may not fit on the volumes.
  return {
    ...(planPodRepair(observed) ?? rules ?? planExpansion(observed)),
    operation,
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

/**
 * Claims the fence. No membership change happens until the group accepts this operator as the
 * newest, and none while it has a rival.
 */
function planFence(observed: Observed, problems: readonly Finding[]): Plan | undefined {
  const { group, fence, facts } = observed;
  if (group === undefined) return undefined;
  const blockedBy = findingOf(problems, 'OperatorConflict');
  const isTooSoon =
    hasLostFence(observed) && (facts.get('fenceLost')?.heldMs ?? 0) < FENCE_RETRY_MS;
  if (fence === group.fence || isTooSoon) return blockedBy && blocked(blockedBy);
  const { configurationIndex } = group;
  return {
    action: { type: 'claimFence', fence: group.fence + 1, configurationIndex },
    ...(blockedBy && { blockedBy }),
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

/** Waits for a membership change in progress to finish before any other step starts. */
function planChangeInFlight({ group }: Observed): Plan | undefined {
  return group === undefined || group.stable ? undefined : { requeueAfterMs: REQUEUE_SOON_MS };
}

/** Keeps the cluster from counting as up to date while the spec's template is withheld. */
function planTemplateWait({ templateWait }: Observed): Plan | undefined {
  return templateWait === undefined ? undefined : gate('Roll', templateWait);
}
