import { MembershipError, type ReplicaStatus } from '../../../client/admin/index.ts';
import type { SequenceStatus } from '../../../common/counters/sequences.ts';
import { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { usersRevisionOf } from '../../../common/security/users-file.ts';
import type { ConnectReplica, Replica } from '../../../operator/observation/group/replicas.ts';
import { PORTS, peerId, podName, type ClusterName } from '../../../operator/api/names.ts';
import { bootstrapGroup, hasVoter, type FakeDisk, type FakeGroup } from './fake-member-state.ts';
import { FakeResets } from './fake-resets.ts';

/** The status of a server with an empty disk. */
const EMPTY = GetStatusResponse.decode(new Uint8Array());
const BLANK = { group: undefined, reset: undefined, corruption: '' };
const CONTACT_MS = 100;
const NO_CONTACT_MS = 60_000;

/** A set that reports its changes. */
class WatchedSet extends Set<string> {
  readonly #changed: () => void;

  constructor(changed: () => void) {
    super();
    this.#changed = changed;
  }

  override add(value: string): this {
    super.add(value);
    this.#changed();
    return this;
  }

  override delete(value: string): boolean {
    const wasPresent = super.delete(value);
    this.#changed();
    return wasPresent;
  }

  override clear(): void {
    super.clear();
    this.#changed();
  }
}

/**
 * In-memory servers for any number of clusters. A leader executes each request immediately, and
 * every reachable member is up to date. The leader stays until a test changes it or calls
 * `elect`, and confirms a linearizable status only with a quorum. Counts the calls.
 */
export class FakeMembers {
  /** Disks by peer ID, so that a restarted server keeps its data. */
  readonly #disks = new Map<string, FakeDisk>();
  readonly #peers = new Map<string, string>();
  /** Peers that have restarted since their leader last listed the rules. */
  readonly #restarted = new Set<string>();
  /** Peers whose pods are gone. */
  readonly #stopped = new Set<string>();
  readonly #resets = new FakeResets((peer) => this.#disks.get(peer));
  /** Pods whose servers are unreachable, both for the operator and for their peers. */
  readonly silent: Set<string> = new WatchedSet(() => {
    this.onChange();
  });
  /** Runs when the readiness of servers may have changed: in the cluster of `peer`, or in any. */
  onChange: (peer?: string) => void = () => undefined;
  /** Returns the error of a call that cannot reach a pod or log in. Its peers are unaffected. */
  refusalOf: (pod: string, authSecret: string) => Error | undefined = () => undefined;
  /** The problems that each server reports, by pod name. */
  readonly problems = new Map<string, ReplicaStatus['problems']>();
  /** Returns the text of the users file that a pod has mounted. */
  usersFileOf: (pod: string) => string = () => '';
  /** Returns the version that a pod's server reports. */
  versionOf: (pod: string) => string = () => '1.0.0';
  /** Returns whether the servers of two pods accept each other's connections. */
  areCompatible: (pod: string, other: string) => boolean = () => true;
  /** The budget that every member reports. */
  memoryBudgetBytes: number | undefined;
  /** The size of the keys that every member reports. */
  usedBytes: number | undefined = 0;
  /** The rules that every leader lists. */
  sequences: readonly SequenceStatus[] = [];
  /** Pods on which the calls about sequences and raises fail. */
  readonly failingSequences = new Set<string>();
  /** If set, the calls about sequences and raises fail with it. */
  sequenceFailure: Error | undefined;
  /** The prefixes that match no counter. */
  readonly unusedPrefixes = new Set<string>();
  calls = 0;
  /** Runs before each step of a reset, which fails if it throws. */
  beforeReset: (step: string) => void = () => undefined;
  /** Makes a change of the voters, so that a test can look before and after it. */
  aroundChange: (change: () => void) => void = (change) => {
    change();
  };

  /** Starts a server at `ip`, with an empty disk if the member has none yet. */
  start(ip: string, cluster: ClusterName, ordinal: number): void {
    const peer = peerId(cluster, ordinal);
    if (!this.#disks.has(peer)) this.#format(cluster, ordinal, '');
    this.#peers.set(ip, peer);
    this.#stopped.delete(peer);
    this.restart(cluster, ordinal);
  }

  /** Stops a server until the next `start`. */
  stop(peer: string): void {
    this.#stopped.add(peer);
  }

  /** Gives each group that lacks a leader a new one, if a quorum of its voters can vote. */
  elect(): void {
    for (const { group } of this.#disks.values()) {
      if (group === undefined || this.#participates(group, group.leader)) continue;
      const active = [...group.voters.keys()].filter((one) => this.#participates(group, one));
      if (active.length * 2 <= group.voters.size) continue;
      group.leader = active[0] ?? '';
      group.term++;
    }
  }

  /** Restarts a server in its pod. If a majority does so together, the leader closes the rules. */
  restart(cluster: ClusterName, ordinal: number): void {
    const { peer, group } = this.disk(cluster, ordinal);
    if (group !== undefined) this.#restarted.add(peer);
  }

  #checkContinuity({ voters }: FakeGroup): void {
    const restarted = [...voters.keys()].filter((peer) => this.#restarted.has(peer));
    for (const peer of restarted) this.#restarted.delete(peer);
    if (restarted.length * 2 > voters.size) this.#closeRules();
  }

  #closeRules(): void {
    const token = `token-${String(this.calls)}`;
    this.sequences = this.sequences.map((rule) => ({ ...rule, state: 'closed', token }));
  }

  /** Gives a member the disk that a restore prepares: it is the only voter of a new group. */
  restoreDisk(cluster: ClusterName, ordinal: number, clusterId: string): void {
    this.#format(cluster, ordinal, '-restored');
    const disk = this.disk(cluster, ordinal);
    disk.group = { ...bootstrapGroup(disk, clusterId), lineage: `restored-as-${clusterId}` };
  }

  /** Replaces a member's disk with an empty one. */
  loseDisk(cluster: ClusterName, ordinal: number): void {
    this.#erase(this.disk(cluster, ordinal));
  }

  #erase({ pod, peer, incarnation }: FakeDisk): void {
    this.#disks.set(peer, { pod, peer, incarnation: `${incarnation}-replaced`, ...BLANK });
  }

  #format({ namespace, name }: ClusterName, ordinal: number, suffix: string): void {
    const pod = podName(name, ordinal);
    const peer = peerId({ namespace, name }, ordinal);
    this.#disks.set(peer, { pod, peer, incarnation: `disk-of-${pod}${suffix}`, ...BLANK });
  }

  /** Makes a member the leader in a new term. */
  lead(cluster: ClusterName, ordinal: number): void {
    const { group } = this.disk(cluster, ordinal);
    if (group === undefined) return;
    group.leader = peerId(cluster, ordinal);
    group.term++;
    this.onChange(group.leader);
  }

  /** Returns whether a server passes its readiness probe: it has a leader with a quorum. */
  isReady(peer: string): boolean {
    const group = this.#disks.get(peer)?.group;
    if (group === undefined) return false;
    const active = [...group.voters.keys()].filter((one) => this.#participates(group, one));
    const hasLeader = active.includes(group.leader) && active.length * 2 > group.voters.size;
    return hasLeader && active.includes(peer);
  }

  /** Returns whether a server still has the data of a group that has removed it. */
  isRemoved(peer: string): boolean {
    const group = this.#disks.get(peer)?.group;
    return group !== undefined && !group.voters.has(peer);
  }

  #participates(group: FakeGroup, peer: string): boolean {
    return this.#isReachable(group, peer) && this.#disks.get(peer)?.reset?.phase !== 'PREPARED';
  }

  disk(cluster: ClusterName, ordinal: number): FakeDisk {
    const disk = this.#disks.get(peerId(cluster, ordinal));
    if (disk === undefined) throw new Error(`no server ${String(ordinal)} was ever started`);
    return disk;
  }

  readonly connect: ConnectReplica = (address, authSecret) => {
    const peer = this.#peers.get(address.replace(`:${String(PORTS.grpc)}`, ''));
    if (peer === undefined) throw new Error(`no server was started at ${address}`);
    return this.#replica(peer, authSecret);
  };

  #replica(peer: string, authSecret: () => string): Replica {
    /** Counts the call and returns the server's disk. Throws if the server is unreachable. */
    const disk = (): FakeDisk => {
      this.calls++;
      const found = this.#disks.get(peer);
      if (found === undefined || this.silent.has(found.pod) || this.#stopped.has(peer))
        throw new Error('the server is not responding');
      const refusal = this.refusalOf(found.pod, authSecret());
      if (refusal !== undefined) throw refusal;
      return found;
    };
    const respond = <T>(make: (own: FakeDisk) => T): Promise<T> =>
      Promise.resolve().then(() => {
        const result = make(disk());
        this.onChange(peer);
        return result;
      });
    const lead = (change: (group: FakeGroup) => void): Promise<void> =>
      respond(({ group }) => {
        if (group?.leader !== peer) throw new Error(`${peer} is not the leader`);
        change(group);
      });
    const aboutSequences = <T>(make: (own: FakeDisk) => T): Promise<T> =>
      respond((own) => {
        if (this.failingSequences.has(own.pod)) throw new Error('its disk is full');
        if (this.sequenceFailure !== undefined) throw this.sequenceFailure;
        return make(own);
      });
    return {
      usedBytes: () => respond(() => this.usedBytes),
      listSequences: () =>
        aboutSequences(({ group }) => {
          if (group !== undefined) this.#checkContinuity(group);
          return [...this.sequences];
        }),
      closeSequences: () =>
        aboutSequences(() => {
          this.#closeRules();
        }),
      prepareReopening: ({ lineage, raises, requireMatch }) =>
        aboutSequences((own) => {
          const isReadOnly = own.reset?.phase === 'COMMITTED' && own.group?.lineage === lineage;
          if (!isReadOnly) throw new Error(`no reset to ${lineage} waits for its reopening`);
          if (
            requireMatch === true &&
            raises.some(({ prefix }) => this.unusedPrefixes.has(prefix))
          ) {
            throw new MembershipError('EINVAL', 'no counter starts with it', {
              number: 22,
              outcome: 'notProposed',
            });
          }
          own.raises = raises;
        }),
      status: ({ linearizable }) => respond((own) => this.#statusOf(own, linearizable)),
      bootstrap: (_, clusterId) =>
        respond((own) => {
          own.group = bootstrapGroup(own, clusterId);
        }),
      joinFresh: (_, { oldIncarnation }) =>
        respond((own) => {
          if (own.incarnation !== oldIncarnation) throw new Error(`${peer} has another disk`);
          this.#erase(own);
        }),
      claimOperator: ({ fence }) =>
        lead((group) => {
          group.fence = fence ?? 0;
          group.index++;
          group.configurationIndex = group.index;
        }),
      addPeer: (added) =>
        lead((group) => {
          this.#changePeers(group, [...group.voters.keys(), added]);
        }),
      removePeer: (removed) =>
        lead((group) => {
          this.#changePeers(
            group,
            [...group.voters.keys()].filter((one) => one !== removed),
          );
        }),
      changePeers: (peers) =>
        lead((group) => {
          this.#changePeers(group, peers);
        }),
      transferLeader: (to) =>
        lead((group) => {
          group.leader = to;
          group.term++;
        }),
      shownCertificate: () => Promise.resolve(undefined),
      handshakeFailure: () => Promise.resolve(undefined),
      replica: () => respond((own) => this.#resets.report(own)),
      prepareReset: (plan) =>
        respond((own) => {
          this.beforeReset('prepare');
          this.#resets.prepare(own, plan);
        }),
      resetStep: (step, { planHash }) =>
        respond((own) => {
          this.beforeReset(step);
          this.#resets.step(own, step, planHash);
        }),
      [Symbol.dispose]: () => undefined,
    };
  }

  #changePeers(group: FakeGroup, peers: readonly string[]): void {
    this.aroundChange(() => {
      this.#setVoters(group, peers);
      this.onChange(group.leader);
    });
  }

  #setVoters(group: FakeGroup, peers: readonly string[]): void {
    const voters = peers.map((peer) => {
      const disk = this.#disks.get(peer);
      if (disk !== undefined && !group.voters.has(peer)) disk.group = group;
      return [peer, group.voters.get(peer) ?? disk?.incarnation ?? ''] as const;
    });
    const removed = [...group.voters.keys()].filter((peer) => !peers.includes(peer));
    group.voters = new Map(voters);
    // A leader that removes itself hands over to a remaining voter.
    if (!group.voters.has(group.leader)) group.leader = peers[0] ?? '';
    group.index++;
    group.configurationIndex = group.index;
    // A removed member keeps its data, but hears no more from the group.
    for (const disk of removed.map((peer) => this.#disks.get(peer))) {
      if (disk?.group === group) disk.group = { ...group, leader: '' };
    }
  }

  #statusOf(disk: FakeDisk, linearizable: boolean): ReplicaStatus {
    const { peer, incarnation, group, reset } = disk;
    const own = {
      peerId: peer,
      incarnation,
      formatVersion: 1,
      version: this.versionOf(disk.pod),
      firstIndex: 1,
      usersRevision: usersRevisionOf(this.usersFileOf(disk.pod)),
      memoryBudgetBytes: this.memoryBudgetBytes,
    };
    if (group === undefined) {
      return { ...EMPTY, ...own, state: 'UNINITIALIZED' };
    }
    const followers = [...group.voters.keys()]
      .filter((one) => one !== peer)
      .map((one) => this.#followerOf(group, one));
    const reachable = followers.filter(({ lastContactMs }) => lastContactMs === CONTACT_MS);
    const leads = group.leader === peer && reset?.phase !== 'PREPARED';
    if (linearizable && !(leads && (reachable.length + 1) * 2 > group.voters.size)) {
      throw new Error(`${peer} is not a leader with a quorum`);
    }
    const { leader, term, fence, lineage, clusterId, configurationIndex, index } = group;
    return {
      ...EMPTY,
      ...own,
      joined: true,
      peers: [...group.voters.keys()],
      term,
      fence,
      lineage,
      clusterId,
      leaderId: leader,
      configurationIndex,
      committedIndex: index,
      knownAppliedIndex: index,
      lastIndex: index,
      diskIndex: index,
      committedConfigurationIndex: configurationIndex,
      state: leads ? 'LEADER' : 'FOLLOWER',
      followers: leads ? followers : [],
      problems: this.problems.get(disk.pod) ?? [],
    };
  }

  #isReachable(group: FakeGroup, peer: string): boolean {
    const disk = this.#disks.get(peer);
    return (
      disk?.group === group &&
      hasVoter(group, disk) &&
      !this.silent.has(disk.pod) &&
      !this.#stopped.has(peer) &&
      this.areCompatible(disk.pod, this.#disks.get(group.leader)?.pod ?? '')
    );
  }

  #followerOf(group: FakeGroup, peer: string): ReplicaStatus['followers'][number] {
    return {
      peerId: peer,
      incarnation: group.voters.get(peer) ?? '',
      voter: true,
      matchIndex: group.index,
      nextIndex: group.index + 1,
      lastContactMs: this.#isReachable(group, peer) ? CONTACT_MS : NO_CONTACT_MS,
      installingSnapshot: false,
      readonly: false,
    };
  }
}
