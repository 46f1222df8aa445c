import type { ReplicaStatus } from '../../../client/index.ts';
import { GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { ConnectReplica, Replica } from '../../../operator/observation/replicas.ts';
import { PORTS, peerId, podName, type ClusterName } from '../../../operator/resources/names.ts';
import { diskHistory, hasVoter, type FakeDisk, type FakeHistory } from './fake-history.ts';
import { FakeResets } from './fake-resets.ts';

/** The status of a server with an empty disk. */
const EMPTY = GetStatusResponse.decode(new Uint8Array());
const CONTACT_MS = 100;
const SILENT_MS = 60_000;

/**
 * In-memory servers for any number of clusters. A leader executes each request immediately, and
 * every reachable member is up to date. There are no elections: the leader stays until a test
 * changes it, and confirms a linearizable status only with a quorum. Counts the calls.
 */
export class FakeMembers {
  /** Disks by peer ID, so that a restarted server keeps its data. */
  readonly #disks = new Map<string, FakeDisk>();
  readonly #peers = new Map<string, string>();
  readonly #resets = new FakeResets((peer) => this.#disks.get(peer));
  /** Pods whose servers are unreachable, both for the operator and for their peers. */
  readonly silent = new Set<string>();
  calls = 0;

  /** Starts a server at `ip`, with an empty disk if the member has none yet. */
  start(ip: string, cluster: ClusterName, ordinal: number): void {
    const peer = peerId(cluster, ordinal);
    if (!this.#disks.has(peer)) this.#format(cluster, ordinal, '');
    this.#peers.set(ip, peer);
  }

  /** Replaces a member's disk with an empty one. */
  loseDisk(cluster: ClusterName, ordinal: number): void {
    this.#format(cluster, ordinal, '-replaced');
  }

  #format({ namespace, name }: ClusterName, ordinal: number, suffix: string): void {
    const pod = podName(name, ordinal);
    const peer = peerId({ namespace, name }, ordinal);
    const empty = { history: undefined, reset: undefined, damage: '' };
    this.#disks.set(peer, { pod, peer, incarnation: `disk-of-${pod}${suffix}`, ...empty });
  }

  /** Makes a member the leader in a new term. */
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
    /** Counts the call and returns the server's disk. Throws if the server is unreachable. */
    const disk = (): FakeDisk => {
      this.calls++;
      const found = this.#disks.get(peer);
      if (found === undefined || this.silent.has(found.pod))
        throw new Error('the server is not responding');
      return found;
    };
    const answer = <T>(make: (own: FakeDisk) => T): Promise<T> =>
      Promise.resolve().then(() => make(disk()));
    const lead = (change: (history: FakeHistory) => void): Promise<void> =>
      answer(({ history }) => {
        if (history?.leader !== peer) throw new Error(`${peer} is not the leader`);
        change(history);
      });
    return {
      status: ({ linearizable }) => answer((own) => this.#statusOf(own, linearizable)),
      bootstrap: (_, clusterId) =>
        answer((own) => {
          own.history = diskHistory(own, clusterId);
        }),
      joinFresh: () => Promise.reject(new Error('joinFresh is not supported by this fake')),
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
      throw new Error(`${peer} is not a leader with a quorum`);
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
