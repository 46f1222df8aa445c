import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../../operator/api/cluster/cluster-status.ts';
import { quantityBytes } from '../../operator/api/fields/quantity.ts';
import type { Observed, PodRejection } from '../../operator/observation/observed.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import { RaftGroup, type Disk, type Server } from './raft-group.ts';
import { FAULTY_TEMPLATES, NOT_STARTING } from './templates.ts';

export type ClusterObject = {
  readonly uid: string;
  readonly resourceVersion: number;
  readonly generation: number;
  readonly spec: Observed['spec'];
  readonly status: AtomicClusterStatus;
  readonly adoptClusterId: string | undefined;
  readonly acceptHistory?: string;
};

export type SetObject = {
  readonly uid: string;
  readonly resourceVersion: number;
  readonly generation: number;
  readonly observedGeneration: number;
  readonly ownerUid: string;
  readonly replicas: number;
  /** The template hash from the StatefulSet's annotation. */
  readonly templateHash: string;
  /** The only part of the pod template that the model varies. */
  readonly image: string;
  readonly updateRevision: string | undefined;
  /** The size in the volume claim template. */
  readonly claimSize: string;
  /** The class in the volume claim template; undefined for the default class. */
  readonly storageClass: string | undefined;
};

export type PodObject = {
  readonly ordinal: number;
  readonly uid: string;
  readonly revision: string;
  readonly image: string;
  readonly node: string | undefined;
  readonly running: boolean;
  readonly ready: boolean;
  readonly deleting: boolean;
  /** Why the pod cannot be scheduled. */
  readonly problem: string | undefined;
};

export type ClaimObject = {
  readonly ordinal: number;
  readonly uid: string;
  readonly disk: Disk | undefined;
  readonly deleting: boolean;
  readonly clusterId: string | undefined;
  readonly quarantinedAt: string | undefined;
  /** The requested size, which may exceed `capacityBytes`. */
  readonly requestedBytes: number;
  readonly capacityBytes: number;
  /** Undefined for the default class. */
  readonly storageClass?: string | undefined;
};

/** The objects in the API server. They are immutable, so that caches can keep stale versions. */
export type Objects = {
  readonly cluster: ClusterObject | undefined;
  readonly set: SetObject | undefined;
  readonly pods: readonly PodObject[];
  readonly claims: readonly ClaimObject[];
  readonly nodes: readonly string[];
};

/** Settings that are fixed for the lifetime of a world. */
export type WorldOptions = {
  readonly replicas: number;
  /** Whether each volume is bound to one node. */
  readonly nodeBound: boolean;
};

export const DEFAULT_CLASS = 'standard';
/** A storage class that provisions no volume. */
export const MISSPELT_CLASS = 'typo';

/** Time without a leader after which a group is considered down. */
const STUCK_MS = 20_000;
/** Time without a leader after which the pods are no longer ready. */
const CUT_OFF_MS = 9_000;

export const revisionOf = (image: string): string => `rev-${image}`;
export const hashOf = (image: string): string => `hash-${image}`;

/** A model of Kubernetes and the Raft group running on it. One step is one second. */
export class World {
  readonly random: SimulationRandom;
  readonly group: RaftGroup;
  readonly nodeBound: boolean;
  objects: Objects;
  nowMs = 0;
  /** Nodes that are temporarily down. */
  readonly crashed = new Set<string>();
  /** Pods whose processes are frozen. */
  readonly frozen = new Set<string>();
  readonly brokenImages: ReadonlySet<string> = new Set(Object.keys(FAULTY_TEMPLATES));
  /** Whether volume expansion is currently allowed. */
  volumesMayGrow = true;
  readonly disks: Disk[] = [];
  /** Revisions that the StatefulSet controller still has. */
  readonly revisions = new Map<string, string>();
  /** The time of each disk's last response, by incarnation. */
  readonly respondedAtMs = new Map<string, number>();
  /** The last time that the group had a confirmed leader. */
  #leaderlessSinceMs = 0;
  stuckAtMs = -Infinity;
  #names = 0;

  constructor({ replicas, nodeBound }: WorldOptions, random: SimulationRandom) {
    this.random = random;
    this.nodeBound = nodeBound;
    this.group = new RaftGroup(random);
    this.objects = {
      cluster: this.newCluster(replicas),
      set: undefined,
      pods: [],
      claims: [],
      nodes: ['n1', 'n2', 'n3', 'n4', 'n5'],
    };
  }

  name(prefix: string): string {
    return `${prefix}${String(++this.#names)}`;
  }

  newCluster(replicas: number): ClusterObject {
    const spec = atomicClusterSpecSchema.parse({
      replicas,
      version: 'v1',
      memberLossGracePeriod: '15s',
      storage: { retention: { quarantineTTL: '2m' } },
      updateStrategy: { canaryDeadline: '30s' },
      disasterRecovery: { quorumLossGracePeriod: '20s' },
    });
    const uid = this.name('cluster');
    return { uid, resourceVersion: 1, generation: 1, spec, status: {}, adoptClusterId: undefined };
  }

  now(): string {
    return new Date(Date.UTC(2030, 0, 1) + this.nowMs).toISOString();
  }

  patchCluster(change: Partial<ClusterObject>): void {
    const { cluster } = this.objects;
    if (cluster === undefined) return;
    const resourceVersion = cluster.resourceVersion + 1;
    const generation = cluster.generation + (change.spec === undefined ? 0 : 1);
    this.objects = {
      ...this.objects,
      cluster: { ...cluster, ...change, resourceVersion, generation },
    };
  }

  patchSet(change: Partial<SetObject>): void {
    const { set } = this.objects;
    if (set === undefined) return;
    const resourceVersion = set.resourceVersion + 1;
    const changed = change.replicas !== undefined || change.image !== undefined;
    const generation = set.generation + (changed ? 1 : 0);
    this.objects = { ...this.objects, set: { ...set, ...change, resourceVersion, generation } };
  }

  patchPod(uid: string, change: Partial<PodObject>): void {
    const pods = this.objects.pods.map((pod) => (pod.uid === uid ? { ...pod, ...change } : pod));
    this.objects = { ...this.objects, pods };
  }

  removePod(uid: string): void {
    this.group.stop(uid);
    this.frozen.delete(uid);
    this.objects = { ...this.objects, pods: this.objects.pods.filter((pod) => pod.uid !== uid) };
  }

  patchClaim(uid: string, change: Partial<ClaimObject>): void {
    const claims = this.objects.claims.map((claim) =>
      claim.uid === uid ? { ...claim, ...change } : claim,
    );
    this.objects = { ...this.objects, claims };
  }

  createSet({
    replicas,
    image,
    claimSize,
  }: Pick<SetObject, 'replicas' | 'image' | 'claimSize'>): void {
    const { cluster } = this.objects;
    const set = {
      uid: this.name('set'),
      resourceVersion: 1,
      generation: 1,
      observedGeneration: 0,
      ownerUid: cluster?.uid ?? '',
      replicas,
      templateHash: hashOf(image),
      image,
      updateRevision: undefined,
      claimSize,
      storageClass: cluster?.spec.storage.storageClassName,
    };
    this.objects = { ...this.objects, set };
  }

  pod(ordinal: number): PodObject | undefined {
    return this.objects.pods.find((pod) => pod.ordinal === ordinal);
  }

  claim(ordinal: number): ClaimObject | undefined {
    return this.objects.claims.find((claim) => claim.ordinal === ordinal);
  }

  /** Returns the servers that currently respond. */
  reachable(): Server[] {
    return this.objects.pods.flatMap((pod) => {
      const server = this.group.get(pod.uid);
      return server === undefined || this.#isIsolated(pod) ? [] : [server];
    });
  }

  /** Returns the pod's disk if it is corrupt, in which case the server only reports on it. */
  inspectedBy(pod: PodObject): Disk | undefined {
    const disk = this.claim(pod.ordinal)?.disk;
    return pod.running && disk?.corrupt === true && !this.#isIsolated(pod) ? disk : undefined;
  }

  #isIsolated({ uid, node }: PodObject): boolean {
    return this.frozen.has(uid) || (node !== undefined && this.crashed.has(node));
  }

  /** Returns the reachable servers that can also communicate with each other. */
  participating(): Server[] {
    const lame = new Set(
      this.objects.pods.filter(({ image }) => image === 'lame').map(({ uid }) => uid),
    );
    return this.reachable().filter(
      ({ podUid, disk }) => !lame.has(podUid) && disk.conflict !== true,
    );
  }

  diskOf(incarnation: string): Disk | undefined {
    return this.disks.find(
      (disk) => disk.incarnation === incarnation && !disk.lost && !disk.corrupt,
    );
  }

  /** Returns whether the disk is still usable: both it and its node exist. */
  isIntact(incarnation: string): boolean {
    const disk = this.diskOf(incarnation);
    return disk !== undefined && (disk.node === undefined || this.hasNode(disk.node));
  }

  hasNode(node: string): boolean {
    return this.objects.nodes.includes(node);
  }

  step(): void {
    this.nowMs += 1_000;
    this.#controlSet();
    this.#collectGarbage();
    for (const pod of this.objects.pods) this.#runPod(pod);
    this.#removeDeletedClaims();
    this.#growVolumes();
    const reachable = this.participating();
    if (this.random.chance(0.3)) this.group.write(reachable);
    this.group.step(reachable, this.nowMs);
    if (reachable.some((one) => this.group.isConfirmed(one, reachable))) {
      this.#leaderlessSinceMs = this.nowMs;
    }
    if (this.nowMs - this.#leaderlessSinceMs > STUCK_MS) this.stuckAtMs = this.nowMs;
    for (const { disk } of reachable) this.respondedAtMs.set(disk.incarnation, this.nowMs);
    this.#updateReadiness(reachable);
  }

  /** Models the StatefulSet controller with the Parallel and OnDelete policies. */
  #controlSet(): void {
    const { set } = this.objects;
    if (set === undefined || this.random.chance(0.2)) return;
    this.#noteRevision(set);
    this.#keepPods(set);
  }

  #noteRevision(set: SetObject): void {
    const revision = revisionOf(set.image);
    this.revisions.set(revision, set.image);
    if (set.observedGeneration !== set.generation || set.updateRevision !== revision) {
      const seen = { observedGeneration: set.generation, updateRevision: revision };
      this.objects = {
        ...this.objects,
        set: { ...set, ...seen, resourceVersion: set.resourceVersion + 1 },
      };
    }
  }

  #keepPods({ replicas, image, claimSize, storageClass }: SetObject): void {
    for (let ordinal = 0; ordinal < replicas; ordinal++) {
      const pod = this.pod(ordinal);
      if (pod === undefined && this.#admits(image)) this.#createPod(ordinal, image);
      if (this.claim(ordinal) === undefined && pod?.node === undefined)
        this.#createClaim(ordinal, quantityBytes(claimSize), storageClass);
    }
    for (const pod of this.objects.pods) {
      if (pod.ordinal >= replicas && !pod.deleting) this.patchPod(pod.uid, { deleting: true });
    }
  }

  #admits(image: string): boolean {
    return image !== 'silently-rejected' && this.dryRun(image) === undefined;
  }

  /** Returns why the API server would reject one more pod of this template, if it would. */
  dryRun(image: string): PodRejection | undefined {
    if (image === 'rejected') return { cause: 'template', message: FAULTY_TEMPLATES.rejected };
    const { pods } = this.objects;
    const isFull = pods.some((pod) => pod.image === 'greedy');
    const fits = image !== 'oversized' && (image !== 'greedy' || pods.length === 0);
    return fits && !isFull ? undefined : { cause: 'quota', message: FAULTY_TEMPLATES.oversized };
  }

  #createPod(ordinal: number, image: string): void {
    const pod = {
      ordinal,
      uid: this.name('pod'),
      revision: revisionOf(image),
      image,
      node: undefined,
      running: false,
      ready: false,
      deleting: false,
      problem: undefined,
    };
    this.objects = { ...this.objects, pods: [...this.objects.pods, pod] };
  }

  #createClaim(ordinal: number, bytes: number, storageClass: string | undefined): void {
    const claim = {
      ordinal,
      uid: this.name('claim'),
      disk: undefined,
      deleting: false,
      clusterId: undefined,
      quarantinedAt: undefined,
      requestedBytes: bytes,
      capacityBytes: bytes,
      storageClass,
    };
    this.objects = { ...this.objects, claims: [...this.objects.claims, claim] };
  }

  /** Deletes the objects owned by a deleted cluster, except for its claims. */
  #collectGarbage(): void {
    const { set, cluster } = this.objects;
    if (set === undefined || set.ownerUid === cluster?.uid) return;
    if (this.random.chance(0.5)) this.deleteSet();
  }

  /** Deletes the StatefulSet with its pods and revisions. */
  deleteSet(): void {
    this.objects = { ...this.objects, set: undefined };
    this.revisions.clear();
    for (const { uid } of this.objects.pods) this.patchPod(uid, { deleting: true });
  }

  /** Models the scheduler and the kubelet. */
  #runPod(pod: PodObject): void {
    const { uid, node, deleting } = pod;
    if (node !== undefined && !this.hasNode(node)) {
      if (this.random.chance(0.3)) this.removePod(uid);
    } else if (node !== undefined && this.crashed.has(node)) this.#standStill(pod);
    else if (deleting) {
      if (node === undefined || this.random.chance(0.6)) this.removePod(uid);
    } else if (node === undefined) this.#schedule(pod);
    else if (this.group.get(uid) === undefined && this.random.chance(0.6)) this.#startServer(pod);
  }

  /** Models a pod whose node is down: it becomes unready and is eventually evicted. */
  #standStill({ uid, ready, deleting }: PodObject): void {
    this.group.stop(uid);
    if (ready) this.patchPod(uid, { ready: false });
    if (!deleting && this.random.chance(0.05)) this.patchPod(uid, { deleting: true });
  }

  #schedule({ uid, ordinal, image }: PodObject): void {
    if (image === 'unschedulable') return this.patchPod(uid, { problem: FAULTY_TEMPLATES[image] });
    const claim = this.claim(ordinal);
    const free = this.objects.nodes.filter((node) => !this.crashed.has(node));
    if (claim === undefined || claim.deleting || this.random.chance(0.3)) return;
    if (claim.storageClass === MISSPELT_CLASS)
      return this.patchPod(uid, { problem: 'its claim is not bound' });
    const bound = claim.disk?.node;
    const node = bound === undefined ? this.random.pick(free) : free.find((one) => one === bound);
    if (node === undefined) {
      return this.patchPod(uid, { problem: 'no node has its volume' });
    }
    if (claim.disk === undefined) {
      this.patchClaim(claim.uid, { disk: this.newDisk(this.nodeBound ? node : undefined) });
    }
    this.patchPod(uid, { node, problem: undefined });
  }

  newDisk(node: string | undefined): Disk {
    const disk: Disk = {
      id: this.name('disk'),
      node,
      incarnation: '',
      clusterId: '',
      lineage: '',
      joined: false,
      tail: undefined,
      knownCommit: 0,
      term: 0,
      lost: false,
      corrupt: false,
    };
    this.disks.push(disk);
    return disk;
  }

  #startServer({ uid, ordinal, image }: PodObject): void {
    const disk = this.claim(ordinal)?.disk;
    if (disk === undefined || NOT_STARTING.has(image)) return;
    this.patchPod(uid, { running: true, problem: undefined });
    if (!disk.corrupt) this.group.start(uid, ordinal, disk, this.nowMs);
  }

  /** Removes deleted claims once no pod uses them. */
  #removeDeletedClaims(): void {
    for (const { uid, ordinal, deleting, disk } of this.objects.claims) {
      if (!deleting || this.pod(ordinal)?.node !== undefined) continue;
      if (disk !== undefined) disk.lost = true;
      const claims = this.objects.claims.filter((claim) => claim.uid !== uid);
      this.objects = { ...this.objects, claims };
    }
  }

  /** Models volume expansion. The node resizes a file system only while a pod uses it. */
  #growVolumes(): void {
    for (const { uid, ordinal, requestedBytes, capacityBytes } of this.objects.claims) {
      const used = this.pod(ordinal)?.running === true;
      if (requestedBytes <= capacityBytes || !used || this.random.chance(0.6)) continue;
      this.patchClaim(uid, { capacityBytes: requestedBytes });
    }
  }

  #updateReadiness(reachable: readonly Server[]): void {
    const hasLeader = this.nowMs - this.#leaderlessSinceMs <= CUT_OFF_MS;
    for (const { uid, ready, image } of this.objects.pods) {
      const server = reachable.find(({ podUid }) => podUid === uid);
      const works = hasLeader && server?.disk.joined === true && image !== 'unready-sidecar';
      if (works !== ready) this.patchPod(uid, { ready: works });
    }
  }
}
