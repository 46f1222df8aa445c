import { z } from 'zod';
import { jobResultSchema, type JobResult } from '../../../common/backup/job-result.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import {
  byAge,
  type KubernetesObject,
  type ObjectKey,
} from '../../controller/kubernetes-object.ts';
import { CONTAINERS, LABELS } from '../../api/names.ts';
import { JOBS, PODS } from '../../resources/resource-types.ts';
import { isOutOfMemory, waitOf } from '../pods/container-problems.ts';
import {
  containerStatusOf,
  type ContainerExit,
  type PodObject,
  podConditionOf,
  type ObjectCondition,
} from '../kubernetes-objects.ts';
import { latestWarning } from '../pods/warning-events.ts';

const OUT_OF_MEMORY =
  'the Job ran out of memory; by default it has the memory limit of a member, or 512Mi if that is ' +
  'more: raise spec.pod.jobResources.limits.memory of the cluster';
const OLD_IMAGE = 'the image is too old for this command: update spec.image of the cluster';

export type JobObject = KubernetesObject & {
  readonly status?: {
    /** Number of pods that have failed. */
    readonly failed?: number;
    readonly conditions?: readonly ObjectCondition[];
  };
};

/** The state of a backup, restore or range Job. `finished` and `killed` are final. */
export type JobOutcome =
  /** A pod runs or is about to. `lastFailure` says why the previous pod failed. */
  | { readonly type: 'running'; readonly lastFailure?: string }
  /** Kubernetes keeps trying to start a pod, for example without its Secret, claim or quota. */
  | { readonly type: 'cannotStart'; readonly message: string }
  /** The command succeeded, or failed in its last attempt. */
  | { readonly type: 'finished'; readonly result: JobResult }
  /** The Job ended without a result from the command. */
  | { readonly type: 'killed'; readonly message: string };

export type ObservedJob = {
  readonly job: JobObject;
  readonly pods: readonly PodObject[];
  readonly outcome: JobOutcome;
};

/**
 * Reads a Job and its pods from the API server; returns undefined if the Job does not exist. Caches
 * would not do: they can show a finished Job before the pod that holds its result.
 *
 * The pods must have `jobLabels` and the container `CONTAINERS.job`.
 */
export async function observeJob(
  api: KubernetesApi,
  { namespace, name }: Required<ObjectKey>,
): Promise<ObservedJob | undefined> {
  const job = await api.get<JobObject>(JOBS, { namespace, name });
  if (job === undefined) return undefined;
  const labelSelector = `${LABELS.job}=${name}`;
  const { items } = await api.list<PodObject>(PODS, { namespace, labelSelector });
  // The pods of a deleted Job of the same name may still exist.
  const pods = items.filter(({ metadata }) =>
    metadata.ownerReferences?.some(({ uid }) => uid === job.metadata.uid),
  );
  const outcome = outcomeOf(job, pods);
  if (outcome.type !== 'running') return { job, pods, outcome };
  // Only events tell why a pod is not created or a volume is not mounted.
  const active = pods.find((pod) => !hasEnded(pod));
  const waiting = active === undefined ? job : isRunning(active) ? undefined : active;
  const message = waiting && (await latestWarning(api, namespace, waiting.metadata.uid ?? ''));
  return { job, pods, outcome: message === undefined ? outcome : { type: 'cannotStart', message } };
}

function outcomeOf(job: JobObject, pods: readonly PodObject[]): JobOutcome {
  // The Job's status is not needed here: an injected sidecar can keep it from ever completing.
  const success = pods.map(resultOf).find((result) => result?.ok);
  if (success !== undefined) return { type: 'finished', result: success };
  const last = pods.filter(hasEnded).toSorted(byAge).at(-1);
  const end = job.status?.conditions?.find(
    ({ type, status }) => (type === 'Failed' || type === 'Complete') && status === 'True',
  );
  if (end !== undefined) return finalOutcome(end, last);
  const message = pods
    .filter((pod) => !hasEnded(pod))
    .map(startProblemOf)
    .find((problem) => problem !== undefined);
  if (message !== undefined) return { type: 'cannotStart', message };
  return { type: 'running', ...(last !== undefined && { lastFailure: failureOf(last) }) };
}

function finalOutcome(
  { type, reason, message }: ObjectCondition,
  last: PodObject | undefined,
): JobOutcome {
  if (reason === 'DeadlineExceeded') {
    const result = last && resultOf(last);
    const attempt = result?.ok === false ? ` (last attempt: ${result.message})` : '';
    return { type: 'killed', message: `the Job did not finish before its deadline${attempt}` };
  }
  if (last === undefined) {
    const cause = type === 'Complete' ? 'the Job has completed' : (message ?? 'the Job has failed');
    return { type: 'killed', message: `${cause}, and its pods were deleted with their results` };
  }
  const result = resultOf(last);
  return result === undefined
    ? { type: 'killed', message: failureOf(last) }
    : { type: 'finished', result };
}

function exitOf(pod: PodObject) {
  return containerStatusOf(pod, CONTAINERS.job)?.state?.terminated;
}

function hasEnded(pod: PodObject): boolean {
  return exitOf(pod) !== undefined || pod.status?.phase === 'Failed';
}

/** Returns whether the command of a Job runs in this pod. */
export function isRunning(pod: PodObject): boolean {
  return containerStatusOf(pod, CONTAINERS.job)?.state?.running !== undefined;
}

/** Returns the result in a pod's termination message, unless the exit code contradicts it. */
function resultOf(pod: PodObject): JobResult | undefined {
  const { exitCode, message = '' } = exitOf(pod) ?? {};
  const result = parseMessage(jobResultSchema, message);
  return result?.ok === true && exitCode !== 0 ? undefined : result;
}

/** Parses the JSON in a termination message. Returns undefined unless it matches the schema. */
export function parseMessage<T>(schema: z.ZodType<T>, message: string): T | undefined {
  try {
    return schema.parse(JSON.parse(message));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof z.ZodError) return undefined;
    throw error;
  }
}

/** Describes why a pod that has ended did not succeed. */
function failureOf(pod: PodObject): string {
  const result = resultOf(pod);
  if (result?.ok === false) return result.message;
  const exit = exitOf(pod);
  if (isOutOfMemory(exit)) return OUT_OF_MEMORY;
  // The pod's own message, such as that of an eviction, explains the exit code.
  const cause = pod.status?.message ?? exitText(exit);
  return `the pod ${pod.metadata.name} ended without a result: ${cause}`;
}

function exitText(exit: ContainerExit | undefined): string {
  if (exit === undefined) return 'it was terminated before it started';
  // Without a result, the message is the tail of the log.
  const line = exit.message?.trim().split('\n').at(-1) ?? '';
  const text = line === '' ? `exit code ${exit.exitCode}` : `exit code ${exit.exitCode}, ${line}`;
  // The command ends every usage error in this way.
  return line.endsWith('see --help') ? `${text}; ${OLD_IMAGE}` : text;
}

function startProblemOf(pod: PodObject): string | undefined {
  const scheduled = podConditionOf(pod, 'PodScheduled');
  if (scheduled?.status === 'False') {
    return `the pod cannot be scheduled: ${scheduled.message ?? 'no reason given'}`;
  }
  return waitOf(containerStatusOf(pod, CONTAINERS.job));
}
