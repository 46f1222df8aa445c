import type { ReservationInfo } from '../../common/counters/reservations.ts';
import type {
  RangeGrant,
  SequenceStatus,
  SequenceValue,
  SetResult,
} from '../../common/counters/sequences.ts';
import {
  AtomicServiceService,
  MaintenanceServiceService as MAINTENANCE,
  type BackupResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import {
  CliServiceService as CLI,
  type GetReplicaResponse,
  type GetStatusResponse,
  type ListPeersResponse,
} from '../../proto/gen/raft/v1/cli.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { ANY_PEER, peerAddress } from '../../common/model/peer-id.ts';
import { reservationOf } from '../../common/session/stream-pages.ts';
import {
  AdminCalls,
  nonEmptyPeersOf,
  peerOf,
  type MembershipClientOptions,
} from './admin-calls.ts';
import { listedRules, reopeningRequest, setResults, type Reopening } from './sequence-messages.ts';

/** The voters before and after a change. */
export type MembershipChange = {
  readonly oldPeers: readonly string[];
  readonly newPeers: readonly string[];
};

/** Optional preconditions of a membership change. */
export type Guard = {
  /** Rejects the change unless the last committed set of members has this log index. */
  readonly expectedConfigurationIndex?: number;
  /** Rejects the change if the group has accepted a higher number; see `claimOperator`. */
  readonly fence?: number;
  /** A retry with the same ID returns the first result and changes nothing. */
  readonly operationId?: string;
};

/** How many keys and reservations a keyspace holds, and how much memory it uses. */
export type KeyspaceInfo = {
  readonly name: string;
  readonly keys: number;
  readonly reservations: number;
  readonly usedBytes: number;
  /** Undefined if the keyspace shares the remainder of the memory budget. */
  readonly limitBytes: number | undefined;
};

/** @interface */
export type MemberStatus = GetStatusResponse;
/** @interface */
export type MemberList = ListPeersResponse;

const RESERVATIONS_PER_PAGE = 1_000;

/**
 * Administers one group. Offers braft's CLI functions (add_peer, change_peers, ...), plus learners,
 * bootstrap and disk inspection. Peers are given as `host:port[:index[:role]]`. Methods reject with
 * `MembershipError`.
 */
export class MembershipClient implements AsyncDisposable {
  readonly #calls: AdminCalls;
  readonly #group: string;

  /** @throws MembershipError EINVAL if an option, the secret file or a certificate is invalid. */
  constructor(options: MembershipClientOptions) {
    this.#calls = new AdminCalls(options);
    this.#group = this.#calls.group;
  }

  /**
   * Queries all peers in `conf` for the leader, preferring a member that reports itself as leader.
   *
   * @throws MembershipError EAGAIN if no member knows a leader after `maxRetry` retries, and SEVERAL_GROUPS
   * if the peers belong to several groups.
   */
  getLeader(): Promise<PeerId> {
    return this.#calls.withLeader((leader) => Promise.resolve(leader));
  }

  /** Adds a running server as a voter, after it has caught up with the leader. */
  async addPeer(peer: string, guard?: Guard): Promise<MembershipChange> {
    return this.#calls.atLeader(CLI.addPeer, { peerId: peerOf('peer', peer), guard });
  }

  /** Removes a voter from the group. */
  async removePeer(peer: string, guard?: Guard): Promise<MembershipChange> {
    return this.#calls.atLeader(CLI.removePeer, { peerId: peerOf('peer', peer), guard });
  }

  /** Replaces the voters with `newPeers` (comma-separated), using joint consensus. */
  async changePeers(newPeers: string, guard?: Guard): Promise<MembershipChange> {
    const peers = nonEmptyPeersOf('new_peers', newPeers);
    return this.#calls.atLeader(CLI.changePeers, { newPeers: peers, guard });
  }

  /** Adds a learner: a member that receives all writes, but does not count towards a majority. */
  async addLearner(peer: string, guard?: Guard): Promise<void> {
    await this.#calls.atLeader(CLI.addLearner, { peerId: peerOf('peer', peer), guard });
  }

  /** Removes a learner from the group. */
  async removeLearner(peer: string, guard?: Guard): Promise<void> {
    await this.#calls.atLeader(CLI.removeLearner, { peerId: peerOf('peer', peer), guard });
  }

  /** Makes a learner a voter. */
  async promoteLearner(peer: string, guard?: Guard): Promise<void> {
    await this.#calls.atLeader(CLI.promoteLearner, { peerId: peerOf('peer', peer), guard });
  }

  /** Commits a new fencing token. Later calls with a lower token are rejected. */
  async claimOperator(guard: Guard): Promise<void> {
    await this.#calls.atLeader(CLI.claimOperator, { guard });
  }

  /**
   * Transfers leadership to `peer` (default: the most up-to-date follower). Resolves when the
   * transfer has started.
   */
  async transferLeader(peer: string = ANY_PEER): Promise<void> {
    await this.#calls.atLeader(CLI.transferLeader, { peerId: peerOf('peer', peer) });
  }

  /**
   * Forces a new configuration on one member without consensus. Acknowledged writes that the member
   * has not received are lost. A member with an empty disk rejects the call with ENODATA, unless
   * `allowEmpty` is set.
   */
  async resetPeer(
    peer: string,
    newPeers: string,
    { allowEmpty = false }: { readonly allowEmpty?: boolean } = {},
  ): Promise<void> {
    const peers = nonEmptyPeersOf('new_peers', newPeers);
    await this.#calls.atPeer(peer, CLI.resetPeer, { oldPeers: [], newPeers: peers, allowEmpty });
  }

  /** Takes a snapshot on one member. Resolves when the snapshot is complete. */
  async snapshot(peer: string): Promise<void> {
    await this.#calls.atPeer(peer, CLI.snapshot, {});
  }

  /** Makes one member start an election now, even if the leader is healthy (braft vote). */
  async vote(peer: string, electionTimeoutMs = 0): Promise<void> {
    await this.#calls.atPeer(peer, CLI.campaign, { electionTimeoutMs });
  }

  /** Sets one member's read-only mode. Writes fail while the leader or a majority is read-only. */
  async setReadonly(peer: string, readonly: boolean): Promise<void> {
    await this.#calls.atPeer(peer, CLI.setReadonly, { readonly });
  }

  /**
   * Returns the status of one member. With `linearizable`, the call succeeds only on a leader that
   * a quorum confirmed after the call arrived.
   */
  async getStatus(
    peer: string,
    { linearizable = false }: { readonly linearizable?: boolean } = {},
  ): Promise<MemberStatus> {
    return this.#calls.atPeer(peer, CLI.getStatus, { linearizable });
  }

  /**
   * Returns the status of the member that responds at `address`, which may be a load balancer or a
   * forwarded port. The member's own ID is in `peerId`.
   */
  async getStatusAt(address: string): Promise<MemberStatus> {
    const request = { groupId: this.#group, linearizable: false };
    return this.#calls.atAddress(peerAddress(peerOf('address', address)), CLI.getStatus, request);
  }

  /**
   * Streams the files of a new snapshot of one member; see Backup in atomic.proto. `timeoutMs` limits
   * the whole transfer.
   *
   * @throws MembershipError EAGAIN if the member may be stale and `allowStale` is not set.
   */
  async *backup(
    peer: string,
    options: {
      readonly timeoutMs: number;
      readonly allowStale: boolean;
      readonly signal?: AbortSignal;
    },
  ): AsyncGenerator<BackupResponse> {
    yield* this.#calls.backup(peerOf('peer', peer), options);
  }

  /** Verifies the log and snapshot of a member in any state and returns a summary of its disk. */
  async getReplica(peer: string): Promise<GetReplicaResponse> {
    return this.#calls.atPeer(peer, CLI.getReplica, { verify: true });
  }

  /**
   * Makes a server with an empty disk the only voter of a new group, and resolves with the disk's
   * incarnation. Idempotent for the same cluster ID.
   */
  async bootstrap(peer: string, clusterId: string): Promise<string> {
    return (await this.#calls.atPeer(peer, CLI.bootstrap, { clusterId })).incarnation;
  }

  /**
   * Makes a removed server quarantine its data and exit. Resolves once that is guaranteed to
   * happen. The server's supervisor must restart it; it then has an empty disk. A member with a
   * HistoryConflict rejects the call unless `discardHistory` is set.
   */
  async joinFresh(
    peer: string,
    oldIncarnation: string,
    { discardHistory = false } = {},
  ): Promise<void> {
    await this.#calls.atPeer(peer, CLI.joinFresh, { oldIncarnation, discardHistory });
  }

  /** Returns the members according to the leader. */
  async listPeers(): Promise<MemberList> {
    return this.#calls.withLeader((peerId) =>
      this.#calls.once(peerId, CLI.listPeers, { groupId: this.#group, peerId }),
    );
  }

  /**
   * Iterates over the live reservations whose IDs start with `prefix`, in no particular order. One
   * that exists during the whole scan is returned at least once. The timeout applies to each page.
   */
  async *listReservations({
    prefix = '',
  }: { readonly prefix?: string | undefined } = {}): AsyncGenerator<ReservationInfo, void> {
    let pageToken = '';
    do {
      const request = { prefix, name: '', pageToken, pageSize: RESERVATIONS_PER_PAGE };
      const page = await this.#calls.atAny(AtomicServiceService.listReservations, request);
      yield* page.reservations.map(reservationOf);
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
  }

  /** Returns the keyspaces that hold data or have a limit, ordered by name. */
  async listKeyspaces(): Promise<KeyspaceInfo[]> {
    const request = { group: this.#group };
    const { keyspaces } = await this.#calls.atAny(MAINTENANCE.listKeyspaces, request);
    return keyspaces.map((usage) => ({ ...usage, limitBytes: usage.limitBytes || undefined }));
  }

  /**
   * Deletes the keys, reservations and sessions of a keyspace, and returns whether it existed. Its
   * request IDs stay until they expire. The next write of one of its users creates it
   * again.
   */
  async deleteKeyspace(keyspace: string): Promise<boolean> {
    const request = { group: this.#group, keyspace };
    return (await this.#calls.maintenance(MAINTENANCE.deleteKeyspace, request)).existed;
  }

  /** Returns the rules of sequences. It fails with EREADONLY between a reset and its reopening. */
  async listSequences(): Promise<SequenceStatus[]> {
    const request = { group: this.#group };
    return listedRules(await this.#calls.maintenance(MAINTENANCE.listSequences, request));
  }

  /**
   * Lets the keys of a sequence rule issue a range of numbers. Returns false if the rule no longer
   * exists, its `token` has changed, or its `ceiling` is already above `from`.
   */
  async grantRange(grant: RangeGrant): Promise<boolean> {
    const request = { ...grant, group: this.#group };
    return (await this.#calls.maintenance(MAINTENANCE.grantRange, request)).applied;
  }

  /** Stops the keys of every sequence rule until the rule gets a new range from `grantRange`. */
  async closeSequences(): Promise<void> {
    await this.#calls.maintenance(MAINTENANCE.closeSequences, { group: this.#group });
  }

  /**
   * Raises up to 100 keys of open rules to values from 0 to 2^53, and returns a result for each, in
   * order. It lowers no key, so it is safe to repeat.
   */
  async setSequences(
    keyspace: string,
    values: readonly SequenceValue[],
    database = 0,
  ): Promise<SetResult[]> {
    const request = { group: this.#group, keyspace, database, values: [...values] };
    return setResults(await this.#calls.maintenance(MAINTENANCE.setSequences, request));
  }

  /** Deletes a key under a rule, which may then repeat its numbers. Returns whether it existed. */
  async deleteSequence(keyspace: string, key: string, database = 0): Promise<boolean> {
    const request = { group: this.#group, keyspace, key, database };
    return (await this.#calls.maintenance(MAINTENANCE.deleteSequence, request)).existed;
  }

  /**
   * Stores which counters to raise before the first write of `lineage`. Call it on every survivor
   * of a reset, before it is reopened.
   */
  async prepareReopening(peer: string, reopening: Reopening): Promise<void> {
    const request = reopeningRequest(this.#group, reopening);
    await this.#calls.withRetries(() =>
      this.#calls.once(peerOf('peer', peer), MAINTENANCE.prepareReopening, request),
    );
  }

  /** Sends one part of a backup to a member, without retries; see StageBackup in atomic.proto. */
  async stageBackup(
    peer: string,
    part: { readonly planHash: string; readonly manifest?: string; readonly data?: Uint8Array },
  ): Promise<void> {
    const request = { group: this.#group, manifest: '', data: new Uint8Array(), ...part };
    await this.#calls.once(peerOf('peer', peer), MAINTENANCE.stageBackup, request);
  }

  /** Closes the client's connections. */
  close(): Promise<void> {
    this.#calls[Symbol.dispose]();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
