import { createHash } from 'node:crypto';
import type { JobResult } from '../../../common/backup/job-result.ts';
import { ANNOTATIONS, LABELS, podName } from '../../api/names.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { ApiError } from '../../controller/api-error.ts';
import { type ObservedJob, observeJob } from '../../observation/jobs/job-outcome.ts';
import { serviceAccountProblem } from '../../observation/jobs/service-account.ts';
import { workingTemplate } from '../../observation/jobs/working-template.ts';
import { type ClusterObjects, serverContainerOf } from '../../observation/kubernetes-objects.ts';
import type { Observation } from '../../observation/observe.ts';
import { currentTls } from '../../observation/pods/pod-tls.ts';
import {
  RECOVERY_COMPONENT,
  recoveryJob,
  type RecoveryTask,
} from '../../resources/recovery-job.ts';
import { JOBS } from '../../resources/resource-types.ts';
import { ownerOf, type RecoveryObject } from '../recovery-object.ts';

/** A failed attempt is repeated at this age. */
export const RETRY_MS = 30_000;
const NAME_HASH_LENGTH = 8;

export type BackupContext = {
  readonly observation: Observation;
  readonly objects: ClusterObjects;
  readonly api: KubernetesApi;
  readonly signal: AbortSignal;
};

/** Neither field is set while the Job runs. */
export type JobProgress = {
  readonly result?: Extract<JobResult, { ok: true }>;
  readonly failure?: string;
};

/** Starts, follows and retries the Job for a task. A cluster has one such Job at a time. */
export async function runJob(
  recovery: RecoveryObject,
  task: RecoveryTask,
  context: BackupContext,
): Promise<JobProgress> {
  const { api, observation } = context;
  const hash = createHash('sha256').update(JSON.stringify([recovery.metadata.uid, task]));
  const name = `${observation.name}-recover-${hash.digest('hex').slice(0, NAME_HASH_LENGTH)}`;
  const observed = await observeJob(api, { namespace: observation.namespace, name });
  if (observed === undefined) return startJob(name, task, context);
  const progress = progressOf(observed);
  if (progress.failure !== undefined && isRetryDue(observed, observation))
    await deleteJobs(context);
  return progress;
}

export async function deleteJobs({
  api,
  observation: { namespace, name },
  signal,
}: BackupContext): Promise<void> {
  const labelSelector = `${LABELS.cluster}=${name},app.kubernetes.io/component=${RECOVERY_COMPONENT}`;
  const { items } = await api.list(JOBS, { namespace, labelSelector });
  signal.throwIfAborted();
  for (const { metadata } of items)
    await api.delete(JOBS, metadata, { propagationPolicy: 'Background' });
}

function progressOf({ job, outcome }: ObservedJob): JobProgress {
  switch (outcome.type) {
    case 'running':
      return {};
    case 'cannotStart':
      return { failure: `the Job ${job.metadata.name} cannot start: ${outcome.message}` };
    case 'killed':
      return { failure: outcome.message };
    case 'finished':
      return outcome.result.ok ? { result: outcome.result } : { failure: outcome.result.message };
  }
}

/** A Job that cannot start may be waiting for a new node, so only an edit of the spec replaces it. */
function isRetryDue({ job, outcome }: ObservedJob, { generation, now }: Observation): boolean {
  const { annotations, creationTimestamp = '' } = job.metadata;
  if (annotations?.[ANNOTATIONS.generation] !== String(generation)) return true;
  if (outcome.type === 'cannotStart') return false;
  // From its end, so that the status also shows the failure of a slow Job for a while.
  const endedAt = job.status?.conditions?.at(-1)?.lastTransitionTime ?? creationTimestamp;
  return Date.parse(now) - Date.parse(endedAt) >= RETRY_MS;
}

async function startJob(
  job: string,
  task: RecoveryTask,
  context: BackupContext,
): Promise<JobProgress> {
  const { api, objects, observation } = context;
  const { namespace, name, spec, pods, generation } = observation;
  const pod = pods.find(({ report, corruption }) => (report ?? corruption) !== undefined);
  if (pod === undefined)
    return { failure: `no server responds: see kubectl describe ac/${name} -n ${namespace}` };
  const template = workingTemplate(objects, podName(name, pod.ordinal));
  const { image = '' } = serverContainerOf(template.spec) ?? {};
  const owner = ownerOf(objects.cluster);
  const failure = await serviceAccountProblem(api, observation, owner.uid);
  if (failure !== undefined) return { failure };
  await deleteJobs(context);
  const options = { job, owner, image, generation, tls: currentTls(template.spec) };
  try {
    await api.create(JOBS, recoveryJob({ namespace, name, spec, template }, task, options));
    return {};
  } catch (error) {
    if (!(error instanceof ApiError && error.isRejection)) throw error;
    return { failure: `Kubernetes did not create the Job: ${error.message}` };
  }
}
