import { performance } from 'node:perf_hooks';
import type { ClientUnaryCall, Metadata as GrpcMetadata, ServiceError } from '@grpc/grpc-js';
import { Metadata, status } from '@grpc/grpc-js';
import type {
  BootstrapResponse,
  ChangeGuard,
  CliServiceClient,
  GetLeaderResponse,
  GetReplicaResponse,
  GetStatusResponse,
  ListPeersResponse,
} from '../../proto/gen/raft/v1/cli.ts';
import type { PeerId } from '../../proto/model/ids.ts';
import { ANY_PEER, parsePeerId, parsePeers, peerAddress } from '../../proto/model/peer-id.ts';
import { SECRET_METADATA, SecretFile } from '../../proto/security/secret-file.ts';
import { ConnectionPool } from '../connection/connection-pool.ts';
import { noConnectionText } from '../errors/failure.ts';
import { MembershipError } from '../errors/membership-error.ts';
import { backoffMs } from '../routing/retry.ts';
import { samePeer } from '../routing/route-table.ts';
import { dialingFrom, type ClientTls } from '../connection/tls.ts';

export type MembershipClientOptions = {
  readonly group: string;
  /** Comma-separated peer IDs of the members that are queried for the leader. */
  readonly conf: string;
  /** Timeout in milliseconds of one call to one server. Default: -1 (no timeout), as in braft. */
  readonly timeoutMs?: number;
  /** Maximum retries after transient failures that had no effect (braft max_retry). Default: 3. */
  readonly maxRetry?: number;
  /** Path of the file with the cluster's shared secret. The file is reloaded when it changes. */
  readonly authSecretFile?: string;
  /** Returns the shared secret before each call. Takes precedence over `authSecretFile`. */
  readonly authSecret?: () => string;
  /** TLS settings. Default: plaintext. */
  readonly tls?: ClientTls | undefined;
};

/** The voters before and after a change. */
export type MembershipChange = {
  readonly oldPeers: readonly string[];
  readonly newPeers: readonly string[];
};

/** Preconditions of a membership change; see ChangeGuard in cli.proto. */
export type Guard = {
  readonly expectedConfigurationIndex?: number;
  readonly fence?: number;
  /** A retry with the same ID returns the first result and changes nothing. */
  readonly operationId?: string;
};

export type MemberStatus = GetStatusResponse;
export type MemberList = ListPeersResponse;

type Callback<T> = (error: ServiceError | null, response: T) => void;
type Call<T> = (
  cli: CliServiceClient,
  metadata: GrpcMetadata,
  options: { deadline?: number },
  callback: Callback<T>,
) => ClientUnaryCall;

const ERRORS = {
  EAGAIN: 11,
  EINVAL: 22,
  ETIMEDOUT: 110,
  EHOSTDOWN: 112,
} as const;

/** Timeout of a GetLeader call to one member. */
const GET_LEADER_TIMEOUT_MS = 1_000;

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
  readonly #secret: (() => string) | undefined;

  /** @throws MembershipError EINVAL if `conf`, the secret file or a certificate is invalid. */
  constructor(options: MembershipClientOptions) {
    this.#group = options.group;
    this.#conf = [...peersOf('conf', options.conf)];
    this.#timeoutMs = options.timeoutMs ?? -1;
    this.#maxRetry = options.maxRetry ?? 3;
    this.#secret = options.authSecret ?? secretFrom(options.authSecretFile ?? '');
    this.#pool = poolWith(options.tls);
  }

  /**
   * Queries all peers in `conf` for the leader, preferring a member that reports itself as leader.
   *
   * @throws MembershipError EAGAIN if no member knows a leader.
   */
  async getLeader(): Promise<PeerId> {
    if (this.#conf.length === 0)
      throw invalid('conf: at least one peer is required to find the leader');
    const results = await Promise.allSettled(this.#conf.map((peer) => this.#leaderAt(peer)));
    const reported = results.flatMap((result, at) => {
      if (result.status === 'rejected') return [];
      const queried = this.#conf[at];
      return [
        { leader: result.value, self: queried !== undefined && samePeer(result.value, queried) },
      ];
    });
    const leader = (reported.find(({ self }) => self) ?? reported.at(-1))?.leader;
    if (leader !== undefined) return leader;
    const reasons = results.map((result, at) =>
      result.status === 'rejected' ? `${this.#conf[at] ?? ''}: ${messageOf(result.reason)}` : '',
    );
    throw new MembershipError('EAGAIN', `no member knows a leader (${reasons.join('; ')})`, {
      number: ERRORS.EAGAIN,
      outcome: 'notProposed',
    });
  }

  async addPeer(peer: string, guard?: Guard): Promise<MembershipChange> {
    const peerId = peerOf('peer', peer);
    return this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.addPeer({ ...this.#to(leaderId, guard), peerId }, metadata, options, callback),
    );
  }

  async removePeer(peer: string, guard?: Guard): Promise<MembershipChange> {
    const peerId = peerOf('peer', peer);
    return this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.removePeer({ ...this.#to(leaderId, guard), peerId }, metadata, options, callback),
    );
  }

  /** Replaces the voters with `newPeers` (comma-separated), using joint consensus. */
  async changePeers(newPeers: string, guard?: Guard): Promise<MembershipChange> {
    const peers = nonEmptyPeersOf('new_peers', newPeers);
    return this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.changePeers(
          { ...this.#to(leaderId, guard), newPeers: peers },
          metadata,
          options,
          callback,
        ),
    );
  }

  async addLearner(peer: string, guard?: Guard): Promise<void> {
    const peerId = peerOf('peer', peer);
    await this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.addLearner({ ...this.#to(leaderId, guard), peerId }, metadata, options, callback),
    );
  }

  async removeLearner(peer: string, guard?: Guard): Promise<void> {
    const peerId = peerOf('peer', peer);
    await this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.removeLearner({ ...this.#to(leaderId, guard), peerId }, metadata, options, callback),
    );
  }

  async promoteLearner(peer: string, guard?: Guard): Promise<void> {
    const peerId = peerOf('peer', peer);
    await this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.promoteLearner({ ...this.#to(leaderId, guard), peerId }, metadata, options, callback),
    );
  }

  /** Commits a new fencing token. Later calls with a lower token are rejected. */
  async claimOperator(guard: Guard): Promise<void> {
    await this.#change(
      (cli, leaderId) => (metadata, options, callback) =>
        cli.claimOperator(this.#to(leaderId, guard), metadata, options, callback),
    );
  }

  /**
   * Transfers leadership to `peer` (default: the most up-to-date follower). Resolves when the
   * transfer has started.
   */
  async transferLeader(peer: string = ANY_PEER): Promise<void> {
    const peerId = peerOf('peer', peer);
    await this.#change((cli, leaderId) => (metadata, options, callback) => {
      const request = { groupId: this.#group, leaderId, peerId };
      return cli.transferLeader(request, metadata, options, callback);
    });
  }

  /**
   * Forces a new configuration on one member without consensus. Acknowledged writes that the member
   * has not received are lost.
   */
  async resetPeer(peer: string, newPeers: string): Promise<void> {
    const peerId = peerOf('peer', peer);
    const peers = nonEmptyPeersOf('new_peers', newPeers);
    await this.#callAt(peerId, (cli, metadata, options, callback) => {
      const request = { groupId: this.#group, peerId, oldPeers: [], newPeers: peers };
      return cli.resetPeer(request, metadata, options, callback);
    });
  }

  /** Takes a snapshot on one member. Resolves when the snapshot is complete. */
  async snapshot(peer: string): Promise<void> {
    const at = this.#at(peer);
    await this.#callAt(at.peerId, (cli, metadata, options, callback) =>
      cli.snapshot(at, metadata, options, callback),
    );
  }

  /** Makes one member start an election now, even if the leader is healthy (braft vote). */
  async vote(peer: string, electionTimeoutMs = 0): Promise<void> {
    const at = this.#at(peer);
    await this.#callAt(at.peerId, (cli, metadata, options, callback) =>
      cli.campaign({ ...at, electionTimeoutMs }, metadata, options, callback),
    );
  }

  async setReadonly(peer: string, readonly: boolean): Promise<void> {
    const at = this.#at(peer);
    await this.#callAt(at.peerId, (cli, metadata, options, callback) =>
      cli.setReadonly({ ...at, readonly }, metadata, options, callback),
    );
  }

  /**
   * Returns the status of one member. With `linearizable`, the call succeeds only on a leader that
   * a quorum confirmed after the call arrived.
   */
  async getStatus(
    peer: string,
    { linearizable = false }: { readonly linearizable?: boolean } = {},
  ): Promise<MemberStatus> {
    const at = this.#at(peer);
    return this.#callAt(at.peerId, (cli, metadata, options, callback) =>
      cli.getStatus({ ...at, linearizable }, metadata, options, callback),
    );
  }

  /** Verifies the log and snapshot of a member in any state and returns a summary of its disk. */
  async getReplica(peer: string): Promise<GetReplicaResponse> {
    const at = this.#at(peer);
    return this.#callAt(at.peerId, (cli, metadata, options, callback) =>
      cli.getReplica({ ...at, verify: true }, metadata, options, callback),
    );
  }

  /**
   * Makes a server with an empty disk the only voter of a new group, and resolves with the disk's
   * incarnation. Idempotent for the same cluster ID.
   */
  async bootstrap(peer: string, clusterId: string): Promise<string> {
    const at = this.#at(peer);
    const { incarnation } = await this.#callAt<BootstrapResponse>(
      at.peerId,
      (cli, metadata, options, callback) =>
        cli.bootstrap({ ...at, clusterId }, metadata, options, callback),
    );
    return incarnation;
  }

  /**
   * Makes a removed server quarantine its data and exit. Resolves once that is guaranteed to
   * happen. The server's supervisor must restart it; it then has an empty disk.
   */
  async joinFresh(peer: string, oldIncarnation: string): Promise<void> {
    const at = this.#at(peer);
    await this.#callAt(at.peerId, (cli, metadata, options, callback) =>
      cli.joinFresh({ ...at, oldIncarnation }, metadata, options, callback),
    );
  }

  /** Returns the members according to the leader. */
  async listPeers(): Promise<MemberList> {
    const leader = await this.getLeader();
    return this.#callAt(leader, (cli, metadata, options, callback) =>
      cli.listPeers({ groupId: this.#group, peerId: leader }, metadata, options, callback),
    );
  }

  close(): Promise<void> {
    this.#pool[Symbol.dispose]();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #at(peer: string) {
    return { groupId: this.#group, peerId: peerOf('peer', peer) };
  }

  #to(
    leaderId: PeerId,
    guard: Guard | undefined,
  ): {
    groupId: string;
    leaderId: string;
    guard: ChangeGuard | undefined;
  } {
    return {
      groupId: this.#group,
      leaderId,
      guard: guard === undefined ? undefined : { ...guard },
    };
  }

  async #leaderAt(peer: PeerId): Promise<PeerId> {
    const { leaderId } = await this.#callOnce<GetLeaderResponse>(
      peer,
      GET_LEADER_TIMEOUT_MS,
      (cli, ...rest) => cli.getLeader({ groupId: this.#group }, ...rest),
    );
    return peerOf('leader', leaderId);
  }

  /** Calls the current leader. Retries only after failures that had no effect. */
  async #change<T>(
    prepare: (
      cli: CliServiceClient,
      leader: PeerId,
    ) => (
      metadata: GrpcMetadata,
      options: { deadline?: number },
      callback: Callback<T>,
    ) => ClientUnaryCall,
  ): Promise<T> {
    return this.#withRetries(async () => {
      const leader = await this.getLeader();
      return this.#callOnce<T>(leader, this.#timeoutMs, (cli, ...rest) =>
        prepare(cli, leader)(...rest),
      );
    });
  }

  async #callAt<T>(peer: PeerId, call: Call<T>): Promise<T> {
    return this.#withRetries(() => this.#callOnce(peer, this.#timeoutMs, call));
  }

  async #withRetries<T>(attempt: () => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        return await attempt();
      } catch (error) {
        if (failures > this.#maxRetry || !isTransient(error)) throw error;
        const pauseMs = 10 * backoffMs(failures, Math.random());
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
      }
    }
  }

  #callOnce<T>(peer: PeerId, timeoutMs: number, call: Call<T>): Promise<T> {
    const { cli } = this.#pool.to(peerAddress(peer));
    const options = timeoutMs < 0 ? {} : { deadline: Date.now() + timeoutMs };
    const metadata = new Metadata();
    if (this.#secret !== undefined) metadata.set(SECRET_METADATA, this.#secret());
    return new Promise((resolve, reject) => {
      call(cli, metadata, options, (error, response) => {
        if (error === null) resolve(response);
        else reject(errorOf(error, peer));
      });
    });
  }
}

function secretFrom(path: string): (() => string) | undefined {
  if (path === '') return undefined;
  try {
    const file = new SecretFile(path, { now: () => performance.now() });
    return () => file.current();
  } catch (error) {
    throw invalid(messageOf(error));
  }
}

function poolWith(tls: ClientTls | undefined): ConnectionPool {
  try {
    return new ConnectionPool(tls && dialingFrom(tls));
  } catch (error) {
    throw invalid(`tls: ${messageOf(error)}`);
  }
}

/** Returns whether a failure is temporary and had no effect. EBUSY is left to the caller. */
function isTransient(error: unknown): boolean {
  if (!(error instanceof MembershipError) || error.outcome === 'unknown') return false;
  return ['EAGAIN', 'EPERM', 'EHOSTDOWN'].includes(error.code);
}

function errorOf(error: ServiceError, peer: PeerId): MembershipError {
  const [code] = error.metadata.get('raft-error');
  const [number] = error.metadata.get('raft-error-number');
  if (typeof code === 'string') {
    // A Raft error means that the change was not made, unless the status is UNKNOWN.
    const outcome = error.code === status.UNKNOWN ? 'unknown' : 'notProposed';
    const details = { number: Number(number ?? 0), outcome, cause: error } as const;
    return new MembershipError(code, error.details, details);
  }
  const unconnected = noConnectionText(error);
  if (unconnected !== undefined) {
    const message = `${peerAddress(peer)}${unconnected}`;
    const details = { number: ERRORS.EHOSTDOWN, outcome: 'notProposed', cause: error } as const;
    return new MembershipError('EHOSTDOWN', message, details);
  }
  const timedOut = error.code === status.DEADLINE_EXCEEDED;
  const name = timedOut ? 'ETIMEDOUT' : status[error.code];
  const text = timedOut ? 'timed out waiting for a response' : error.details;
  return new MembershipError(name, `${peerAddress(peer)}: ${text}`, {
    number: timedOut ? ERRORS.ETIMEDOUT : error.code,
    outcome: 'unknown',
    cause: error,
  });
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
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

function nonEmptyPeersOf(name: string, text: string): PeerId[] {
  const peers = peersOf(name, text);
  if (peers.size === 0) throw invalid(`${name}: the list of peers is empty`);
  return [...peers];
}

function invalid(message: string): MembershipError {
  return new MembershipError('EINVAL', message, { number: ERRORS.EINVAL, outcome: 'notProposed' });
}
