import { durationMs } from '../../api/fields/duration.ts';
import { quorumOf } from '../../api/cluster/voters.ts';
import { QUOTA_DELAY_MS, notReadyFact, rejectedFact } from '../../observation/evidence.ts';
import { voterOf } from '../../observation/group/membership.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import {
  hasEditedImage,
  isTemplatePending,
  outdatedPods,
  podsWithoutRules,
} from '../../observation/template/template-state.ts';
import type { Plan } from './action.ts';
import { risksLastCopy } from './last-copies.ts';
import { REQUEUE_LATER_MS, act, gate } from './waiting.ts';

/** How long a new pod's claim may be missing from the cache. */
const CLAIM_DELAY_MS = 10_000;

/**
 * Gives the current template to pods that cannot be created or cannot run. This stops no working
 * server, so it needs no leader and takes place during every operation and with every update
 * strategy: the operation may be waiting for exactly these pods.
 */
export function planPodRepair(observed: Observed): Plan | undefined {
  const broken = observed.pods.filter((pod) => isBroken(observed, pod));
  const { podRejection, statefulSet } = observed;
  const isRejected =
    podRejection !== undefined ||
    isOverdue(observed, rejectedFact(statefulSet?.updateRevision ?? ''));
  if (broken.length === 0 && !isRejected) return undefined;
  const next = planTemplateFor(observed, broken) ?? planMissingClaim(observed, broken);
  if (next !== undefined || podRejection?.isClaimTemplateOutdated !== true) return next;
  return planClaimTemplateFix(observed);
}

/**
 * Replaces a claim template whose claims are rejected or get no volume. It is immutable, so the
 * StatefulSet is deleted without its pods and then recreated from the spec (presence.ts).
 */
export function planClaimTemplateFix({ statefulSet, templateHash }: Observed): Plan | undefined {
  if (statefulSet?.templateHash !== templateHash || statefulSet.deleting) return undefined;
  const message = 'recreating the StatefulSet with the new claim settings';
  return act('Repair', message, { type: 'orphanPods', uid: statefulSet.uid });
}

/**
 * Restarts a pod that waits for a deleted claim. The StatefulSet controller creates missing claims
 * but does not watch them, so it might take minutes to notice.
 */
function planMissingClaim(observed: Observed, broken: readonly PodView[]): Plan | undefined {
  const { claims, facts, name } = observed;
  const pod = broken.find(
    (one) =>
      one.node === undefined &&
      /persistentvolumeclaim/i.test(one.problem ?? '') &&
      !claims.some(({ ordinal }) => ordinal === one.ordinal) &&
      (facts.get(notReadyFact(one))?.heldMs ?? 0) >= CLAIM_DELAY_MS,
  );
  if (pod === undefined) return undefined;
  const { ordinal, uid } = pod;
  const message = `recreating ${name}-${ordinal}, whose claim no longer exists`;
  return act('Repair', message, { type: 'deletePod', ordinal, uid });
}

/** Also restarts pods that run but never elect a leader. Requires that there is no leader. */
export function planTemplateFix(observed: Observed): Plan | undefined {
  const isStuck = isOverdue(observed, 'noLeaderOfAll') || isQuotaHeldByMinority(observed);
  return isStuck ? planTemplateFor(observed, observed.pods) : planPodRepair(observed);
}

/**
 * Restarts those of `pods` that lack the rules of the spec, before their lineage accepts writes.
 * Waits if the template with these rules cannot be applied.
 */
export function planRules(observed: Observed, pods = observed.pods): Plan | undefined {
  const affected = podsWithoutRules({ spec: observed.spec, pods });
  if (affected.length === 0) return undefined;
  return (
    planTemplateFor(observed, affected) ?? gate('Repair', 'waiting for pods with spec.sequences')
  );
}

/** Describes the restart of a pod. After a rollback, the pod gets the previous template. */
export function restartMessage({ name, status, templateHash }: Observed, ordinal: number): string {
  const template = status.failedTemplate === templateHash ? 'previous' : 'new';
  return `restarting ${name}-${ordinal} with the ${template} template`;
}

/** Returns whether a fact has held for the canary deadline. */
export function isOverdue({ facts, spec }: Observed, fact: string): boolean {
  return (facts.get(fact)?.heldMs ?? 0) >= durationMs(spec.updateStrategy.canaryDeadline);
}

/** Returns whether the quota is used up by pods that are too few to elect a leader. */
function isQuotaHeldByMinority(observed: Observed): boolean {
  const { pods, facts } = observed;
  const overQuotaMs = facts.get('overQuota')?.heldMs ?? 0;
  if (overQuotaMs < QUOTA_DELAY_MS || !isOverdue(observed, 'noLeader')) return false;
  const voters = Math.max(0, ...pods.map(({ report }) => report?.voters.length ?? 0));
  return pods.length < quorumOf(voters);
}

function planTemplateFor(observed: Observed, affected: readonly PodView[]): Plan | undefined {
  const type = observed.group === undefined ? 'Repair' : 'Roll';
  if (isTemplatePending(observed)) {
    return act(type, 'applying the new template to the StatefulSet', { type: 'applyTemplate' });
  }
  if (hasEditedImage(observed)) return undefined;
  const action = outdatedPods(observed)
    .filter((pod) => affected.includes(pod) && !pod.deleting)
    .map(({ ordinal, uid }) => ({ type: 'deletePod', ordinal, uid }) as const)
    .find((restart) => !risksLastCopy(observed, restart));
  if (action === undefined) return undefined;
  return {
    action,
    operation: { type, message: restartMessage(observed, action.ordinal) },
    requeueAfterMs: REQUEUE_LATER_MS,
  };
}

/**
 * Returns whether the pod's server is unresponsive for a known reason, or has been unready for the
 * canary deadline. A ready pod that does not respond may only be unreachable for the operator.
 */
function isBroken(observed: Observed, pod: PodView): boolean {
  if (pod.report !== undefined || pod.deleting) return false;
  if (voterOf(observed, pod.ordinal)?.participating === true) return false;
  if (pod.problem !== undefined) return true;
  const mayWork = pod.sidecarProblem !== undefined || pod.nodeUnreachable === true;
  return !mayWork && isOverdue(observed, notReadyFact(pod));
}
