import { MembershipError, type ReplicaStatus } from '../../../client/admin/index.ts';
import { atomicClusterSpecSchema } from '../../../operator/api/cluster/cluster-spec.ts';
import type { PodObject } from '../../../operator/observation/kubernetes-objects.ts';
import { keyText } from '../../../operator/controller/kubernetes-object.ts';
import { ordinalOf, peerId, type ClusterName } from '../../../operator/api/names.ts';
import { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { SafetyChecker, type CheckedWorld } from '../../model/safety-checker.ts';
import {
  RaftGroup,
  Rejected,
  type Configuration,
  type Disk,
  type Entry,
  type Server,
} from '../../model/raft-group.ts';
import { SimulationRandom } from '../../simulation/random.ts';
import type { ClusterView } from './cluster-view.ts';
import { FakeJobPods } from './fake-job-pods.ts';
import { FakeNodes, type FakeProcesses } from './fake-nodes.ts';
import type { ApiClient } from '../../../operator/controller/api-client.ts';

/** Interval between steps of the group. In each step all reachable servers exchange messages. */
const STEP_MS = 1_000;
/** A group that has had no leader for this long counts as unavailable. */
const STUCK_MS = 20_000;
const WRITE_PROBABILITY = 0.3;

export type FakeServerProcessesOptions = {
  readonly api: ApiClient;
  readonly view: ClusterView;
  readonly cluster: ClusterName;
  readonly seed: number;
};

/**
 * Simulates the servers of one AtomicCluster with the Raft group model, for pods on a real API
 * server. The model's invariant checker observes it.
 */
export class FakeServerProcesses implements CheckedWorld, FakeProcesses {
  readonly group: RaftGroup;
  readonly checker: SafetyChecker;
  readonly nodes: FakeNodes;
  readonly jobs: FakeJobPods;
  readonly disks: Disk[] = [];
  readonly respondedAtMs = new Map<string, number>();
  nowMs = 0;
  stuckAtMs = -Infinity;
  readonly #view: ClusterView;
  readonly #cluster: ClusterName;
  readonly #random: SimulationRandom;
  /** Keyed by the UID of the claim. */
  readonly #disksOfClaims = new Map<string, Disk>();
  readonly #afterStep: (() => void)[] = [];
  #leaderlessSinceMs = 0;

  constructor({ api, view, cluster, seed }: FakeServerProcessesOptions) {
    this.#view = view;
    this.#cluster = cluster;
    this.#random = new SimulationRandom(seed, 'group');
    this.group = new RaftGroup(this.#random);
    this.checker = new SafetyChecker(this);
    const { pods, claims } = view;
    const { namespace } = cluster;
    this.nodes = new FakeNodes({ api, namespace, pods, claims, processes: this });
    this.jobs = new FakeJobPods(api, view, cluster);
  }

  get objects(): CheckedWorld['objects'] {
    const key = keyText(this.#cluster);
    const cluster = this.#view.clusters.get(key);
    const set = this.#view.sets.get(key);
    // Images and claims only matter to the checks of volume expansion, which is not simulated here.
    const image = '';
    return {
      claims: [],
      cluster: cluster && { spec: atomicClusterSpecSchema.parse(cluster.spec) },
      set: set && { replicas: set.spec?.replicas ?? 1, image },
      pods: this.nodes.pods().flatMap((pod) => {
        const ordinal = this.#ordinalOf(pod);
        const deleting = pod.metadata.deletionTimestamp !== undefined;
        return ordinal === undefined ? [] : [{ ordinal, image, deleting }];
      }),
    };
  }

  /** Advances the nodes and the group by one step, if a step is due. */
  step(nowMs: number): void {
    if (nowMs - this.nowMs < STEP_MS) return;
    this.nowMs = nowMs;
    void this.nodes.sync();
    void this.jobs.sync();
    this.#endDisks();
    const reachable = this.participating();
    if (this.#random.chance(WRITE_PROBABILITY)) this.group.write(reachable);
    this.group.step(reachable, nowMs);
    if (reachable.some((one) => this.group.isConfirmed(one, reachable))) {
      this.#leaderlessSinceMs = nowMs;
    }
    if (nowMs - this.#leaderlessSinceMs > STUCK_MS) this.stuckAtMs = nowMs;
    for (const { disk } of reachable) this.respondedAtMs.set(disk.incarnation, nowMs);
    this.checker.checkInvariants();
    for (const waiter of this.#afterStep.splice(0)) waiter();
  }

  /** Resolves after the next step. */
  stepped(): Promise<void> {
    return new Promise((resolve) => {
      this.#afterStep.push(resolve);
    });
  }

  participating(): Server[] {
    return this.nodes.pods().flatMap(({ metadata }) => this.group.get(metadata.uid ?? '') ?? []);
  }

  diskOf(incarnation: string): Disk | undefined {
    return this.disks.find((disk) => disk.incarnation === incarnation && !disk.lost);
  }

  isIntact(incarnation: string): boolean {
    return this.diskOf(incarnation) !== undefined;
  }

  start(pod: PodObject, claimUid: string): boolean {
    const ordinal = this.#ordinalOf(pod);
    if (ordinal === undefined) return false;
    const disk = this.#disksOfClaims.get(claimUid) ?? this.#newDisk(claimUid);
    this.group.start(pod.metadata.uid ?? '', ordinal, disk, this.nowMs);
    const server = this.group.get(pod.metadata.uid ?? '');
    if (server !== undefined && this.jobs.staged.has(claimUid)) this.#restore(server, claimUid);
    return true;
  }

  #restore(server: Server, claimUid: string): void {
    const clusterId = this.jobs.staged.get(claimUid);
    this.jobs.staged.delete(claimUid);
    if (clusterId === undefined) this.checker.violations.push('a server has a partial restore');
    else this.group.bootstrap(server, clusterId, this.nowMs);
  }

  stop(podUid: string): void {
    this.group.stop(podUid);
  }

  runs(podUid: string): boolean {
    return this.group.get(podUid) !== undefined;
  }

  isReady(podUid: string): boolean {
    return this.group.get(podUid)?.disk.joined ?? false;
  }

  /**
   * Wipes a member's disk and restarts its server. Returns false if the group would not survive the
   * loss.
   */
  loseDiskOf(ordinal: number): boolean {
    const server = this.#serverOf(ordinal);
    const lost = [...this.#disksOfClaims].find(([, disk]) => disk === server?.disk);
    if (server === undefined || lost === undefined) return false;
    const [claimUid, disk] = lost;
    if (!this.checker.survivesLossOf([disk])) return false;
    disk.lost = true;
    this.#newDisk(claimUid);
    this.group.stop(server.podUid);
    return true;
  }

  /** Requests a leadership transfer. Returns whether the member is now the leader. */
  transferLeadership(ordinal: number): boolean {
    const leader = this.participating().find(({ leads }) => leads);
    try {
      if (leader !== undefined) this.group.transfer(leader, ordinal, this.participating());
    } catch (error) {
      if (!(error instanceof Rejected)) throw error;
    }
    return this.#serverOf(ordinal)?.leads ?? false;
  }

  #serverOf(ordinal: number): Server | undefined {
    return this.participating().find((one) => one.ordinal === ordinal);
  }

  /**
   * Returns the server in the pod with this IP address.
   * @throws MembershipError if there is none.
   */
  at(ip: string): Server {
    const pod = this.nodes.pods().find(({ status }) => status?.podIP === ip);
    const server = this.group.get(pod?.metadata.uid ?? '');
    if (server === undefined) throw rejection('UNAVAILABLE', `${ip} cannot be reached`);
    return server;
  }

  statusOf(server: Server): ReplicaStatus {
    const { disk, ordinal, leads } = server;
    const { incarnation, lineage, clusterId, joined, term, tail, knownCommit } = disk;
    const follows = joined ? 'FOLLOWER' : 'UNINITIALIZED';
    return GetStatusResponse.fromPartial({
      peerId: peerId(this.#cluster, ordinal),
      state: leads ? 'LEADER' : follows,
      incarnation,
      lineage,
      clusterId,
      joined,
      term,
      committedIndex: knownCommit,
      lastIndex: tail?.index ?? 0,
      ...(tail !== undefined && this.#configurationOf(tail, knownCommit)),
      followers: leads ? this.#followersOf(server) : [],
      version: 'fake',
    });
  }

  #configurationOf(tail: Entry, commitIndex: number): Partial<ReplicaStatus> {
    const { voters, outgoing, index, fence } = tail.configuration;
    const peersOf = (some: Configuration['voters']): string[] =>
      [...some.keys()].map((ordinal) => peerId(this.#cluster, ordinal));
    let committed = tail;
    while (committed.parent !== undefined && committed.configuration.index > commitIndex)
      committed = committed.parent;
    return {
      peers: peersOf(voters),
      outgoingPeers: outgoing === undefined ? [] : peersOf(outgoing),
      configurationIndex: index,
      fence,
      committedConfigurationIndex: committed.configuration.index,
    };
  }

  #followersOf({ disk, ordinal: own, contacts, change }: Server): ReplicaStatus['followers'] {
    const bound = disk.tail?.configuration.voters ?? new Map<number, string>();
    const others = [...new Set([...bound.keys(), ...(change?.added ?? [])])];
    return others
      .filter((ordinal) => ordinal !== own)
      .map((ordinal) => {
        const contact = contacts.get(ordinal);
        const matchIndex = contact?.matchIndex ?? 0;
        return {
          peerId: peerId(this.#cluster, ordinal),
          incarnation: bound.get(ordinal) || (contact?.incarnation ?? ''),
          voter: bound.has(ordinal),
          matchIndex,
          nextIndex: matchIndex + 1,
          lastContactMs: contact === undefined ? -1 : this.nowMs - contact.atMs,
          installingSnapshot: false,
          readonly: false,
        };
      });
  }

  #ordinalOf({ metadata }: PodObject): number | undefined {
    return ordinalOf(this.#cluster.name, metadata.name);
  }

  #newDisk(claimUid: string): Disk {
    const disk: Disk = {
      id: `disk${String(this.disks.length + 1)}`,
      node: undefined,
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
    this.#disksOfClaims.set(claimUid, disk);
    return disk;
  }

  /** Marks the disks of deleted claims as lost. */
  #endDisks(): void {
    const claims = this.#view.claims.byIndex(this.#cluster.namespace);
    const kept = new Set(claims.map(({ metadata }) => metadata.uid));
    for (const [claimUid, disk] of this.#disksOfClaims) if (!kept.has(claimUid)) disk.lost = true;
  }
}

/** Returns the error for a request that was rejected or not delivered, and so had no effect. */
export function rejection(code: string, message: string): MembershipError {
  return new MembershipError(code, message, { number: 1, outcome: 'notProposed' });
}
