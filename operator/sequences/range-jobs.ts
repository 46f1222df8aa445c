import { ANNOTATIONS } from '../api/names.ts';
import type { SequencesStatus } from '../api/cluster/sequences.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import type { OwnerReference } from '../controller/kubernetes-object.ts';
import { participating } from '../observation/group/membership.ts';
import {
  resultOf,
  type JobFailure,
  type JobHistory,
  type ObservedJob,
} from '../observation/jobs/job-state.ts';
import { workingTemplate } from '../jobs/working-template.ts';
import type { ClusterObjects } from '../observation/kubernetes-objects.ts';
import type { Observation } from '../observation/observe.ts';
import { rangeJob } from '../jobs/kinds/range-job.ts';
import { destinationText } from '../resources/backup-location.ts';
import { JobRunner } from '../jobs/job-runner.ts';
import { planJob } from '../jobs/plan-job.ts';
import { JOB_POLICIES } from '../jobs/policies.ts';

/** With a part of the cluster's UID, the name is not that of a former cluster's Job. */
const UID_LENGTH = 8;

/** What a Job has achieved: success with warnings, or a failure. */
export type JobReport = Pick<SequencesStatus, 'failure' | 'warnings'>;

export type RangeContext = {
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
  /** An earlier operator may have left a Job. */
  #mayExist = true;
  #job: ObservedJob | undefined;
  /** A Job that could not be created has no object on which to record its delay. */
  #retryAtMs = -Infinity;

  /** Reads the Job. Returns its report, if it has one and used the spec's destination. */
  async follow(observation: Observation, context: RangeContext): Promise<JobReport | undefined> {
    const runner = new JobRunner('ranges', { ...context, observation });
    const job = this.#mayExist ? await runner.find(jobName(context)) : undefined;
    this.#job = job;
    this.#mayExist = job !== undefined;
    const desired = destinationText(observation.spec.backup?.destination);
    if (job?.metadata.annotations?.[ANNOTATIONS.destination] !== desired) return undefined;
    const result = resultOf(job);
    if (result?.ok === true) return { failure: undefined, warnings: result.warnings };
    return reportOf(planJob(job, Date.parse(observation.now)).failure);
  }

  /** Deletes or replaces the Job that `follow` has read, or creates one. Reports if it cannot. */
  async advance(
    observation: Observation,
    context: RangeContext,
    isDue: boolean,
  ): Promise<JobReport | undefined> {
    const runner = new JobRunner('ranges', { ...context, observation });
    if (this.#job?.phase === 'succeeded') {
      await runner.delete(this.#job.metadata);
      this.#job = undefined;
    }
    if (context.nowMs < this.#retryAtMs) return undefined;
    this.#mayExist = isDue || this.#job !== undefined;
    const failure = await runner.advance(this.#job, (earlier) =>
      isDue ? jobFor(observation, context, earlier) : undefined,
    );
    if (this.#job !== undefined || failure === undefined) return undefined;
    this.#retryAtMs = context.nowMs + (JOB_POLICIES.ranges.retryMs ?? 0);
    return reportOf(failure);
  }
}

function reportOf(failure: JobFailure | undefined): JobReport | undefined {
  if (failure === undefined) return undefined;
  const { reason, message } = failure;
  return { failure: { reason: reason === 'JobKilled' ? 'Failed' : reason, message } };
}

function jobName({ owner }: RangeContext): string {
  return `${owner.name}-ranges-${owner.uid.slice(0, UID_LENGTH)}`;
}

function jobFor(
  { namespace, name, spec, status, group, generation }: Observation,
  context: RangeContext,
  earlier: JobHistory | undefined,
) {
  const { objects, owner } = context;
  const { destination } = spec.backup ?? {};
  if (group?.leader === undefined || destination?.s3 === undefined) return undefined;
  const { template, image, tls } = workingTemplate(objects, group.leader);
  const clusterId = status.clusterID ?? group.clusterId;
  const members = new Set([group.leader, ...participating(group).map(({ ordinal }) => ordinal)]);
  const options = { job: jobName(context), owner, image, generation, earlier };
  const task = { ...options, tls, clusterId, destination, members: [...members] };
  return rangeJob({ namespace, name, spec, template }, task);
}
