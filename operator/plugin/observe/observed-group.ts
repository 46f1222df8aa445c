import type { ReplicaStatus } from '../../../client/index.ts';
import { GetReplicaResponse, GetStatusResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { MemberState } from '../../api/atomic-cluster.ts';
import { quorumOf } from '../../api/voters.ts';
import { hasResponded } from '../../observation/group/group-view.ts';
import type { AtomicClusterObject, PodObject } from '../../observation/kubernetes-objects.ts';
import {
  addressOf,
  Replicas,
  unusableDisk,
  type Replica,
} from '../../observation/group/replicas.ts';
import { ordinalOf, ordinalOfPeer, peerId, podName, type ClusterName } from '../../api/names.ts';
import type { Page, PageMember } from '../kube/status-page.ts';

/** Placeholder incarnation for a voter whose disk the operator reports as lost. */
const LOST_DISK = 'lost';
const NO_CONTACT = -1;

type Progress = Pick<
  NonNullable<PageMember['status']>,
  'joined' | 'lastIndex' | 'committedIndex' | 'appliedIndex'
>;
type Disk = Pick<
  ReplicaStatus,
  | 'incarnation'
  | 'clusterId'
  | 'lineage'
  | 'joined'
  | 'lastIndex'
  | 'committedIndex'
  | 'knownAppliedIndex'
>;

const EMPTY_STATUS = GetStatusResponse.decode(new Uint8Array());
const EMPTY_REPORT = GetReplicaResponse.decode(new Uint8Array());
/** Member states in which the server does not return its status. */
const UNRESPONSIVE_STATES: readonly MemberState['state'][] = [
  'Pending',
  'Unreachable',
  'DiskCorrupt',
];

/**
 * Returns read-only replicas backed by the servers' status pages and completed from the
 * AtomicCluster status. If no page was read, they use that status alone. Calls that would change a
 * server are rejected.
 */
export function observedReplicas(
  cluster: AtomicClusterObject,
  pods: readonly PodObject[],
  pages: ReadonlyMap<number, Page>,
): Replicas {
  const { name, namespace = '' } = cluster.metadata;
  const group = new ObservedGroup({ namespace, name }, cluster, pages);
  const ordinals = new Map(
    pods.map(({ metadata, status }) => [
      addressOf(status?.podIP ?? ''),
      ordinalOf(name, metadata.name),
    ]),
  );
  return new Replicas({ namespace, name }, (address) =>
    readOnlyReplica(group, ordinals.get(address)),
  );
}

function readOnlyReplica(group: ObservedGroup, ordinal: number | undefined): Replica {
  const corrupt = ordinal === undefined ? undefined : group.corruptDisk(ordinal);
  const reject = (): Promise<never> =>
    Promise.reject(new Error("the plugin's read-only replica has no result for this call"));
  return {
    status: ({ linearizable }) => {
      const status = ordinal === undefined ? undefined : group.statusOf(ordinal, linearizable);
      if (status !== undefined) return Promise.resolve(status);
      return corrupt === undefined ? reject() : Promise.reject(unusableDisk(corrupt.corruption));
    },
    replica: () => (corrupt === undefined ? reject() : Promise.resolve(corrupt)),
    bootstrap: reject,
    joinFresh: reject,
    claimOperator: reject,
    addPeer: reject,
    removePeer: reject,
    changePeers: reject,
    shownCertificate: reject,
    handshakeFailure: reject,
    transferLeader: reject,
    prepareReset: reject,
    resetStep: reject,
    prepareReopening: reject,
    listSequences: reject,
    closeSequences: reject,
    [Symbol.dispose]: () => undefined,
  };
}

class ObservedGroup {
  readonly #name: ClusterName;
  readonly #cluster: AtomicClusterObject;
  readonly #pages: ReadonlyMap<number, Page>;
  /** The leader's page, or else a page with the highest term. */
  readonly #best: Page | undefined;
  readonly #leader: number | undefined;

  constructor(name: ClusterName, cluster: AtomicClusterObject, pages: ReadonlyMap<number, Page>) {
    this.#name = name;
    this.#cluster = cluster;
    this.#pages = pages;
    const named = ({ leader }: Page): number => (leader === null ? 0 : 1);
    const [newest] = [...pages.values()].sort((a, b) => b.term - a.term || named(b) - named(a));
    this.#leader = newest === undefined ? this.#recordedLeader() : this.#ordinalOf(newest.leader);
    this.#best = (this.#leader === undefined ? undefined : pages.get(this.#leader)) ?? newest;
  }

  /**
   * Returns a server's status. Returns undefined if the server is not responding, or if
   * `linearizable` is set and it is not a leader with a quorum.
   */
  statusOf(ordinal: number, linearizable: boolean): ReplicaStatus | undefined {
    if (!this.#responds(ordinal)) return undefined;
    const isLeader = ordinal === this.#leader;
    if (linearizable && !(isLeader && this.#hasQuorum())) return undefined;
    return {
      ...EMPTY_STATUS,
      ...this.#membership(),
      ...this.#diskOf(ordinal),
      peerId: peerId(this.#name, ordinal),
      version: this.#versionOf(ordinal),
      term: this.#best?.term ?? this.#cluster.status?.term ?? 0,
      state: isLeader ? 'LEADER' : 'FOLLOWER',
      followers: isLeader ? this.#followers() : [],
      ...this.#healthOf(ordinal),
    };
  }

  /** Returns the report that a server would give if the operator lists its disk as corrupt. */
  corruptDisk(ordinal: number): GetReplicaResponse | undefined {
    if (this.#recorded(ordinal)?.state !== 'DiskCorrupt') return undefined;
    const own = { peerId: peerId(this.#name, ordinal), incarnation: this.#incarnationOf(ordinal) };
    return { ...EMPTY_REPORT, ...own, corruption: 'the operator reports this disk as corrupt' };
  }

  #healthOf(ordinal: number): Pick<ReplicaStatus, 'problems' | 'unavailableVoters'> {
    const live = this.#live(ordinal)?.status;
    if (live !== undefined) {
      const { problems, unavailableVoters } = live;
      return { problems, unavailableVoters };
    }
    const { problems = [], state } = this.#recorded(ordinal) ?? {};
    return {
      problems: problems.map((problem) => ({ ...problem, peer: '' })),
      unavailableVoters: state === 'Participating' ? [] : [peerId(this.#name, ordinal)],
    };
  }

  #versionOf(ordinal: number): string {
    return this.#live(ordinal)?.activity?.version ?? this.#recorded(ordinal)?.version ?? '';
  }

  #responds(ordinal: number): boolean {
    if (this.#best !== undefined) return this.#live(ordinal)?.status !== undefined;
    const recorded = this.#recorded(ordinal);
    return recorded !== undefined && !UNRESPONSIVE_STATES.includes(recorded.state);
  }

  #membership(): Pick<
    ReplicaStatus,
    'peers' | 'outgoingPeers' | 'learners' | 'configurationIndex' | 'committedConfigurationIndex'
  > {
    const best = this.#best;
    const index = best?.configurationIndex ?? this.#cluster.status?.configurationIndex ?? 0;
    const inRole = (role: PageMember['role']): string[] =>
      (best?.members ?? []).filter((one) => one.role === role).map(({ peer }) => peer);
    return {
      peers: best === undefined ? this.#recordedVoters() : inRole('voter'),
      outgoingPeers: inRole('outgoing'),
      learners: inRole('learner'),
      configurationIndex: index,
      // During a membership change, the latest configuration (joint or new) is not committed yet.
      committedConfigurationIndex: best?.changing === true ? Math.max(0, index - 1) : index,
    };
  }

  #diskOf(ordinal: number): Disk {
    const { clusterID = '', lineage } = this.#cluster.status ?? {};
    const { joined, ...indexes } = this.#live(ordinal)?.status ?? this.#recordedProgress(ordinal);
    return {
      incarnation: this.#incarnationOf(ordinal),
      clusterId: joined ? clusterID : '',
      lineage: joined ? (lineage?.id ?? '') : '',
      joined,
      lastIndex: indexes.lastIndex,
      committedIndex: indexes.committedIndex,
      knownAppliedIndex: indexes.appliedIndex,
    };
  }

  #recordedProgress(ordinal: number): Progress {
    const recorded = this.#recorded(ordinal);
    // Without a leader, the operator records that state only for a disk that is empty.
    const isEmpty = recorded?.state === 'DiskLost' && this.#cluster.status?.leader === undefined;
    const joined = !isEmpty && (recorded?.votes === true || recorded?.state === 'Removed');
    const index = joined ? (this.#cluster.status?.watermark?.commitIndex ?? 0) : 0;
    return { joined, lastIndex: index, committedIndex: index, appliedIndex: index };
  }

  #followers(): ReplicaStatus['followers'] {
    const { peers, learners } = this.#membership();
    return [...peers, ...learners].flatMap((peer) => {
      const ordinal = this.#ordinalOf(peer);
      if (ordinal === undefined || ordinal === this.#leader) return [];
      const isLost = this.#recorded(ordinal)?.state === 'DiskLost';
      const matchIndex = this.#diskOf(ordinal).lastIndex;
      return [
        {
          peerId: peer,
          voter: peers.includes(peer),
          matchIndex,
          nextIndex: matchIndex + 1,
          incarnation: isLost ? LOST_DISK : this.#incarnationOf(ordinal),
          lastContactMs: this.#contactMs(ordinal),
          installingSnapshot: this.#bestEntry(ordinal)?.installingSnapshot ?? false,
          readonly: false,
        },
      ];
    });
  }

  #hasQuorum(): boolean {
    const voters = this.#membership().peers;
    const others = this.#followers().filter((one) => one.voter && hasResponded(one));
    return others.length + 1 >= quorumOf(voters.length);
  }

  /** Time since the member's last contact: from the leader's page, else from the recorded state. */
  #contactMs(ordinal: number): number {
    const leader = this.#leader;
    if (leader !== undefined && this.#pages.has(leader)) {
      return this.#bestEntry(ordinal)?.lastContactMs ?? NO_CONTACT;
    }
    return this.#recorded(ordinal)?.state === 'Participating' ? 0 : NO_CONTACT;
  }

  #bestEntry(ordinal: number): PageMember | undefined {
    return this.#best?.members.find(({ peer }) => this.#ordinalOf(peer) === ordinal);
  }

  /** Returns the member's entry on its own page, or else on another member's page. */
  #live(ordinal: number): PageMember | undefined {
    const own = this.#pages.get(ordinal)?.members.find(({ self }) => self);
    if (own !== undefined) return own;
    return [...this.#pages.values()]
      .flatMap(({ members }) => members)
      .find(({ peer, status }) => status !== undefined && this.#ordinalOf(peer) === ordinal);
  }

  #recorded(ordinal: number): MemberState | undefined {
    const name = podName(this.#name.name, ordinal);
    return this.#cluster.status?.members?.find((member) => member.name === name);
  }

  #incarnationOf(ordinal: number): string {
    return this.#recorded(ordinal)?.incarnation ?? `disk-of-${ordinal}`;
  }

  #recordedVoters(): string[] {
    const voters = (this.#cluster.status?.members ?? []).filter(({ votes }) => votes);
    return voters.flatMap(({ name }) => {
      const ordinal = ordinalOf(this.#name.name, name);
      return ordinal === undefined ? [] : [peerId(this.#name, ordinal)];
    });
  }

  #recordedLeader(): number | undefined {
    const { status } = this.#cluster;
    if (status?.leader === undefined) return undefined;
    return ordinalOf(this.#name.name, status.leader);
  }

  #ordinalOf(peer: string | null): number | undefined {
    return peer === null ? undefined : ordinalOfPeer(this.#name, peer);
  }
}
