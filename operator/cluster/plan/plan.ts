import type { Plan } from './action.ts';
import type { Observed } from '../../observation/observed.ts';
import { planBlankClaims } from './blank-claims.ts';
import { planBootstrap } from './bootstrap.ts';
import { planClaims, planFullDisks, planVolumes, planExpansion } from './volumes.ts';
import { withContinuity } from './continuity.ts';
import { planCopiedVolumes } from './copied-volumes.ts';
import { risksLastCopy, withDeletedClaims } from './last-copies.ts';
import { planMove } from './move.ts';
import {
  withCertificateProblem,
  withInvalidReports,
  withObstacles,
  withSpecRejection,
  withTemplateEdit,
  withTimeForNewSpec,
} from './obstacles.ts';
import { planPodRepair, planRules, planTemplateFix } from './pod-repair.ts';
import {
  planHibernation,
  planLineage,
  planPods,
  planSkippedRelease,
  planWithoutLeader,
} from './presence.ts';
import { planReplacement } from './replacement.ts';
import { planRestore } from './restore/restore.ts';
import { planRoll, planRollBack } from './roll.ts';
import { planRoomForVoter } from './room.ts';
import { planScale, planScaleDownFirst } from './scale.ts';
import { planStorageClass } from './storage-class.ts';
import { gate, REQUEUE_IDLE_MS, REQUEUE_LATER_MS, REQUEUE_SOON_MS } from './waiting.ts';
import { conflictText, openConflict } from '../../observation/group/history-conflict.ts';
import { awaitsRenewal } from '../../observation/pods/pod-tls.ts';
import { EXCLUSIVE_STATES } from '../../api/atomic-cluster-recovery.ts';

/** Planning steps in priority order, preconditions first. The first to return a plan wins. */
const STEPS: readonly ((observed: Observed) => Plan | undefined)[] = [
  planNothing,
  planHibernation,
  planSkippedRelease,
  planBlankClaims,
  planRestore,
  planCopiedVolumes,
  planBootstrap,
  planLineage,
  planPods,
  planExpiredCertificate,
  planRecovering,
  planHistoryConflict,
  planRollBack,
  planRoomForVoter,
  planWithoutLeader,
  planFullDisks,
  planFence,
  planChangeInFlight,
  planPodRepair,
  planReplacement,
  planScaleDownFirst,
  planRoll,
  planStorageClass,
  planScale,
  planClaims,
  planMove,
  planVolumes,
  planTemplateWait,
];

/**
 * Returns the next step from the observed state towards the desired state. The function is pure, so
 * after a crash the next observation yields the same step or the one after it.
 */
export function plan(observed: Observed): Plan {
  const step = withObstacles(observed, withDeletedClaims(observed, nextStep(observed)));
  const next = withCertificateProblem(observed, withTemplateEdit(observed, step));
  return withSpecRejection(
    observed,
    withTimeForNewSpec(observed, withInvalidReports(observed, next)),
  );
}

function nextStep(observed: Observed): Plan {
  for (const step of STEPS) {
    const next = step(observed);
    if (next === undefined) continue;
    const { action, ...waiting } = next;
    if (!risksLastCopy(observed, action)) return withContinuity(observed, next);
    // Later steps go on, because they add the members that end the risk.
    if (next.stalled !== undefined) return waiting;
  }
  return { requeueAfterMs: REQUEUE_IDLE_MS };
}

/** Plans no change while the cluster is being deleted or is paused. */
function planNothing({ deleting, spec }: Observed): Plan | undefined {
  return deleting || spec.paused ? { requeueAfterMs: REQUEUE_IDLE_MS } : undefined;
}

/** Blocks all later steps, because a server does not start with an expired certificate. */
function planExpiredCertificate(observed: Observed): Plan | undefined {
  if (!awaitsRenewal(observed)) return undefined;
  const message = observed.certificate?.message ?? '';
  return { stalled: { reason: 'CertificateExpired', message }, requeueAfterMs: REQUEUE_LATER_MS };
}

/**
 * Blocks all later steps while it is not known which disks hold the acknowledged writes. Repairing
 * pods and expanding volumes continue: they discard nothing, and make the disks readable.
 */
function planHistoryConflict(observed: Observed): Plan | undefined {
  const conflict = openConflict(observed);
  if (conflict === undefined) return undefined;
  const repair = observed.group === undefined ? planTemplateFix : planPodRepair;
  return {
    requeueAfterMs: REQUEUE_LATER_MS,
    ...(repair(observed) ?? planExpansion(observed)),
    stalled: {
      reason: 'HistoryConflict',
      message: conflictText(observed, conflict),
    },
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
  const message = `${recovery.name} is ${recovery.state}: ${recovery.message}`;
  const operation = { type: 'Recover', message } as const;
  const survivors = observed.pods.filter(({ report }) => report?.lineage === recovery.newLineage);
  const rules = recovery.state === 'ReadOnly' ? planRules(observed, survivors) : undefined;
  // A safety copy or a backup may not fit on the volumes.
  return {
    ...(planPodRepair(observed) ?? rules ?? planExpansion(observed)),
    operation,
    requeueAfterMs: REQUEUE_SOON_MS,
  };
}

/** How long this operator waits before it takes the fence back from another operator. */
const CONFLICT_MS = 60_000;

/**
 * Claims the fence. No membership change happens until the group accepts this operator as the
 * newest.
 */
function planFence({ group, fence, facts }: Observed): Plan | undefined {
  if (group === undefined || fence === group.fence) return undefined;
  const lost = fence !== undefined && group.fence > fence;
  if (lost && (facts.get('fenceLost')?.heldMs ?? 0) < CONFLICT_MS) {
    const message =
      'another operator has claimed this cluster: let only one installation manage a namespace';
    return { stalled: { reason: 'OperatorConflict', message }, requeueAfterMs: 5_000 };
  }
  const { configurationIndex } = group;
  return {
    action: { type: 'claimFence', fence: group.fence + 1, configurationIndex },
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
