import type { X509Certificate } from 'node:crypto';
import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import type { SequenceStatus } from '../../common/counters/sequences.ts';
import { MaintenanceServiceService as MAINTENANCE } from '../../proto/gen/atomic/v1/atomic.ts';
import { MonitoringServiceService as MONITORING } from '../../proto/gen/atomic/v1/monitoring.ts';
import {
  CliServiceService as CLI,
  type ChangeGuard,
  type GetReplicaResponse,
  type GetStatusResponse,
  type PrepareResetRequest,
} from '../../proto/gen/raft/v1/cli.ts';
import { isServiceError, unaryCall, type UnaryMethod } from '../../common/grpc/unary-call.ts';
import { printableLine } from '../../common/text/printable.ts';
import { SECRET_METADATA } from '../../common/security/secret-file.ts';
import { ConnectionPool } from '../connection/connection-pool.ts';
import { MembershipError } from '../errors/membership-error.ts';
import type { TlsIdentity } from '../../common/security/tls-identity.ts';
import { handshakeFailure, presentedCertificate } from '../connection/peer-certificate.ts';
import { dialingWith, type ReplicaTls } from '../connection/tls.ts';
import { listedRules, reopeningRequest, type Reopening } from './sequence-messages.ts';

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

/** @interface */
export type ReplicaStatus = GetStatusResponse;

/** The reset to prepare on one disk; see PrepareResetRequest in cli.proto. */
export type ReplicaResetPlan = Readonly<Omit<PrepareResetRequest, 'groupId' | 'newPeers'>> & {
  readonly newPeers: readonly string[];
};

/** Preconditions of a membership change; see ChangeGuard in cli.proto. @interface */
export type ReplicaGuard = Readonly<ChangeGuard>;

/**
 * Administers one server at a known address, without retries or leader discovery. Methods reject
 * with `MembershipError`. `timeoutMs` is the timeout of one call in milliseconds. The size of
 * responses and errors is limited, because the server need not be trusted.
 */
export class ReplicaClient implements Disposable {
  readonly #pool: ConnectionPool;
  readonly #options: ReplicaClientOptions;

  constructor(options: ReplicaClientOptions) {
    this.#pool = new ConnectionPool(options.tls && dialingWith(options.tls), {
      'grpc.max_receive_message_length': RESPONSE_BYTES_MAX,
    });
    this.#options = options;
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
    return this.#call(CLI.getStatus, { linearizable, position }, timeoutMs);
  }

  /**
   * Returns the unverified certificate that the server presents on a new connection, or undefined if
   * none is received in time. It needs no valid `identity`, so it also works after an expiry.
   */
  shownCertificate(
    identity: TlsIdentity | undefined,
    timeoutMs: number,
  ): Promise<X509Certificate | undefined> {
    return presentedCertificate(this.#options.address, identity, timeoutMs);
  }

  /** Returns why a member with `tls` could not connect to the server, or undefined if it could. */
  handshakeFailure(tls: ReplicaTls, timeoutMs: number): Promise<string | undefined> {
    return handshakeFailure(this.#options.address, tls, timeoutMs);
  }

  /**
   * Returns a summary of the disk in any state. With `verify`, checks the log and snapshot first.
   */
  replica(options: {
    readonly verify: boolean;
    readonly timeoutMs: number;
  }): Promise<GetReplicaResponse> {
    const { verify, timeoutMs } = options;
    return this.#call(CLI.getReplica, { verify }, timeoutMs);
  }

  /**
   * Returns the bytes that the server's keys count towards the memory budget, or undefined if it has
   * not applied the group's first settings yet.
   */
  async usedBytes(timeoutMs: number): Promise<number | undefined> {
    const request = { group: this.#options.group, samplesMax: 0 };
    const activity = await this.#call(MONITORING.getActivity, request, timeoutMs);
    return activity.memoryBudgetBytes === 0 ? undefined : activity.keyBytes;
  }

  /** Prepares a planned reset: checks the disk, closes it to writes and makes a safety copy. */
  async prepareReset(plan: ReplicaResetPlan, timeoutMs: number): Promise<void> {
    await this.#call(CLI.prepareReset, { ...plan, newPeers: [...plan.newPeers] }, timeoutMs);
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
    await this.#call(CLI[`${step}Reset`], target, timeoutMs);
  }

  /** Stores which counters to raise before writes resume. Call it between `commit` and `reopen`. */
  async prepareReopening(reopening: Reopening, timeoutMs: number): Promise<void> {
    await this.#call(
      MAINTENANCE.prepareReopening,
      reopeningRequest(this.#options.group, reopening),
      timeoutMs,
    );
  }

  /** Returns the rules of sequences. The server must be the leader. */
  async listSequences(timeoutMs: number): Promise<SequenceStatus[]> {
    const { group } = this.#options;
    return listedRules(await this.#call(MAINTENANCE.listSequences, { group }, timeoutMs));
  }

  /** Stops all sequences until their next grants. The server must be the leader. */
  async closeSequences(timeoutMs: number): Promise<void> {
    await this.#call(MAINTENANCE.closeSequences, { group: this.#options.group }, timeoutMs);
  }

  /** Makes a server with an empty disk the only voter of a new group. */
  async bootstrap(peerId: string, clusterId: string, timeoutMs: number): Promise<void> {
    await this.#call(CLI.bootstrap, { peerId, clusterId }, timeoutMs);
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
    await this.#call(CLI.joinFresh, { peerId, ...disk }, timeoutMs);
  }

  /** Commits a new fencing token. The server must be the leader. */
  async claimOperator(guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    await this.#call(CLI.claimOperator, { guard }, timeoutMs);
  }

  /** Adds one voter after it has caught up (braft add_peer). The server must be the leader. */
  async addPeer(peerId: string, guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    await this.#call(CLI.addPeer, { peerId, guard }, timeoutMs);
  }

  /** Removes one voter (braft remove_peer). The server must be the leader. */
  async removePeer(peerId: string, guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    await this.#call(CLI.removePeer, { peerId, guard }, timeoutMs);
  }

  /** Replaces the voters with `newPeers`, using joint consensus. The server must be the leader. */
  async changePeers(
    newPeers: readonly string[],
    guard: ReplicaGuard,
    timeoutMs: number,
  ): Promise<void> {
    await this.#call(CLI.changePeers, { newPeers: [...newPeers], guard }, timeoutMs);
  }

  /** Transfers leadership to `peerId`. Resolves when the transfer has started. */
  async transferLeader(peerId: string, timeoutMs: number): Promise<void> {
    await this.#call(CLI.transferLeader, { peerId }, timeoutMs);
  }

  [Symbol.dispose](): void {
    this.#pool[Symbol.dispose]();
  }

  /** An empty `leaderId` addresses the group's only node on the server. */
  async #call<Fields extends object, Response>(
    method: UnaryMethod<NoInfer<Fields> & { groupId: string; leaderId: string }, Response>,
    fields: Fields,
    timeoutMs: number,
  ): Promise<Response> {
    const { address, group: groupId, authSecret } = this.#options;
    const metadata = new Metadata();
    metadata.set(SECRET_METADATA, authSecret());
    const request = { ...fields, groupId, leaderId: '' };
    try {
      return await unaryCall(this.#pool.to(address).cli, method, request, { metadata, timeoutMs });
    } catch (error) {
      throw isServiceError(error) ? errorOf(error) : error;
    }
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
