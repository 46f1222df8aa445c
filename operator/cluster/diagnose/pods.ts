// Checks why a member's pod is missing, does not run or is not healthy.
import { durationMs } from '../../api/fields/duration.ts';
import { claimName, podName } from '../../api/names.ts';
import { notReadyFact, QUOTA_DELAY_MS } from '../../observation/evidence.ts';
import { hasFailedDisk, podOf } from '../../observation/group/membership.ts';
import { activeProblem, hasLastingQuorum } from '../../observation/group/problems.ts';
import { RESOURCE_RULE } from '../../observation/jobs/job-state.ts';
import type { Observed, PodView } from '../../observation/observed.ts';
import { isUpdateWithoutNode, NODE_WAIT_MS } from '../../observation/pods/node-wait.ts';
import { sinceSpecChangeMs } from '../../observation/progress.ts';
import { awaitsCertificate } from './certificate.ts';
import { explained, finding, isInactive, type Finding } from './finding.ts';
import { memberProblem, UNHEALTHY_KINDS } from './members.ts';
import { claimRemedy, lacksClass, NO_DEFAULT_CLASS } from './storage.ts';

const RESOURCES_REMEDY =
  'set the requests and limits in spec.pod.resources to values that the namespace allows';

/** Matches the kubelet's events for a local or hostPath volume whose folder does not exist. */
const MISSING_FOLDER = /path "[^"]*" does not exist|hostPath type check failed/;

/** Remedies for what the kubelet or the scheduler reports about a pod. */
const KNOWN_FIXES = [
  {
    cause: /ErrImage|ImagePullBackOff|InvalidImageName/,
    remedy: 'correct spec.version or spec.image, or let the node pull that image',
  },
  {
    cause: /node\(s\) were unschedulable/,
    remedy:
      "if the node of the pod's volume is cordoned, run kubectl uncordon NODE; otherwise uncordon or add any node that suits the pod",
  },
] as const;

/** Why Kubernetes does not run a pod. The text ends with the remedy if the cause has one of its own. */
type Obstacle = { readonly text: string; readonly hasRemedy: boolean };

/** Returns Kubernetes' reason why a pod is missing or unhealthy. Prefers pods of `revision`. */
export function obstacleOf(observed: Observed, revision?: string): string | undefined {
  const { podRejection, pods } = observed;
  if (podRejection !== undefined) return podRejection.message;
  const preferred = pods.filter((pod) => pod.revision === revision);
  return [...preferred, ...pods].flatMap((pod) => podObstacle(observed, pod)?.text ?? [])[0];
}

export function rejectedPod(observed: Observed): readonly Finding[] {
  const { podRejection, facts } = observed;
  if (podRejection === undefined) return [];
  const { cause, message } = podRejection;
  const isBrief = cause === 'quota' && (facts.get('overQuota')?.heldMs ?? 0) < QUOTA_DELAY_MS;
  // The same release may have raised the quota, or the new spec may be about to free it.
  const mayPass = cause !== 'template' && sinceSpecChangeMs(observed) < QUOTA_DELAY_MS;
  const remedies = {
    template: RESOURCE_RULE.test(message) ? RESOURCES_REMEDY : 'correct the spec',
    quota: 'raise the quota, or lower the resources or replicas in the spec',
    claim: 'correct spec.storage, or fix the quota or policy that rejects the claim',
  };
  const details = { remedy: remedies[cause], isEarly: isBrief || mayPass || isInactive(observed) };
  return [finding('PodRejected', `a pod cannot be created: ${message}`, details)];
}

/** Finds at most one problem for each member, and none if another check explains its state. */
export function unhealthyMembers(observed: Observed): readonly Finding[] {
  const { group, pods, spec } = observed;
  if (spec.hibernate && group === undefined) return [];
  const ordinals = new Set([...pods, ...(group?.voters ?? [])].map(({ ordinal }) => ordinal));
  return [...ordinals].flatMap((ordinal) => unhealthyMember(observed, ordinal) ?? []);
}

function unhealthyMember(observed: Observed, ordinal: number): Finding | undefined {
  const pod = podOf(observed, ordinal);
  if (pod?.invalidReport !== undefined) return undefined;
  const found = pod && podObstacle(observed, pod);
  if (pod !== undefined && found !== undefined) return obstructedPod(observed, pod, found);
  const state = pod && isExplained(pod) ? undefined : memberProblem(observed, ordinal);
  if (state === undefined) return undefined;
  const subject = podName(observed.name, ordinal);
  const remedy = `if this lasts, check the server's log: kubectl logs ${subject} -n ${observed.namespace}`;
  return finding('MemberUnhealthy', `${subject}: ${state}`, { subject, remedy });
}

function obstructedPod(
  observed: Observed,
  pod: PodView,
  { text, hasRemedy }: Obstacle,
): Finding | undefined {
  const subject = podName(observed.name, pod.ordinal);
  const details = { subject, isEarly: isInactive(observed) };
  if (pod.lacksVolumeAccess === true) return explained('VolumeInaccessible', text, details);
  const fix = KNOWN_FIXES.find(({ cause }) => cause.test(pod.problem ?? ''));
  if (isFailing(observed, pod)) {
    if (hasRemedy) return explained('PodFailing', text, details);
    return finding('PodFailing', text, { ...details, ...(fix && { remedy: fix.remedy }) });
  }
  if (isExplained(pod)) return undefined;
  const remedy = `see why it is not running: kubectl describe pod ${subject} -n ${observed.namespace}`;
  return finding('PodNotRunning', text, { subject, remedy: fix?.remedy ?? remedy });
}

function isExplained(pod: PodView): boolean {
  return pod.diskFull === true || activeProblem(pod, UNHEALTHY_KINDS) !== undefined;
}

/** Returns whether a pod has had all the time that it may need to start. */
function isFailing(observed: Observed, pod: PodView): boolean {
  // The operator replaces a failed disk without an administrator.
  if (hasFailedDisk(observed, pod) || awaitsCertificate(observed)) return false;
  const mayGetNode = pod.lacksRoom === true || isUpdateWithoutNode(observed, pod);
  const deadlineMs = durationMs(observed.spec.updateStrategy.canaryDeadline);
  const waitedMs = Math.min(unreadyMs(observed, pod), sinceSpecChangeMs(observed));
  return waitedMs >= Math.max(deadlineMs, mayGetNode ? NODE_WAIT_MS : 0);
}

/** The pod's own record covers the time before this operator started. */
function unreadyMs({ facts, now }: Observed, pod: PodView): number {
  const fact = facts.get(notReadyFact(pod));
  if (fact === undefined) return 0;
  return Math.max(fact.heldMs, Date.parse(now) - Date.parse(pod.unreadySince ?? now));
}

function podObstacle(observed: Observed, pod: PodView): Obstacle | undefined {
  const { name, claims } = observed;
  const { ordinal } = pod;
  const claim = claims.find((one) => one.ordinal === ordinal);
  if (claim?.problem !== undefined) {
    const cause = `claim ${claimName(name, ordinal)}: ${claim.problem}`;
    return obstacle(cause, claimRemedy(observed, claim));
  }
  const problem = pod.problem ?? pod.sidecarProblem;
  if (problem === undefined) return undefined;
  const cause = `pod ${podName(name, ordinal)}: ${problem}`;
  if (MISSING_FOLDER.test(problem)) return obstacle(cause, folderRemedy(observed, ordinal));
  // The scheduler can report the unbound claim before the claim has an event.
  return obstacle(cause, claim && lacksClass(observed, claim) ? NO_DEFAULT_CLASS : undefined);
}

function obstacle(cause: string, remedy: string | undefined): Obstacle {
  return {
    text: remedy === undefined ? cause : `${cause}; ${remedy}`,
    hasRemedy: remedy !== undefined,
  };
}

function folderRemedy(observed: Observed, ordinal: number): string {
  const { name, namespace, group } = observed;
  const cause = 'its volume has lost its folder';
  if (!hasLastingQuorum(observed, group))
    return `${cause}: mount the original disk again, and delete no claim while the others have no quorum`;
  const objects = `pvc/${claimName(name, ordinal)} pod/${podName(name, ordinal)}`;
  return `${cause}, and the other members have the data: delete its claim and pod with kubectl delete ${objects} -n ${namespace}`;
}
