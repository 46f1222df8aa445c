import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import { setTimeout as sleep } from 'node:timers/promises';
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
import { GROUP_METADATA } from '../../common/grpc/call-metadata.ts';
import {
  isServiceError,
  unaryCall,
  RELAY_METADATA,
  type UnaryMethod,
} from '../../common/grpc/unary-call.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { ANY_PEER, parsePeerId, parsePeers, peerAddress } from '../../common/model/peer-id.ts';
import { RAFT_ERROR_NUMBERS } from '../../common/model/rejection.ts';
import { DEFAULT_GROUP } from '../api/connect-options.ts';
import { accessOf, type Access, type AccessOptions } from '../connection/access.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import type { Credentials } from '../connection/credentials.ts';
import { noConnectionText } from '../errors/failure.ts';
import { MembershipError, SEVERAL_GROUPS } from '../errors/membership-error.ts';
import { RESEND_BACKOFF } from '../../common/session/retry.ts';
import { AddressBook } from '../routing/address-book.ts';
import { leaderAmong, type LeaderReport, type LeaderReports } from './leader-reports.ts';
import { MemberRoutes, type Route } from './member-routes.ts';
import { listedRules, reopeningRequest, setResults, type Reopening } from './sequence-messages.ts';
import { messageOf } from '../../common/model/error.ts';
import { reservationOf } from '../../common/session/stream-pages.ts';
import { backoffMs } from '../../common/scheduling/backoff.ts';

/** @interface */
export type MembershipClientOptions = AccessOptions & {
  /** The name of the group. Default: `Atomic`. */
  readonly group?: string;
  /**
   * Comma-separated peer IDs or addresses that are queried for the leader. One member or a load
   * balancer is enough: it relays the calls to members that this client cannot reach. Default: the
   * hosts of `url`. Calls reach only the group at these addresses, and empty servers. If the list is
   * empty, a method that names a peer calls whichever server responds at its address.
   */
  readonly conf?: string | undefined;
  /**
   * Timeout in milliseconds of one call to one server. Default: -1, as in braft, which means no
   * timeout, except 10 s for finding the leader.
   */
  readonly timeoutMs?: number;
  /** Maximum retries after transient failures that had no effect (braft max_retry). Default: 3. */
  readonly maxRetry?: number;
  /** Returns the shared secret before each call. Takes precedence over `authSecretFile`. */
  readonly authSecret?: () => string;
};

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

/** `group` is for a request that has no field for it. */
type GroupRoute = Route & { readonly group?: string };

/** Timeout of a GetLeader call to one member if the client has no timeout. */
const GET_LEADER_TIMEOUT_MS = 10_000;
const RESERVATIONS_PER_PAGE = 1_000;
/** The errors of a server that does not respond. Another member may serve a read after them. */
export const UNAVAILABLE: ReadonlySet<string> = new Set(['EHOSTDOWN', 'ETIMEDOUT', 'UNAVAILABLE']);
/** These cannot change another group. `JoinFresh` names the incarnation of its disk. */
const HARMLESS_METHODS: ReadonlySet<string> = new Set(
  [CLI.getStatus, CLI.getReplica, CLI.joinFresh].map(({ path }) => path),
);
const DENIALS: ReadonlySet<status> = new Set([status.UNAUTHENTICATED, status.PERMISSION_DENIED]);

/**
 * Administers one group. Offers braft's CLI functions (add_peer, change_peers, ...), plus learners,
 * bootstrap and disk inspection. Peers are given as `host:port[:index[:role]]`. Methods reject with
 * `MembershipError`.
 */
export class MembershipClient implements AsyncDisposable {
  readonly #pool: ConnectionPool;
  readonly #group: string;
  readonly #conf: readonly PeerId[];
  readonly #timeoutMs: number;
  readonly #maxRetry: number;
  readonly #credentials: Credentials;
  readonly #addresses: AddressBook;
  readonly #routes: MemberRoutes;
  readonly #queryTimeoutMs: number;
  /** Whether the servers in `conf` have been compared, and belong to one group. */
  #isOneGroup = false;
  #hasAsked = false;

  /** @throws MembershipError EINVAL if an option, the secret file or a certificate is invalid. */
  constructor(options: MembershipClientOptions) {
    this.#group = options.group ?? DEFAULT_GROUP;
    const { servers, credentials, pool } = checkedAccess(options);
    this.#conf = [...peersOf('conf', options.conf ?? servers ?? '')];
    this.#addresses = new AddressBook(this.#conf, { direct: true });
    this.#timeoutMs = options.timeoutMs ?? -1;
    this.#maxRetry = options.maxRetry ?? 3;
    this.#credentials = credentials;
    this.#pool = pool;
    const timeoutMs = this.#timeoutMs < 0 ? GET_LEADER_TIMEOUT_MS : this.#timeoutMs;
    this.#queryTimeoutMs = timeoutMs;
    this.#routes = new MemberRoutes({
      group: this.#group,
      pool,
      addresses: this.#addresses,
      timeoutMs,
    });
  }

  /**
   * Queries all peers in `conf` for the leader, preferring a member that reports itself as leader.
   *
   * @throws MembershipError EAGAIN if no member knows a leader after `maxRetry` retries, and SEVERAL_GROUPS
   * if the peers belong to several groups.
   */
  getLeader(): Promise<PeerId> {
    return this.#withRetries(() => this.#findLeader());
  }

  /** Adds a running server as a voter, after it has caught up with the leader. */
  async addPeer(peer: string, guard?: Guard): Promise<MembershipChange> {
    return this.#callLeader(CLI.addPeer, { peerId: peerOf('peer', peer), guard });
  }

  /** Removes a voter from the group. */
  async removePeer(peer: string, guard?: Guard): Promise<MembershipChange> {
    return this.#callLeader(CLI.removePeer, { peerId: peerOf('peer', peer), guard });
  }

  /** Replaces the voters with `newPeers` (comma-separated), using joint consensus. */
  async changePeers(newPeers: string, guard?: Guard): Promise<MembershipChange> {
    const peers = nonEmptyPeersOf('new_peers', newPeers);
    return this.#callLeader(CLI.changePeers, { newPeers: peers, guard });
  }

  /** Adds a learner: a member that receives all writes, but does not count towards a majority. */
  async addLearner(peer: string, guard?: Guard): Promise<void> {
    await this.#callLeader(CLI.addLearner, { peerId: peerOf('peer', peer), guard });
  }

  /** Removes a learner from the group. */
  async removeLearner(peer: string, guard?: Guard): Promise<void> {
    await this.#callLeader(CLI.removeLearner, { peerId: peerOf('peer', peer), guard });
  }

  /** Makes a learner a voter. */
  async promoteLearner(peer: string, guard?: Guard): Promise<void> {
    await this.#callLeader(CLI.promoteLearner, { peerId: peerOf('peer', peer), guard });
  }

  /** Commits a new fencing token. Later calls with a lower token are rejected. */
  async claimOperator(guard: Guard): Promise<void> {
    await this.#callLeader(CLI.claimOperator, { guard });
  }

  /**
   * Transfers leadership to `peer` (default: the most up-to-date follower). Resolves when the
   * transfer has started.
   */
  async transferLeader(peer: string = ANY_PEER): Promise<void> {
    await this.#callLeader(CLI.transferLeader, { peerId: peerOf('peer', peer) });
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
    await this.#callAt(peer, CLI.resetPeer, { oldPeers: [], newPeers: peers, allowEmpty });
  }

  /** Takes a snapshot on one member. Resolves when the snapshot is complete. */
  async snapshot(peer: string): Promise<void> {
    await this.#callAt(peer, CLI.snapshot, {});
  }

  /** Makes one member start an election now, even if the leader is healthy (braft vote). */
  async vote(peer: string, electionTimeoutMs = 0): Promise<void> {
    await this.#callAt(peer, CLI.campaign, { electionTimeoutMs });
  }

  /** Sets one member's read-only mode. Writes fail while the leader or a majority is read-only. */
  async setReadonly(peer: string, readonly: boolean): Promise<void> {
    await this.#callAt(peer, CLI.setReadonly, { readonly });
  }

  /**
   * Returns the status of one member. With `linearizable`, the call succeeds only on a leader that
   * a quorum confirmed after the call arrived.
   */
  async getStatus(
    peer: string,
    { linearizable = false }: { readonly linearizable?: boolean } = {},
  ): Promise<MemberStatus> {
    return this.#callAt(peer, CLI.getStatus, { linearizable });
  }

  /**
   * Returns the status of the member that responds at `address`, which may be a load balancer or a
   * forwarded port. The member's own ID is in `peerId`.
   */
  async getStatusAt(address: string): Promise<MemberStatus> {
    const request = { groupId: this.#group, linearizable: false };
    const route = { address: peerAddress(peerOf('address', address)) };
    this.#pool.dropIfFailed(route.address);
    return this.#send(route, CLI.getStatus, request);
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
    const { timeoutMs, allowStale, signal } = options;
    const address = peerAddress(peerOf('peer', peer));
    const route = await this.#route(address, true, async (candidate) => {
      const request = { groupId: this.#group, linearizable: false };
      // A stream cannot change its route later, so a relay is tried with a unary call.
      if (candidate.relayTo !== undefined) await this.#send(candidate, CLI.getStatus, request);
      return candidate;
    });
    signal?.throwIfAborted();
    const stream = this.#pool
      .to(route.address)
      .maintenance.backup({ group: this.#group, allowStale }, this.#metadata(route), {
        deadline: Date.now() + timeoutMs,
      });
    // Cancelling emits an error after the reader has gone.
    stream.on('error', () => undefined);
    const cancel = (): void => {
      stream.cancel();
    };
    signal?.addEventListener('abort', cancel);
    try {
      yield* stream as AsyncIterable<BackupResponse>;
    } catch (error) {
      throw isServiceError(error) ? errorOf(error, address, this.#pool) : error;
    } finally {
      signal?.removeEventListener('abort', cancel);
      cancel();
    }
  }

  /** Verifies the log and snapshot of a member in any state and returns a summary of its disk. */
  async getReplica(peer: string): Promise<GetReplicaResponse> {
    return this.#callAt(peer, CLI.getReplica, { verify: true });
  }

  /**
   * Makes a server with an empty disk the only voter of a new group, and resolves with the disk's
   * incarnation. Idempotent for the same cluster ID.
   */
  async bootstrap(peer: string, clusterId: string): Promise<string> {
    return (await this.#callAt(peer, CLI.bootstrap, { clusterId })).incarnation;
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
    await this.#callAt(peer, CLI.joinFresh, { oldIncarnation, discardHistory });
  }

  /** Returns the members according to the leader. */
  async listPeers(): Promise<MemberList> {
    return this.#withRetries(async () => {
      const peerId = await this.#findLeader();
      return this.#callOnce(peerId, CLI.listPeers, { groupId: this.#group, peerId });
    });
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
      const page = await this.#withRetries(() =>
        this.#callAny(AtomicServiceService.listReservations, request),
      );
      yield* page.reservations.map(reservationOf);
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
  }

  /** Returns the keyspaces that hold data or have a limit, ordered by name. */
  async listKeyspaces(): Promise<KeyspaceInfo[]> {
    const { keyspaces } = await this.#withRetries(() =>
      this.#callAny(MAINTENANCE.listKeyspaces, { group: this.#group }),
    );
    return keyspaces.map((usage) => ({ ...usage, limitBytes: usage.limitBytes || undefined }));
  }

  /**
   * Deletes the keys, reservations and sessions of a keyspace, and returns whether it existed. Its
   * request IDs stay until they expire. The next write of one of its users creates it
   * again.
   */
  async deleteKeyspace(keyspace: string): Promise<boolean> {
    const request = { group: this.#group, keyspace };
    return (await this.#callMaintenance(MAINTENANCE.deleteKeyspace, request)).existed;
  }

  /** Returns the rules of sequences. It fails with EREADONLY between a reset and its reopening. */
  async listSequences(): Promise<SequenceStatus[]> {
    const request = { group: this.#group };
    return listedRules(await this.#callMaintenance(MAINTENANCE.listSequences, request));
  }

  /**
   * Lets the keys of a sequence rule issue a range of numbers. Returns false if the rule no longer
   * exists, its `token` has changed, or its `ceiling` is already above `from`.
   */
  async grantRange(grant: RangeGrant): Promise<boolean> {
    const request = { ...grant, group: this.#group };
    return (await this.#callMaintenance(MAINTENANCE.grantRange, request)).applied;
  }

  /** Stops the keys of every sequence rule until the rule gets a new range from `grantRange`. */
  async closeSequences(): Promise<void> {
    await this.#callMaintenance(MAINTENANCE.closeSequences, { group: this.#group });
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
    return setResults(await this.#callMaintenance(MAINTENANCE.setSequences, request));
  }

  /** Deletes a key under a rule, which may then repeat its numbers. Returns whether it existed. */
  async deleteSequence(keyspace: string, key: string, database = 0): Promise<boolean> {
    const request = { group: this.#group, keyspace, key, database };
    return (await this.#callMaintenance(MAINTENANCE.deleteSequence, request)).existed;
  }

  /**
   * Stores which counters to raise before the first write of `lineage`. Call it on every survivor
   * of a reset, before it is reopened.
   */
  async prepareReopening(peer: string, reopening: Reopening): Promise<void> {
    const request = reopeningRequest(this.#group, reopening);
    await this.#withRetries(() =>
      this.#callOnce(peerOf('peer', peer), MAINTENANCE.prepareReopening, request),
    );
  }

  /** Sends one part of a backup to a member, without retries; see StageBackup in atomic.proto. */
  async stageBackup(
    peer: string,
    part: { readonly planHash: string; readonly manifest?: string; readonly data?: Uint8Array },
  ): Promise<void> {
    const request = { group: this.#group, manifest: '', data: new Uint8Array(), ...part };
    await this.#callOnce(peerOf('peer', peer), MAINTENANCE.stageBackup, request);
  }

  /** Closes the client's connections. */
  close(): Promise<void> {
    this.#pool[Symbol.dispose]();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #callMaintenance<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    return this.#withRetries(async () => this.#callOnce(await this.#findLeader(), method, request));
  }

  /** Makes a read that every member serves, at the first peer in `conf` that can be reached. */
  async #callAny<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    let failure: unknown = invalid('conf: at least one peer is required; set url or conf');
    const timeoutMs = this.#queryTimeoutMs;
    for (const address of this.#conf.map(peerAddress)) {
      this.#pool.dropIfFailed(address);
      try {
        return await this.#send({ address, group: this.#group }, method, request, timeoutMs);
      } catch (error) {
        if (!(error instanceof MembershipError) || !UNAVAILABLE.has(error.code)) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  async #findLeader(): Promise<PeerId> {
    if (this.#conf.length === 0) {
      throw invalid('conf: at least one peer is required to find the leader; set url or conf');
    }
    const found = await this.#askForLeader();
    if (found.leader !== undefined) return found.leader;
    if (found.denial !== undefined) throw found.denial;
    throw new MembershipError('EAGAIN', `no member knows a leader (${found.errors.join('; ')})`, {
      number: RAFT_ERROR_NUMBERS.EAGAIN,
      outcome: 'notProposed',
    });
  }

  async #askForLeader(): Promise<LeaderReports> {
    const found = await leaderAmong(this.#conf, (peer) => this.#reportOf(peer), {
      compares: !this.#isOneGroup,
    });
    if (found.severalGroups !== undefined) throw invalid(found.severalGroups, SEVERAL_GROUPS);
    this.#hasAsked = true;
    this.#isOneGroup ||= found.leader !== undefined;
    return found;
  }

  async #reportOf(peer: PeerId): Promise<LeaderReport> {
    const address = peerAddress(peer);
    const request = { groupId: this.#group };
    const response = await this.#send({ address }, CLI.getLeader, request, this.#queryTimeoutMs);
    if (this.#addresses.update(address, response) === 'foreign' && this.#isOneGroup) {
      throw invalid('it belongs to another group than the one that this client has used');
    }
    return { ...response, address, leader: peerOf('leader', response.leaderId) };
  }

  /** Calls the current leader. Retries only after failures that had no effect. */
  #callLeader<Fields extends object, Response>(
    method: UnaryMethod<NoInfer<Fields> & { groupId: string; leaderId: string }, Response>,
    fields: Fields,
  ): Promise<Response> {
    return this.#withRetries(async () => {
      const leaderId = await this.#findLeader();
      return this.#callOnce(leaderId, method, { ...fields, groupId: this.#group, leaderId });
    });
  }

  #callAt<Fields extends object, Response>(
    peer: string,
    method: UnaryMethod<NoInfer<Fields> & { groupId: string; peerId: string }, Response>,
    fields: Fields,
  ): Promise<Response> {
    const peerId = peerOf('peer', peer);
    const request = { ...fields, groupId: this.#group, peerId };
    return this.#withRetries(() => this.#callOnce(peerId, method, request));
  }

  async #withRetries<T>(attempt: () => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        return await attempt();
      } catch (error) {
        if (failures > this.#maxRetry || !isTransient(error)) throw error;
        await sleep(10 * backoffMs(RESEND_BACKOFF, failures, Math.random()));
      }
    }
  }

  #callOnce<Request, Response>(
    peer: PeerId,
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const isHarmless = HARMLESS_METHODS.has(method.path);
    return this.#route(peerAddress(peer), isHarmless, (route) =>
      this.#send(route, method, request),
    );
  }

  async #route<T>(
    address: string,
    isHarmless: boolean,
    send: (route: Route) => Promise<T>,
  ): Promise<T> {
    // This rejects a `conf` of several groups, and learns the members' incarnations if there is a leader.
    if (!this.#hasAsked && !this.#addresses.isGiven(address)) await this.#askForLeader();
    return this.#routes.call(address, isHarmless, send);
  }

  #metadata({ relayTo, group }: GroupRoute): Metadata {
    const metadata = this.#credentials.addTo(new Metadata());
    if (group !== undefined) metadata.set(GROUP_METADATA, group);
    if (relayTo !== undefined) metadata.set(RELAY_METADATA, relayTo);
    return metadata;
  }

  async #send<Request, Response>(
    route: GroupRoute,
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = this.#timeoutMs,
  ): Promise<Response> {
    const options = { metadata: this.#metadata(route), timeoutMs };
    try {
      return await unaryCall(this.#pool.to(route.address).cli, method, request, options);
    } catch (error) {
      throw isServiceError(error)
        ? errorOf(error, route.relayTo ?? route.address, this.#pool)
        : error;
    }
  }
}

function checkedAccess(options: MembershipClientOptions): Access {
  try {
    return accessOf(options);
  } catch (error) {
    throw invalid(messageOf(error));
  }
}

/** Returns whether a failure is temporary and had no effect. EBUSY is left to the caller. */
function isTransient(error: unknown): boolean {
  if (!(error instanceof MembershipError) || error.outcome === 'unknown') return false;
  return ['EAGAIN', 'EPERM', 'EHOSTDOWN'].includes(error.code);
}

function errorOf(error: ServiceError, address: string, pool: ConnectionPool): MembershipError {
  const [code] = error.metadata.get('raft-error');
  const [number] = error.metadata.get('raft-error-number');
  if (typeof code === 'string') {
    // A Raft error means that the change was not made, unless the status is UNKNOWN.
    const outcome = error.code === status.UNKNOWN ? 'unknown' : 'notProposed';
    const details = { number: Number(number ?? 0), outcome, cause: error } as const;
    return new MembershipError(code, error.details, details);
  }
  const unconnected = noConnectionText(error, pool.usesTls);
  if (unconnected !== undefined) {
    const message = `${address}${unconnected}`;
    const details = {
      number: RAFT_ERROR_NUMBERS.EHOSTDOWN,
      outcome: 'notProposed',
      cause: error,
    } as const;
    return new MembershipError('EHOSTDOWN', message, details);
  }
  const timedOut = error.code === status.DEADLINE_EXCEEDED;
  const name = timedOut ? 'ETIMEDOUT' : status[error.code];
  const text = timedOut ? 'timed out waiting for a response' : error.details;
  return new MembershipError(name, `${address}: ${text}`, {
    number: timedOut ? RAFT_ERROR_NUMBERS.ETIMEDOUT : error.code,
    // The server denies a call from its headers.
    outcome: DENIALS.has(error.code) ? 'notProposed' : 'unknown',
    cause: error,
  });
}

function peerOf(name: string, text: string): PeerId {
  const parsed = parsePeerId(text);
  if (parsed.ok) return parsed.peer;
  throw invalid(`${name}: ${parsed.reason}`);
}

function peersOf(name: string, text: string): ReadonlySet<PeerId> {
  const parsed = parsePeers(text);
  if (parsed.ok) return parsed.peers;
  throw invalid(`${name}: ${parsed.reason}`);
}

/** @throws MembershipError EINVAL, which names the setting `name`. */
export function nonEmptyPeersOf(name: string, text: string): PeerId[] {
  const peers = peersOf(name, text);
  if (peers.size === 0) throw invalid(`${name}: the list of peers is empty`);
  return [...peers];
}

/** Returns the error for a request that the client rejects itself. */
function invalid(message: string, code = 'EINVAL'): MembershipError {
  return new MembershipError(code, message, {
    number: RAFT_ERROR_NUMBERS.EINVAL,
    outcome: 'notProposed',
  });
}
