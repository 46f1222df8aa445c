import { createHash } from 'node:crypto';
import { FactMemory } from '../../observation/evidence.ts';
import type { PodObject } from '../../observation/kubernetes-objects.ts';
import type { Observation } from '../../observation/observe.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { ApiError } from '../../controller/api-error.ts';
import type { OwnerReference } from '../../controller/kubernetes-object.ts';
import { LABELS } from '../../resources/names.ts';
import { readerJob } from '../../resources/reader-job.ts';
import { JOBS } from '../../resources/resource-types.ts';
import type { Inventory, SeenMember, VolumeReading } from './inventory.ts';
import { readingOf } from './volume-reading.ts';

/** A pod that has not started may only be on its way. */
const IDLE_MS = 15_000;
/** Longer than a reader may take. */
const RETRY_MS = 300_000;
const NAME_HASH_LENGTH = 8;
/** What keeps a pod waiting whose image is not to be had. */
const IMAGE_TROUBLE = /^\w*Image/;

/** What one pass reads volumes with. */
export type ReadersPass = {
  readonly observation: Pick<Observation, 'namespace' | 'name' | 'spec'>;
  readonly pods: readonly PodObject[];
  readonly api: KubernetesApi;
  readonly owner: OwnerReference;
  readonly images: ReaderImages;
  /** Whether readers may begin; those that have go on as long as no pod wants to start. */
  readonly mayBegin: boolean;
  /** Monotonic. */
  readonly nowMs: number;
};

export type ReaderImages = {
  readonly server: string;
  /** That of this operator, which is known to run. */
  readonly operator: string;
};

/**
 * Reads the volumes of members whose pods cannot run, each by a Job of its own. The name of a Job
 * stands for the volume and for the pod that cannot run: as soon as that pod may start, or another one
 * is in its place, the Job is ended and what it found counts no more.
 */
export class VolumeReaders {
  readonly #instance: string;
  readonly #idle = new FactMemory();
  /** By Job: since when it is known, and what came of it. */
  readonly #known = new Map<string, { readonly atMs: number; readonly reading: VolumeReading }>();

  /** `instance`: unlike that of any other process that ever was. */
  constructor(instance: string) {
    this.#instance = instance;
  }

  /** No volume needs to be read. */
  async endAll(pass: ReadersPass): Promise<void> {
    await this.#endOthers(new Map(), pass);
  }

  /** The inventory with what is known of volumes that no server tells of. */
  async read(inventory: Inventory, pass: ReadersPass): Promise<Inventory> {
    const idle = new Map(
      inventory.members.filter(isIdle).map((member) => [this.#jobOf(inventory, member), member]),
    );
    await this.#endOthers(idle, pass);
    const held = this.#idle.note(new Set(idle.keys()), pass.nowMs);
    const readings = new Map<number, VolumeReading | undefined>();
    for (const [job, member] of idle) {
      const mayBegin = pass.mayBegin && (held.get(job)?.heldMs ?? 0) >= IDLE_MS;
      readings.set(member.ordinal, await this.#readingBy(job, member, { ...pass, mayBegin }));
    }
    const members = inventory.members.map((member) => ({
      ...member,
      volume: readings.get(member.ordinal),
    }));
    return { ...inventory, members };
  }

  /** A pod may come and go unseen while no operator runs: then only a pod that is there is proof. */
  #jobOf({ name }: Inventory, { pod, claim }: SeenMember): string {
    const about = `${claim?.uid ?? ''} ${pod?.uid ?? this.#instance}`;
    const hash = createHash('sha256').update(about).digest('hex').slice(0, NAME_HASH_LENGTH);
    return `${name}-reader-${hash}`;
  }

  async #endOthers(
    idle: ReadonlyMap<string, SeenMember>,
    { pods, api, observation }: ReadersPass,
  ): Promise<void> {
    const seen = pods
      .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
      .flatMap((pod) => jobOfPod(pod) ?? []);
    for (const name of new Set([...seen, ...this.#known.keys()])) {
      if (!idle.has(name)) await this.#end(name, observation, api);
    }
  }

  async #readingBy(
    job: string,
    { ordinal, pod }: SeenMember,
    pass: ReadersPass,
  ): Promise<VolumeReading | undefined> {
    const { observation, pods, api, nowMs, mayBegin } = pass;
    const reader = pods.find((one) => jobOfPod(one) === job);
    const known = this.#known.get(job);
    const reading = reader === undefined ? known?.reading : readingOf(observation, ordinal, reader);
    const { atMs = nowMs } = known ?? {};
    // Also what was read stays known when Kubernetes has removed the Job in time.
    if (reading !== undefined) this.#known.set(job, { atMs, reading });
    if (reading?.type === 'read' || !mayBegin) return reading;
    if (reading === undefined) {
      const begun = await begin(job, { ordinal, pod }, pass);
      this.#known.set(job, { atMs, reading: begun });
      return begun;
    }
    if (nowMs - atMs >= RETRY_MS) await this.#end(job, observation, api);
    return reading;
  }

  async #end(
    name: string,
    { namespace }: ReadersPass['observation'],
    api: KubernetesApi,
  ): Promise<void> {
    await api.delete(JOBS, { namespace, name }, { propagationPolicy: 'Background' });
    this.#known.delete(name);
  }
}

/** Its server certainly does not run, and nothing is known to be on its way. */
function isIdle({ report, pod, claim }: SeenMember): boolean {
  const isThere = claim?.bound === true && !claim.lost && !claim.deleting && !claim.quarantined;
  if (report !== undefined || !isThere) return false;
  if (pod === undefined) return true;
  if (pod.deleting) return false;
  return pod.node === undefined || (pod.nodeReady && !pod.hasRun && pod.trouble !== undefined);
}

function jobOfPod({ metadata }: PodObject): string | undefined {
  return metadata.labels?.[LABELS.reader];
}

async function begin(
  job: string,
  { ordinal, pod }: Pick<SeenMember, 'ordinal' | 'pod'>,
  { observation, api, owner, images }: ReadersPass,
): Promise<VolumeReading> {
  const isImage = IMAGE_TROUBLE.test(pod?.trouble ?? '');
  const image = isImage ? images.operator : images.server;
  try {
    await api.create(JOBS, readerJob(observation, { job, ordinal, image, owner }));
  } catch (error) {
    if (!(error instanceof ApiError) || error.code === 0) throw error;
    // Made before, by an operator that ended then.
    if (!error.isConflict) return { type: 'failed', message: error.message };
  }
  return { type: 'underWay' };
}
