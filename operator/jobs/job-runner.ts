import { z } from 'zod';
import {
  ANNOTATIONS,
  JOB_KINDS,
  jobIdentity,
  LABELS,
  OPERATOR,
  type ClusterName,
  type JobKind,
} from '../api/names.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { ApiError } from '../controller/api-error.ts';
import {
  controllerOf,
  type KubernetesObject,
  type ObjectMeta,
  type ResourceType,
} from '../controller/kubernetes-object.ts';
import type { MergePatch } from '../controller/merge-patch.ts';
import type { PodObject } from '../observation/kubernetes-objects.ts';
import { latestWarning } from '../observation/pods/warning-events.ts';
import { JOBS, PODS } from '../resources/resource-types.ts';
import {
  cannotStart,
  hasEnded,
  isFinished,
  jobFailureSchema,
  jobStateSchema,
  lingers,
  mayContinue,
  parseMessage,
  stateOf,
  type JobFailure,
  type JobHistory,
  type JobObject,
  type JobState,
  type ObservedJob,
} from '../observation/jobs/job-state.ts';
import { planJob } from './plan-job.ts';
import { serviceAccountProblem } from './service-account.ts';

const COMPONENT = 'app.kubernetes.io/component';
const recordSchema = jobStateSchema.extend({ sinceMs: z.number(), endedPods: z.int() });

export type JobContext = {
  readonly api: KubernetesApi;
  /** The cluster. `now` is the time of this reconciliation in ISO 8601. */
  readonly observation: ClusterName & {
    readonly uid?: string | undefined;
    readonly generation?: number;
    readonly now: string;
  };
  readonly signal?: AbortSignal;
};

/**
 * Reads and writes a cluster's Jobs of one kind during one reconciliation. All state is on the Jobs.
 * It uses no caches, which can show a finished Job before the pod that holds its result.
 * Its methods throw ApiError, which is a conflict if a Job has changed since it was read.
 */
export class JobRunner {
  readonly #kind: JobKind;
  readonly #context: JobContext;

  constructor(kind: JobKind, context: JobContext) {
    this.#kind = kind;
    this.#context = context;
  }

  /** Returns the Jobs, including those of a former cluster of the same name. */
  async list(): Promise<readonly JobObject[]> {
    const { namespace, name } = this.#context.observation;
    const labelSelector = `${LABELS.cluster}=${name},${COMPONENT}=${this.#kind}`;
    return (await this.#context.api.list<JobObject>(JOBS, { namespace, labelSelector })).items;
  }

  /** As `track`, by name. Returns undefined if the Job does not exist. */
  async find(name: string): Promise<ObservedJob | undefined> {
    const { api, observation } = this.#context;
    const job = await api.get<JobObject>(JOBS, { namespace: observation.namespace, name });
    return job && this.track(job);
  }

  /** Records the state of a Job on it, and then ends the pods that have outlived their command. */
  async track(job: JobObject): Promise<ObservedJob> {
    const { metadata } = job;
    const { namespace, name, uid, annotations = {} } = metadata;
    const labelSelector = `${jobIdentity(this.#kind).label}=${name}`;
    const { items } = await this.#context.api.list<PodObject>(PODS, { namespace, labelSelector });
    // The pods of a deleted Job of the same name may still exist.
    const pods = items.filter((pod) => controllerOf(pod)?.uid === uid);
    const recorded = parseMessage(recordSchema, annotations[ANNOTATIONS.jobState]);
    const state = await this.#withEvents(stateOf(job, pods, recorded), job, pods);
    const nowMs = Date.parse(this.#context.observation.now);
    // Each pod gets the whole time, even if the operator has not seen the previous one run.
    const endedPods = pods.filter(hasEnded).length;
    const isSame = recorded?.phase === state.phase && recorded.endedPods >= endedPods;
    let sinceMs = isSame ? Math.min(recorded.sinceMs, nowMs) : nowMs;
    const isRecorded = await this.#record(job, { ...state, sinceMs, endedPods }, pods);
    // A pod that is past its deadline fails and keeps its log, as it would without other containers.
    for (const pod of state.phase === 'succeeded' ? [] : pods.filter(lingers)) {
      await this.#patch(PODS, pod, { spec: { activeDeadlineSeconds: 1 } });
    }
    // A policy that rejects the record must not postpone the retry forever.
    if (!isRecorded && isFinished(state)) sinceMs = Date.parse(metadata.creationTimestamp ?? '');
    const earlier = {
      timeouts: parseMessage(z.int().nonnegative(), annotations[ANNOTATIONS.timeouts]) ?? 0,
      failure: parseMessage(jobFailureSchema, annotations[ANNOTATIONS.lastFailure]),
    };
    return { ...state, kind: this.#kind, metadata, sinceMs, earlier };
  }

  /**
   * Executes the step that `planJob` decides, and returns the failure to report, if any.
   * `build` returns undefined if no new Job is wanted.
   */
  async advance(
    job: ObservedJob | undefined,
    build: (earlier?: JobHistory) => KubernetesObject | undefined,
  ): Promise<JobFailure | undefined> {
    const { now, generation } = this.#context.observation;
    if (job === undefined) return this.#create(build());
    const step = planJob(job, Date.parse(now), generation);
    // A Job that is given up must not start later. A finished one stays for its log.
    if (step.type === 'failed' && !isFinished(job)) await this.delete(job.metadata);
    if (step.type !== 'replace') return step.failure;
    await this.delete(job.metadata);
    return (await this.#create(build(step.earlier))) ?? step.earlier.failure;
  }

  async delete({ name, uid = '' }: ObjectMeta): Promise<void> {
    const { api, observation, signal } = this.#context;
    signal?.throwIfAborted();
    const options = { preconditions: { uid }, propagationPolicy: 'Background' } as const;
    await api.delete(JOBS, { namespace: observation.namespace, name }, options);
  }

  async deleteAllExcept(names: readonly string[]): Promise<void> {
    for (const { metadata } of await this.list()) {
      if (!names.includes(metadata.name)) await this.delete(metadata);
    }
  }

  async #create(job: KubernetesObject | undefined) {
    if (job === undefined) return undefined;
    const { api, observation, signal } = this.#context;
    try {
      const problem = await serviceAccountProblem(api, observation, observation.uid);
      if (problem !== undefined) return cannotStart(problem);
      signal?.throwIfAborted();
      await api.create(JOBS, job);
      return undefined;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const message = error.isRejection
        ? `Kubernetes rejected the Job (${error.message}): remove the cause`
        : `the request to create the Job failed: ${error.message}`;
      return { ...cannotStart(message), isTransient: !error.isRejection };
    }
  }

  /** Only events tell why a pod is not created or a volume is not mounted. */
  async #withEvents(
    state: JobState,
    job: JobObject,
    pods: readonly PodObject[],
  ): Promise<JobState> {
    const pod = pods.find((one) => !hasEnded(one));
    const isExplained = pod !== undefined && state.failure?.reason === 'CannotStart';
    if (state.phase !== 'starting' || isExplained) return state;
    const { namespace = '', uid = '' } = (pod ?? job).metadata;
    const message = await latestWarning(this.#context.api, namespace, uid);
    return message === undefined ? state : { ...state, failure: cannotStart(message) };
  }

  async #record(
    job: JobObject,
    record: z.output<typeof recordSchema>,
    pods: readonly PodObject[],
  ): Promise<boolean> {
    const text = JSON.stringify(recordSchema.parse(record));
    // Kubernetes deletes the pod of a suspended Job, and neither repeats it nor counts a failure.
    const suspend = record.phase === 'succeeded' && mayContinue(job, pods);
    const { resourceVersion, annotations } = job.metadata;
    if (!suspend && annotations?.[ANNOTATIONS.jobState] === text) return true;
    const metadata = { resourceVersion, annotations: { [ANNOTATIONS.jobState]: text } };
    return this.#patch(JOBS, job, {
      metadata,
      ...(suspend && ({ spec: { suspend } } satisfies MergePatch<JobObject>)),
    });
  }

  /** Returns false if admission fails, which must not stop the rest of the reconciliation. */
  async #patch<T extends KubernetesObject>(
    type: ResourceType,
    { metadata }: T,
    body: NoInfer<MergePatch<T>>,
  ): Promise<boolean> {
    this.#context.signal?.throwIfAborted();
    try {
      await this.#context.api.patch(type, metadata, { body, fieldManager: OPERATOR });
      return true;
    } catch (error) {
      if (!(error instanceof ApiError) || error.isConflict || error.code === 0) throw error;
      return false;
    }
  }
}

/** Ends the lingering pods of Jobs that nothing waits for, such as that of a deleted recovery. */
export async function endLingeringPods(
  pods: readonly PodObject[],
  context: JobContext,
): Promise<void> {
  for (const kind of JOB_KINDS) {
    const owners = pods
      .filter((pod) => pod.metadata.labels?.[COMPONENT] === kind && lingers(pod))
      .map((pod) => controllerOf(pod)?.uid);
    if (owners.length === 0) continue;
    const runner = new JobRunner(kind, context);
    for (const job of await runner.list()) {
      if (owners.includes(job.metadata.uid)) await runner.track(job);
    }
  }
}
