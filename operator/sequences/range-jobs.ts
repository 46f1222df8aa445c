import { ANNOTATIONS, podName } from '../api/names.ts';
import type { SequencesStatus } from '../api/sequences.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { ApiError } from '../controller/api-error.ts';
import type { OwnerReference } from '../controller/kubernetes-object.ts';
import { FactMemory } from '../observation/evidence.ts';
import { participating } from '../observation/group/membership.ts';
import { observeJob, type ObservedJob } from '../observation/jobs/job-outcome.ts';
import { serviceAccountProblem } from '../observation/jobs/service-account.ts';
import { workingTemplate } from '../observation/jobs/working-template.ts';
import { serverContainerOf, type ClusterObjects } from '../observation/kubernetes-objects.ts';
import type { Observation } from '../observation/observe.ts';
import { currentTls } from '../observation/pods/pod-tls.ts';
import { rangeJob } from '../resources/range-job.ts';
import { JOBS } from '../resources/resource-types.ts';
import { destinationText } from '../resources/backup-location.ts';
import {
  lifetimeMs,
  phaseOf,
  RETRY_MS,
  timeoutsBefore,
  totalDeadlineSeconds,
} from './job-deadlines.ts';

/** With a part of the cluster's UID, the name is not that of a former cluster's Job. */
const UID_LENGTH = 8;

/** What a Job has achieved: success with warnings, or a failure. */
export type JobReport = Pick<SequencesStatus, 'failure' | 'warnings'>;

export type JobContext = {
  readonly api: KubernetesApi;
  readonly objects: ClusterObjects;
  readonly owner: OwnerReference;
  /** Monotonic time in milliseconds. */
  readonly nowMs: number;
  readonly signal: AbortSignal;
};

/**
 * Runs the range Jobs of one cluster. They all have the same name, so only one exists at a time.
 * While none is due, it sends no requests.
 */
export class RangeJobs {
  readonly #ages = new FactMemory();
  /** An earlier operator may have left a Job. */
  #mayExist = true;
  #retryAtMs = -Infinity;
  /** For the next Job. Each Job carries the count, so that it outlasts this process. */
  #timeouts = 0;

  /** Deletes a Job that has ended or hangs. Returns its report, if it used the spec's destination. */
  async follow(observation: Observation, context: JobContext): Promise<JobReport | undefined> {
    const { api, nowMs, signal } = context;
    const key = { namespace: observation.namespace, name: jobName(context) };
    const observed = this.#mayExist ? await observeJob(api, key) : undefined;
    this.#mayExist = observed !== undefined;
    if (observed === undefined) return undefined;
    const { uid = '', annotations } = observed.job.metadata;
    const phase = phaseOf(observed);
    const [age] = this.#ages.record(new Set([`${uid} ${phase}`]), nowMs).values();
    const isOver = (age?.heldMs ?? 0) >= lifetimeMs(observed, observation.generation);
    this.#timeouts = timeoutsAfter(observed, isOver);
    if (isOver) {
      signal.throwIfAborted();
      await api.delete(JOBS, key, { preconditions: { uid }, propagationPolicy: 'Background' });
      this.#mayExist = false;
    }
    const desired = destinationText(observation.spec.backup?.destination);
    if (annotations?.[ANNOTATIONS.destination] !== desired) return undefined;
    return (
      reportOf(observed) ?? (isOver ? failure('Failed', `it was ${phase} for too long`) : undefined)
    );
  }

  /** Creates a Job unless one exists. Returns a report if that is not possible. */
  async start(observation: Observation, context: JobContext): Promise<JobReport | undefined> {
    const { api, owner, nowMs, signal } = context;
    const job =
      this.#mayExist || nowMs < this.#retryAtMs
        ? undefined
        : jobFor(observation, context, this.#timeouts);
    if (job === undefined) return undefined;
    this.#retryAtMs = nowMs + RETRY_MS;
    try {
      const problem = await serviceAccountProblem(api, observation, owner.uid);
      if (problem !== undefined) return failure('CannotStart', problem);
      signal.throwIfAborted();
      this.#mayExist = true;
      await api.create(JOBS, job);
      this.#retryAtMs = nowMs;
      return undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return failure('CannotStart', `Kubernetes did not create the Job: ${error.message}`);
    }
  }
}

function timeoutsAfter(observed: ObservedJob, isOver: boolean): number {
  const phase = phaseOf(observed);
  if (phase === 'complete') return 0;
  return timeoutsBefore(observed) + (isOver && phase !== 'failed' ? 1 : 0);
}

function reportOf({ outcome }: ObservedJob): JobReport | undefined {
  switch (outcome.type) {
    case 'running':
      return undefined;
    case 'cannotStart':
      return failure('CannotStart', outcome.message);
    case 'killed':
      return failure('Failed', outcome.message);
    case 'finished': {
      const { result } = outcome;
      if (!result.ok) return failure(result.reason, result.message);
      return { failure: undefined, warnings: result.warnings };
    }
  }
}

function failure(reason: string, message: string): JobReport {
  return { failure: { reason, message } };
}

function jobName({ owner }: JobContext): string {
  return `${owner.name}-ranges-${owner.uid.slice(0, UID_LENGTH)}`;
}

function jobFor(
  { namespace, name, spec, status, group, generation }: Observation,
  context: JobContext,
  timeouts: number,
) {
  const { objects, owner } = context;
  const { destination } = spec.backup ?? {};
  if (group?.leader === undefined || destination?.s3 === undefined) return undefined;
  const template = workingTemplate(objects, podName(name, group.leader));
  const { image = '' } = serverContainerOf(template.spec) ?? {};
  const clusterId = status.clusterID ?? group.clusterId;
  const members = new Set([group.leader, ...participating(group).map(({ ordinal }) => ordinal)]);
  return rangeJob(
    { namespace, name, spec, template },
    {
      job: jobName(context),
      owner,
      image,
      tls: currentTls(template.spec),
      clusterId,
      destination,
      members: [...members],
      generation,
      timeouts,
      deadlineSeconds: totalDeadlineSeconds(timeouts),
    },
  );
}
