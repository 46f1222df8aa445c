import type { ReplicaStatus } from '../../../client/index.ts';
import { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { ConnectReplica, Replica } from '../../../operator/observation/replicas.ts';
import { PORTS, peerId, podName, type ClusterName } from '../../../operator/resources/names.ts';
import { diskHistory, hasVoter, type FakeDisk, type FakeHistory } from './fake-history.ts';
import { FakeResets } from './fake-resets.ts';

/** What a server on an empty disk says. */
const EMPTY = GetStatusResponse.decode(new Uint8Array());
const CONTACT_MS = 100;
const SILENT_MS = 60_000;

/**
 * Servers of many clusters, in memory: whatever an operator asks of a leader happens at once, and
 * every member that is heard is up to date. Nobody is elected: who leads stays until a test says
 * otherwise, and has a word only with a quorum behind it. Counts the calls.
 */
export class FakeMembers {
  /** By peer: one that is started again finds what it had. */
  readonly #disks = new Map<string, FakeDisk>();
  readonly #peers = new Map<string, string>();
  readonly #resets = new FakeResets((peer) => this.#disks.get(peer));
  /** Pods whose servers do not answer anybody. */
  readonly silent = new Set<string>();
  calls = 0;

  /** A server answers at `ip`; on an empty disk if it never had another. */
  start(ip: string, cluster: ClusterName, ordinal: number): void {
    const peer = peerId(cluster, ordinal);
    if (!this.#disks.has(peer)) this.#format(cluster, ordinal, '');
    this.#peers.set(ip, peer);
  }

  /** What a member held is gone; its server goes on with an empty disk. */
  loseDisk(cluster: ClusterName, ordinal: number): void {
    this.#format(cluster, ordinal, '-anew');
  }

  #format({ namespace, name }: ClusterName, ordinal: number, suffix: string): void {
    const pod = podName(name, ordinal);
    const peer = peerId({ namespace, name }, ordinal);
    const empty = { history: undefined, reset: undefined, damage: '' };
    this.#disks.set(peer, { pod, peer, incarnation: `disk-of-${pod}${suffix}`, ...empty });
  }

  /** Another member comes to lead. */
  lead(cluster: ClusterName, ordinal: number): void {
    const { history } = this.disk(cluster, ordinal);
    if (history === undefined) return;
    history.leader = peerId(cluster, ordinal);
    history.term++;
  }

  disk(cluster: ClusterName, ordinal: number): FakeDisk {
    const disk = this.#disks.get(peerId(cluster, ordinal));
    if (disk === undefined) throw new Error(`no server ${String(ordinal)} was ever started`);
    return disk;
  }

  readonly connect: ConnectReplica = (address) => {
    const peer = this.#peers.get(address.replace(`:${String(PORTS.grpc)}`, ''));
    if (peer === undefined) throw new Error(`no server was started at ${address}`);
    return this.#replica(peer);
  };

  #replica(peer: string): Replica {
    /** Every call of a server begins with this. */
    const disk = (): FakeDisk => {
      this.calls++;
      const found = this.#disks.get(peer);
      if (found === undefined || this.silent.has(found.pod)) throw new Error('it does not answer');
      return found;
    };
    const answer = <T>(make: (own: FakeDisk) => T): Promise<T> =>
      Promise.resolve().then(() => make(disk()));
    const lead = (change: (history: FakeHistory) => void): Promise<void> =>
      answer(({ history }) => {
        if (history?.leader !== peer) throw new Error(`${peer} does not lead`);
        change(history);
      });
    return {
      status: ({ linearizable }) => answer((own) => this.#statusOf(own, linearizable)),
      bootstrap: (_, clusterId) =>
        answer((own) => {
          own.history = diskHistory(own, clusterId);
        }),
      joinFresh: () => Promise.reject(new Error('no disk here was a member before')),
      claimOperator: ({ fence }) =>
        lead((history) => {
          history.fence = fence ?? 0;
          history.index++;
          history.configurationIndex = history.index;
        }),
      changePeers: (peers) =>
        lead((history) => {
          this.#changePeers(history, peers);
        }),
      transferLeader: (to) =>
        lead((history) => {
          history.leader = to;
          history.term++;
        }),
      shownCertificate: () => Promise.resolve(undefined),
      replica: () => answer((own) => this.#resets.report(own)),
      prepareReset: (plan) =>
        answer((own) => {
          this.#resets.prepare(own, plan);
        }),
      resetStep: (step, { planHash }) =>
        answer((own) => {
          this.#resets.step(own, step, planHash);
        }),
      [Symbol.dispose]: () => undefined,
    };
  }

  #changePeers(history: FakeHistory, peers: readonly string[]): void {
    const voters = peers.map((peer) => {
      const disk = this.#disks.get(peer);
      if (disk !== undefined && !history.voters.has(peer)) disk.history = history;
      return [peer, history.voters.get(peer) ?? disk?.incarnation ?? ''] as const;
    });
    history.voters = new Map(voters);
    history.index++;
    history.configurationIndex = history.index;
  }

  #statusOf(disk: FakeDisk, linearizable: boolean): ReplicaStatus {
    const { peer, incarnation, history, reset } = disk;
    const own = { peerId: peer, incarnation, formatVersion: 1, version: '1.0.0', firstIndex: 1 };
    if (history === undefined || !hasVoter(history, disk)) {
      return { ...EMPTY, ...own, state: 'UNINITIALIZED' };
    }
    const followers = [...history.voters.keys()]
      .filter((one) => one !== peer)
      .map((one) => this.#followerOf(history, one));
    const heard = followers.filter(({ lastContactMs }) => lastContactMs === CONTACT_MS);
    const leads = history.leader === peer && reset?.phase !== 'PREPARED';
    if (linearizable && !(leads && (heard.length + 1) * 2 > history.voters.size)) {
      throw new Error(`${peer} has no quorum behind it`);
    }
    const { leader, term, fence, lineage, clusterId, configurationIndex, index } = history;
    return {
      ...EMPTY,
      ...own,
      joined: true,
      peers: [...history.voters.keys()],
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
    };
  }

  #followerOf(history: FakeHistory, peer: string): ReplicaStatus['followers'][number] {
    const disk = this.#disks.get(peer);
    const isHeard =
      disk?.history === history && hasVoter(history, disk) && !this.silent.has(disk.pod);
    return {
      peerId: peer,
      incarnation: history.voters.get(peer) ?? '',
      voter: true,
      matchIndex: history.index,
      nextIndex: history.index + 1,
      lastContactMs: isHeard ? CONTACT_MS : SILENT_MS,
      installingSnapshot: false,
      readonly: false,
    };
  }
}
