import { Metadata, status, type ClientUnaryCall, type ServiceError } from '@grpc/grpc-js';
import type {
  ChangeGuard,
  CliServiceClient,
  GetReplicaResponse,
  GetStatusResponse,
  PrepareResetRequest,
} from '../../proto/gen/raft/v1/cli.ts';
import { printableLine } from '../../proto/model/printable.ts';
import { SECRET_METADATA } from '../../proto/security/secret-file.ts';
import { ConnectionPool } from '../connection/connection-pool.ts';
import { MembershipError } from '../errors/membership-error.ts';
import { presentedFingerprint } from '../connection/peer-fingerprint.ts';
import { dialingWith, type ReplicaTls } from '../connection/tls.ts';

/** A decoded response can take fifty times as much memory. A real one has a few kilobytes. */
const RESPONSE_BYTES_MAX = 128 * 1024;
const ERROR_LENGTH_MAX = 1_024;
const CODE_LENGTH_MAX = 64;

export type ReplicaClientOptions = {
  /** `host:port` of the server. */
  readonly address: string;
  readonly group: string;
  /** Returns the cluster's shared secret. Called before each request. */
  readonly authSecret: () => string;
  /** TLS settings. Default: plaintext. */
  readonly tls?: ReplicaTls | undefined;
};

export type ReplicaStatus = GetStatusResponse;

/** The reset to prepare on one disk; see PrepareResetRequest in cli.proto. */
export type ReplicaResetPlan = Readonly<Omit<PrepareResetRequest, 'groupId' | 'newPeers'>> & {
  readonly newPeers: readonly string[];
};

/** Preconditions of a membership change; see ChangeGuard in cli.proto. */
export type ReplicaGuard = Readonly<ChangeGuard>;

type Options = { readonly deadline: number };
type Callback<T> = (error: ServiceError | null, response: T) => void;

/**
 * Administers one server at a known address, without retries or leader discovery. Methods reject
 * with `MembershipError`. `timeoutMs` is the timeout of one call in milliseconds. The size of
 * responses and errors is limited, because the server need not be trusted.
 */
export class ReplicaClient implements Disposable {
  readonly #pool: ConnectionPool;
  readonly #options: ReplicaClientOptions;
  readonly #groupId: string;

  constructor(options: ReplicaClientOptions) {
    this.#pool = new ConnectionPool(options.tls && dialingWith(options.tls), {
      'grpc.max_receive_message_length': RESPONSE_BYTES_MAX,
    });
    this.#options = options;
    this.#groupId = options.group;
  }

  /**
   * Returns the server's status. With `linearizable`, the call rejects with EPERM unless a quorum
   * has just confirmed the server as leader, and reports whether the group lacks `position`, the
   * `commitPosition` of an earlier status.
   */
  status(options: {
    readonly linearizable: boolean;
    readonly position?: string | undefined;
    readonly timeoutMs: number;
  }): Promise<ReplicaStatus> {
    const { linearizable, position, timeoutMs } = options;
    const request = { groupId: this.#groupId, linearizable, position };
    return this.#call(timeoutMs, (...rest) => this.#cli.getStatus(request, ...rest));
  }

  /**
   * Returns the SHA-256 fingerprint of the certificate that the server presents on a new
   * connection, or undefined if this client does not use TLS or no certificate is received in time.
   */
  async shownCertificate(timeoutMs: number): Promise<string | undefined> {
    const { address, tls } = this.#options;
    return tls && presentedFingerprint(address, tls.identity.current(), timeoutMs);
  }

  /**
   * Returns a summary of the disk in any state. With `verify`, checks the log and snapshot first.
   */
  replica(options: {
    readonly verify: boolean;
    readonly timeoutMs: number;
  }): Promise<GetReplicaResponse> {
    const { verify, timeoutMs } = options;
    const request = { groupId: this.#groupId, verify };
    return this.#call(timeoutMs, (...rest) => this.#cli.getReplica(request, ...rest));
  }

  /** Prepares a planned reset: checks the disk, closes it to writes and makes a safety copy. */
  async prepareReset(plan: ReplicaResetPlan, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, ...plan, newPeers: [...plan.newPeers] };
    await this.#call(timeoutMs, (...rest) => this.#cli.prepareReset(request, ...rest));
  }

  /**
   * Runs one step of a prepared reset on the server's disk:
   * - `commit` switches the disk to the new lineage.
   * - `reopen` accepts writes again, after which the reset cannot be rolled back.
   * - `close` stops the new lineage.
   * - `undo` restores the state before the plan, which may restart the server.
   */
  async resetStep(
    step: 'commit' | 'reopen' | 'close' | 'undo',
    target: { readonly peerId: string; readonly planHash: string },
    timeoutMs: number,
  ): Promise<void> {
    const request = { groupId: this.#groupId, ...target };
    await this.#call<unknown>(timeoutMs, (...rest) => this.#cli[`${step}Reset`](request, ...rest));
  }

  /** Makes a server with an empty disk the only voter of a new group. */
  async bootstrap(peerId: string, clusterId: string, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, peerId, clusterId };
    await this.#call(timeoutMs, (...rest) => this.#cli.bootstrap(request, ...rest));
  }

  /**
   * Makes a removed member quarantine its data and restart. A member in a history conflict rejects
   * the call unless `discardHistory` is set.
   */
  async joinFresh(
    peerId: string,
    disk: { readonly oldIncarnation: string; readonly discardHistory?: boolean },
    timeoutMs: number,
  ): Promise<void> {
    const request = { groupId: this.#groupId, peerId, ...disk };
    await this.#call(timeoutMs, (...rest) => this.#cli.joinFresh(request, ...rest));
  }

  /** Commits a new fencing token. The server must be the leader. */
  async claimOperator(guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', guard };
    await this.#call(timeoutMs, (...rest) => this.#cli.claimOperator(request, ...rest));
  }

  /** Adds one voter after it has caught up (braft add_peer). The server must be the leader. */
  async addPeer(peerId: string, guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', peerId, guard };
    await this.#call(timeoutMs, (...rest) => this.#cli.addPeer(request, ...rest));
  }

  /** Removes one voter (braft remove_peer). The server must be the leader. */
  async removePeer(peerId: string, guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', peerId, guard };
    await this.#call(timeoutMs, (...rest) => this.#cli.removePeer(request, ...rest));
  }

  /** Replaces the voters with `newPeers`, using joint consensus. The server must be the leader. */
  async changePeers(
    newPeers: readonly string[],
    guard: ReplicaGuard,
    timeoutMs: number,
  ): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', newPeers: [...newPeers], guard };
    await this.#call(timeoutMs, (...rest) => this.#cli.changePeers(request, ...rest));
  }

  /** Transfers leadership to `peerId`. Resolves when the transfer has started. */
  async transferLeader(peerId: string, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', peerId };
    await this.#call(timeoutMs, (...rest) => this.#cli.transferLeader(request, ...rest));
  }

  [Symbol.dispose](): void {
    this.#pool[Symbol.dispose]();
  }

  get #cli(): CliServiceClient {
    return this.#pool.to(this.#options.address).cli;
  }

  #call<T>(
    timeoutMs: number,
    start: (metadata: Metadata, options: Options, callback: Callback<T>) => ClientUnaryCall,
  ): Promise<T> {
    const metadata = new Metadata();
    metadata.set(SECRET_METADATA, this.#options.authSecret());
    return new Promise((resolve, reject) => {
      start(metadata, { deadline: Date.now() + timeoutMs }, (error, response) => {
        if (error === null) resolve(response);
        else reject(errorOf(error));
      });
    });
  }
}

function errorOf(error: ServiceError): MembershipError {
  const [code] = error.metadata.get('raft-error');
  const [number] = error.metadata.get('raft-error-number');
  // A Raft error means that the change was not made, unless the status is UNKNOWN.
  const isRejected = typeof code === 'string' && error.code !== status.UNKNOWN;
  const name = typeof code === 'string' ? printableLine(code, CODE_LENGTH_MAX) : status[error.code];
  return new MembershipError(name, printableLine(error.details, ERROR_LENGTH_MAX), {
    number: Number(number ?? error.code),
    outcome: isRejected ? 'notProposed' : 'unknown',
    cause: error,
  });
}
