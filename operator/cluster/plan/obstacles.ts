import { notReadyFact } from '../../observation/evidence.ts';
import { hasFailedDisk, podOf } from '../../observation/group/membership.ts';
import { hasLastingQuorum } from '../../observation/group/problems.ts';
import { isRetryRequested } from '../../observation/template/template-state.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import { skippedRelease, unsupportedRelease } from '../../observation/template/skipped-release.ts';
import { claimName, podName } from '../../api/names.ts';
import type { Plan, Action, Stall } from './action.ts';
import { isRestart } from './new-pods.ts';
import { claimRemedy, lacksClass, NO_DEFAULT_CLASS } from './volumes.ts';
import { QUOTA_DELAY_MS, REQUEUE_IDLE_MS, REQUEUE_LATER_MS } from './waiting.ts';
import { RESOURCE_RULE } from '../../observation/jobs/job-state.ts';
import { isUpdateWithoutNode, NODE_WAIT_MS } from '../../observation/pods/node-wait.ts';
import { lacksUsableCertificate } from '../../observation/pods/pod-tls.ts';
import { sinceSpecChangeMs } from '../../observation/progress.ts';
import { durationMs } from '../../api/fields/duration.ts';
import { AFTER_SPEC_CHANGE } from '../../api/conditions/stall-rules.ts';

/** How long a Secret may be missing after a change of the spec, while cert-manager issues it. */
const SECRET_WAIT_MS = 60_000;

/** These reasons may only be consequences of a certificate or of ignored reports. */
const CONSEQUENCES: readonly Stall['reason'][] = ['PodFailing', 'QuorumLost', 'MembersUnreachable'];

const POD_REMEDY = 'correct the spec, or fix the cause that kubectl describe pod shows';
const RESOURCES_REMEDY =
  'set the requests and limits in spec.pod.resources to values that the namespace allows';
const ROLLOUT_REMEDY =
  'correct the spec. To try the same template again, change spec.updateStrategy, for example its ' +
  'canaryDeadline; the update then starts once all voters participate';

/** Matches the kubelet's events for a local or hostPath volume whose folder does not exist. */
const MISSING_FOLDER = /path "[^"]*" does not exist|hostPath type check failed/;

/** Adds to a plan what keeps the pods from matching the spec. The action stays the same. */
export function withObstacles(observed: Observed, plan: Plan): Plan {
  const { stalled } = plan;
  if (stalled?.reason === 'QuorumLost') {
    return {
      ...plan,
      stalled: { ...stalled, message: quote(stalled.message, obstacleOf(observed)) },
    };
  }
  if (stalled !== undefined) return plan;
  const failed = failedTemplate(observed) ?? incompatiblePod(observed, plan);
  if (failed !== undefined) return { ...plan, stalled: failed };
  if (plan.action !== undefined || isInactive(observed)) return plan;
  const next = withPodProblems(observed, plan);
  const isIdle = next.operation === undefined && observed.specRejection === undefined;
  const message = isIdle ? unsupportedRelease(observed) : undefined;
  return message === undefined ? next : { ...next, stalled: { reason: 'ActionRequired', message } };
}

/** Returns Kubernetes' reason why a pod is missing or unhealthy. Prefers pods of `revision`. */
export function obstacleOf(observed: Observed, revision?: string): string | undefined {
  const { podRejection, pods } = observed;
  if (podRejection !== undefined) return podRejection.message;
  const preferred = pods.filter((pod) => pod.revision === revision);
  return [...preferred, ...pods].flatMap((pod) => problemOf(observed, pod) ?? [])[0];
}

function isInactive({ deleting, spec }: Observed): boolean {
  return deleting || spec.paused || spec.hibernate;
}

function withPodProblems(observed: Observed, plan: Plan): Plan {
  const obstacle = obstacleOf(observed);
  if (obstacle === undefined) return plan;
  const { type = 'Repair', message = obstacle } = plan.operation ?? {};
  const operation = { type, message: quote(message, obstacle) };
  const stalled =
    rejectedPod(observed) ?? inaccessibleVolume(observed) ?? failingPod(observed, message);
  return { ...plan, operation, ...(stalled && { stalled }) };
}

/** Appends the obstacle to a message that does not contain it yet. */
function quote(message: string, obstacle: string | undefined): string {
  if (obstacle === undefined) return message;
  const reason = obstacle.replace(/^pod \S+: /, '');
  return message.includes(reason) ? message : `${message}; ${obstacle}`;
}

function failedTemplate(observed: Observed): Stall | undefined {
  const { status, templateHash, templateRejection } = observed;
  if (templateRejection !== undefined) {
    const message = `the new pod template was not applied: ${templateRejection}; correct the spec`;
    return { reason: 'Rejected', message };
  }
  if (status.failedTemplate !== templateHash || isRetryRequested(observed)) return undefined;
  const cause =
    status.failedTemplateReason ?? 'the first updated member did not participate in time';
  const message = `the new pod template was rolled back: ${cause}; ${ROLLOUT_REMEDY}`;
  return { reason: 'RolloutFailed', message };
}

/** A tag can move to a later release without a new template that could be rolled back. */
function incompatiblePod(observed: Observed, { operation }: Plan): Stall | undefined {
  if (operation !== undefined || isInactive(observed)) return undefined;
  const [message] = observed.pods.flatMap((pod) => skippedRelease(observed, pod) ?? []);
  return message === undefined ? undefined : { reason: 'PodFailing', message };
}

function rejectedPod(observed: Observed): Stall | undefined {
  const { podRejection, facts } = observed;
  if (podRejection === undefined) return undefined;
  const { cause, message } = podRejection;
  if (cause === 'quota' && (facts.get('overQuota')?.heldMs ?? 0) < QUOTA_DELAY_MS) return undefined;
  // The same release may have raised the quota, or the new spec may be about to free it.
  if (cause !== 'template' && sinceSpecChangeMs(observed) < QUOTA_DELAY_MS) return undefined;
  const remedies = {
    template: RESOURCE_RULE.test(message) ? RESOURCES_REMEDY : 'correct the spec',
    quota: 'raise the quota, or lower the resources or replicas in the spec',
    claim: 'correct spec.storage, or fix the quota or policy that rejects the claim',
  };
  return { reason: 'Rejected', message: `a pod cannot be created: ${message}; ${remedies[cause]}` };
}

function inaccessibleVolume(observed: Observed): Stall | undefined {
  const pod = observed.pods.find(({ lacksVolumeAccess }) => lacksVolumeAccess);
  const message = pod && problemOf(observed, pod);
  return message === undefined ? undefined : { reason: 'VolumeInaccessible', message };
}

function failingPod(observed: Observed, waitingFor: string): Stall | undefined {
  const deadlineMs = durationMs(observed.spec.updateStrategy.canaryDeadline);
  const waitedMs = (pod: PodView): number =>
    Math.min(unreadyMs(observed, pod), sinceSpecChangeMs(observed));
  const mayGetNode = (pod: PodView): boolean =>
    pod.lacksRoom === true || isUpdateWithoutNode(observed, pod);
  const [problem] = observed.pods
    .filter((pod) => !mayGetNode(pod) || waitedMs(pod) >= NODE_WAIT_MS)
    // The operator replaces a failed disk without an administrator.
    .filter((pod) => waitedMs(pod) >= deadlineMs && !hasFailedDisk(observed, pod))
    .flatMap((pod) => problemOf(observed, pod) ?? []);
  if (problem === undefined) return undefined;
  const remedy = MISSING_FOLDER.test(problem) ? '' : `; ${POD_REMEDY}`;
  return { reason: 'PodFailing', message: `${quote(waitingFor, problem)}${remedy}` };
}

/** The pod's own record covers the time before this operator started. */
function unreadyMs({ facts, now }: Observed, pod: PodView): number {
  const fact = facts.get(notReadyFact(pod));
  if (fact === undefined) return 0;
  return Math.max(fact.heldMs, Date.parse(now) - Date.parse(pod.unreadySince ?? now));
}

/** Reports a stall as a wait for as long as a changed spec may still resolve it. */
export function withTimeForNewSpec(observed: Observed, plan: Plan): Plan {
  const { stalled, ...rest } = plan;
  // No change of the spec replaces the approval of a recovery.
  if (stalled === undefined || plan.operation?.type === 'Recover') return plan;
  const delay = AFTER_SPEC_CHANGE[stalled.reason];
  if (delay === 'atOnce' || sinceSpecChangeMs(observed) >= delay.ms(observed.spec)) return plan;
  return { operation: { type: 'Repair', message: stalled.message }, ...rest };
}

function problemOf(observed: Observed, pod: PodView): string | undefined {
  const { name, claims } = observed;
  const { ordinal } = pod;
  const claim = claims.find((one) => one.ordinal === ordinal);
  if (claim?.problem !== undefined) {
    return `claim ${claimName(name, ordinal)}: ${claim.problem}; ${claimRemedy(observed, claim)}`;
  }
  const problem = pod.problem ?? pod.sidecarProblem;
  if (problem === undefined) return undefined;
  // The scheduler can report the unbound claim before the claim has an event.
  const remedy = claim !== undefined && lacksClass(observed, claim) ? `; ${NO_DEFAULT_CLASS}` : '';
  const advice = MISSING_FOLDER.test(problem) ? `; ${folderRemedy(observed, ordinal)}` : remedy;
  return `pod ${podName(name, ordinal)}: ${problem}${advice}`;
}

function folderRemedy(observed: Observed, ordinal: number): string {
  const { name, namespace, group } = observed;
  const cause = 'its volume has lost its folder';
  if (!hasLastingQuorum(observed, group))
    return `${cause}: mount the original disk again, and delete no claim while the others have no quorum`;
  const objects = `pvc/${claimName(name, ordinal)} pod/${podName(name, ordinal)}`;
  return `${cause}, and the other members have the data: delete its claim and pod with kubectl delete ${objects} -n ${namespace}`;
}

/**
 * Reports a Secret with which a restarted pod could not rejoin, and removes the restart of a server
 * from the plan, because it would lose the working certificate in its memory.
 */
export function withCertificateProblem(observed: Observed, plan: Plan): Plan {
  const message = secretProblem(observed);
  if (message === undefined) return plan;
  const { stalled, ...rest } = plan;
  const allowed = stopsServer(observed, plan) ? { requeueAfterMs: REQUEUE_LATER_MS } : rest;
  if (stalled && !CONSEQUENCES.includes(stalled.reason)) return { ...allowed, stalled };
  if (resolvesItself(observed)) return stalled && stalled.reason !== 'PodFailing' ? plan : allowed;
  return { ...allowed, stalled: { reason: 'TLSNotReady', message } };
}

/** The members come to trust a new CA, and the operator replaces a Secret that it has issued. */
function resolvesItself(observed: Observed): boolean {
  const { reason } = observed.certificate ?? {};
  if (reason !== 'SecretMissing') return reason === 'AwaitingTrust';
  return !observed.spec.tls?.secretName || sinceSpecChangeMs(observed) < SECRET_WAIT_MS;
}

function stopsServer(observed: Observed, { action }: Plan): boolean {
  return isRestart(action) && podOf(observed, action.ordinal)?.problem === undefined;
}

function secretProblem(observed: Observed): string | undefined {
  const { status, certificate } = observed;
  if (!lacksUsableCertificate(observed) || isInactive(observed)) return undefined;
  const { reason, message } = certificate ?? {};
  // A new cluster waits for its Secret.
  const isMissing = reason === 'SecretMissing' && status.lineage !== undefined;
  return reason === 'CertificateInvalid' || reason === 'AwaitingTrust' || isMissing
    ? message
    : undefined;
}

const REMEDY =
  'the operator ignores such reports: correct spec.image or spec.version, or undo the manual ' +
  'change of the group';

/**
 * Reports the members whose reports are invalid. The action stays the same: the planner treats them
 * as unresponsive, so a corrected image still reaches their pods.
 */
export function withInvalidReports({ name, pods }: Observed, plan: Plan): Plan {
  const causes = pods.flatMap(({ ordinal, invalidReport }) =>
    invalidReport === undefined ? [] : [`pod ${podName(name, ordinal)}: ${invalidReport}`],
  );
  if (causes.length === 0) return plan;
  const message = [...causes, REMEDY].join('; ');
  const { stalled } = plan;
  if (stalled === undefined || CONSEQUENCES.includes(stalled.reason)) {
    return { ...plan, stalled: { reason: 'InvalidReport', message } };
  }
  return { ...plan, stalled: { ...stalled, message: `${stalled.message}. Also, ${message}` } };
}

/** Actions that build pods from the spec, or delete a StatefulSet in order to do so. */
const NEED_VALID_SPEC: readonly Action['type'][] = [
  'createStatefulSet',
  'applyTemplate',
  'orphanPods',
  'startRestoreJob',
];

/** Reports an edit of the StatefulSet, and removes from the plan an action that would revert its image. */
export function withTemplateEdit(observed: Observed, plan: Plan): Plan {
  const { templateEdit, deleting, spec } = observed;
  if (templateEdit === undefined || deleting || spec.hibernate) return plan;
  const stalled = { reason: 'StatefulSetEdited', message: templateEdit.message } as const;
  if (templateEdit.changesImage && plan.action?.type === 'orphanPods')
    return { stalled, requeueAfterMs: REQUEUE_IDLE_MS };
  if (plan.stalled === undefined) return { ...plan, stalled };
  // The remedy of these reasons is to correct the spec, which is not at fault.
  const message = `${templateEdit.message}. Also, ${obstacleOf(observed) ?? plan.stalled.message}`;
  if (['PodFailing', 'Rejected'].includes(plan.stalled.reason))
    return { ...plan, stalled: { ...stalled, message } };
  return {
    ...plan,
    stalled: { ...plan.stalled, message: `${plan.stalled.message}. Also, ${stalled.message}` },
  };
}

/** Reports a rejected field, and removes from the plan an action that would use it. */
export function withSpecRejection({ specRejection }: Observed, plan: Plan): Plan {
  if (specRejection === undefined) return plan;
  const stalled = { reason: 'SpecInvalid', message: specRejection } as const;
  const isBlocked = plan.action !== undefined && NEED_VALID_SPEC.includes(plan.action.type);
  if (isBlocked) return { stalled, requeueAfterMs: REQUEUE_IDLE_MS };
  if (plan.stalled === undefined) return { ...plan, stalled };
  // The other obstacle keeps its reason, but its remedy may require a valid spec.
  const message = `${plan.stalled.message}. The spec is also invalid: ${specRejection}`;
  return { ...plan, stalled: { ...plan.stalled, message } };
}
