import { createHash } from 'node:crypto';
import { readerJobOf } from '../../observation/pods/cluster-pod.ts';
import { FactMemory } from '../../observation/evidence.ts';
import type { PodObject } from '../../observation/kubernetes-objects.ts';
import type { Observation } from '../../observation/observe.ts';
import { serviceAccountProblem } from '../../observation/jobs/service-account.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { ApiError } from '../../controller/api-error.ts';
import type { OwnerReference } from '../../controller/kubernetes-object.ts';
import { readerJob } from '../../resources/reader-job.ts';
import { JOBS } from '../../resources/resource-types.ts';
import type { Inventory, ObservedMember, VolumeReading } from './inventory.ts';
import { readingOf } from './volume-reading.ts';

/** How long a pod must be idle before its volume is read, because it may just be slow to start. */
const IDLE_MS = 15_000;
/** When to retry a reader that has not succeeded. Longer than a first reader Job may run. */
const RETRY_MS = 300_000;
const TIME_FACTOR_MAX = 16;
const NAME_HASH_LENGTH = 8;
/** Matches the waiting reasons of a pod whose image cannot be pulled. */
const IMAGE_ERROR = /^\w*Image/;

/** The inputs for reading volumes in one reconciliation. */
export type ReadersContext = {
  readonly observation: Pick<Observation, 'namespace' | 'name' | 'spec' | 'template'>;
  readonly pods: readonly PodObject[];
  readonly api: KubernetesApi;
  readonly owner: OwnerReference;
  readonly images: ReaderImages;
  /** Whether new readers may start. Running readers continue until the member's pod can start. */
  readonly mayStart: boolean;
  /** Monotonic time in milliseconds. */
  readonly nowMs: number;
};

type Attempt = {
  readonly ordinal: number;
  readonly reading: VolumeReading;
  readonly ageMs: number;
};

export type ReaderImages = {
  readonly server: string;
  /** The operator's own image, which is known to work. */
  readonly operator: string;
};

/**
 * Reads the volumes of members whose pods cannot run, with one Job per volume. A Job's name
 * identifies both the volume claim and the stuck pod. As soon as that pod can start or is replaced,
 * the Job is deleted and its result is discarded.
 */
export class VolumeReaders {
  readonly #instance: string;
  readonly #idle = new FactMemory();
  /** By Job name: when the Job was first seen, and its latest result. */
  readonly #known = new Map<string, { readonly atMs: number; readonly reading: VolumeReading }>();
  /** By ordinal. Each retry gets twice the time, because its node may be slow or still starting. */
  readonly #timeFactors = new Map<number, number>();

  /** `instance` must be unique to this operator process, also across restarts. */
  constructor(instance: string) {
    this.#instance = instance;
  }

  async deleteAll(context: ReadersContext): Promise<void> {
    this.#timeFactors.clear();
    await this.#deleteOthers(new Map(), context);
  }

  /** Returns the inventory with volume readings added for members whose servers are not running. */
  async read(inventory: Inventory, context: ReadersContext): Promise<Inventory> {
    const idle = new Map(
      inventory.members.filter(isIdle).map((member) => [this.#jobOf(inventory, member), member]),
    );
    await this.#deleteOthers(idle, context);
    const held = this.#idle.record(new Set(idle.keys()), context.nowMs);
    const readings = new Map<number, VolumeReading | undefined>();
    for (const [job, member] of idle) {
      const mayStart = context.mayStart && (held.get(job)?.heldMs ?? 0) >= IDLE_MS;
      readings.set(member.ordinal, await this.#readingBy(job, member, { ...context, mayStart }));
    }
    const members = inventory.members.map((member) => ({
      ...member,
      volume: readings.get(member.ordinal),
    }));
    return { ...inventory, members };
  }

  /**
   * Returns the Job name for a member. Without a pod, the name is tied to this process, because a
   * pod may have run and changed the volume while no operator was watching.
   */
  #jobOf({ name }: Inventory, { pod, claim }: ObservedMember): string {
    const about = `${claim?.uid ?? ''} ${pod?.uid ?? this.#instance}`;
    const hash = createHash('sha256').update(about).digest('hex').slice(0, NAME_HASH_LENGTH);
    return `${name}-reader-${hash}`;
  }

  async #deleteOthers(
    idle: ReadonlyMap<string, ObservedMember>,
    { pods, api, observation }: ReadersContext,
  ): Promise<void> {
    const seen = pods
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .flatMap((pod) => readerJobOf(observation.name, pod) ?? []);
    for (const name of new Set([...seen, ...this.#known.keys()])) {
      if (!idle.has(name)) await this.#deleteJob(name, observation, api);
    }
  }

  async #readingBy(
    job: string,
    { ordinal, pod }: ObservedMember,
    context: ReadersContext,
  ): Promise<VolumeReading | undefined> {
    const { observation, pods, nowMs, mayStart } = context;
    const reader = pods.find((one) => readerJobOf(observation.name, one) === job);
    const known = this.#known.get(job);
    const reading = reader === undefined ? known?.reading : readingOf(observation, ordinal, reader);
    const { atMs = nowMs } = known ?? {};
    // Keep the result, so that it survives when Kubernetes removes the finished Job.
    if (reading !== undefined) this.#known.set(job, { atMs, reading });
    if (reading?.type === 'read' || !mayStart) return reading;
    if (reading === undefined) {
      const started = await startReader(
        job,
        { ordinal, pod },
        context,
        this.#timeFactors.get(ordinal),
      );
      this.#known.set(job, { atMs, reading: started });
      return started;
    }
    await this.#retryIfDue(job, { ordinal, reading, ageMs: nowMs - atMs }, context);
    return reading;
  }

  async #retryIfDue(
    job: string,
    { ordinal, reading, ageMs }: Attempt,
    { observation, api }: ReadersContext,
  ): Promise<void> {
    const factor = this.#timeFactors.get(ordinal) ?? 1;
    if (ageMs < RETRY_MS * (reading.type === 'inProgress' ? factor : 1)) return;
    await this.#deleteJob(job, observation, api);
    this.#timeFactors.set(ordinal, Math.min(2 * factor, TIME_FACTOR_MAX));
  }

  async #deleteJob(
    name: string,
    { namespace }: ReadersContext['observation'],
    api: KubernetesApi,
  ): Promise<void> {
    await api.delete(JOBS, { namespace, name }, { propagationPolicy: 'Background' });
    this.#known.delete(name);
  }
}

/** Whether the member has a usable volume, and its server is neither running nor about to start. */
function isIdle({ report, pod, claim }: ObservedMember): boolean {
  const isThere = claim?.bound === true && !claim.lost && !claim.deleting && !claim.quarantined;
  if (report !== undefined || !isThere) return false;
  if (pod === undefined) return true;
  if (pod.deleting) return false;
  return pod.node === undefined || (pod.nodeReady && !pod.hasRun && pod.error !== undefined);
}

async function startReader(
  job: string,
  { ordinal, pod }: Pick<ObservedMember, 'ordinal' | 'pod'>,
  { observation, api, owner, images }: ReadersContext,
  timeFactor = 1,
): Promise<VolumeReading> {
  const isImage = IMAGE_ERROR.test(pod?.error ?? '');
  const image = isImage ? images.operator : images.server;
  try {
    const problem = await serviceAccountProblem(api, observation, owner.uid);
    if (problem !== undefined) return { type: 'failed', message: problem };
    const onAnyNode = pod !== undefined && pod.node === undefined;
    await api.create(
      JOBS,
      readerJob(observation, { job, ordinal, image, owner, onAnyNode, timeFactor }),
    );
  } catch (error) {
    if (!(error instanceof ApiError) || error.code === 0) throw error;
    // A conflict means that a previous operator process already created the Job.
    if (!error.isConflict) return { type: 'failed', message: error.message };
  }
  return { type: 'inProgress' };
}
