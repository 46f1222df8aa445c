import type { ClientUnaryCall, ServiceError } from '@grpc/grpc-js';
import { Metadata, status } from '@grpc/grpc-js';
import type {
  ChangeGuard,
  CliServiceClient,
  GetReplicaResponse,
  GetStatusResponse,
  PrepareResetRequest,
} from '../../proto/gen/raft/v1/cli.ts';
import { SECRET_METADATA } from '../../proto/security/secret-file.ts';
import { ConnectionPool } from '../connection/connection-pool.ts';
import { MembershipError } from '../errors/membership-error.ts';
import { shownFingerprint } from '../connection/peer-fingerprint.ts';
import { dialingWith, type ReplicaTls } from '../connection/tls.ts';

export type ReplicaClientOptions = {
  /** `host:port` of the one server that is called. */
  readonly address: string;
  readonly group: string;
  /** The secret of the cluster; asked for at every call. */
  readonly authSecret: () => string;
  /** Absent: the server is called without TLS. */
  readonly tls?: ReplicaTls | undefined;
};

export type ReplicaStatus = GetStatusResponse;

/** What is prepared on one disk; see PrepareResetRequest in cli.proto. */
export type ReplicaResetPlan = Readonly<Omit<PrepareResetRequest, 'groupId' | 'newPeers'>> & {
  readonly newPeers: readonly string[];
};

/** Guards of a change; see ChangeGuard in cli.proto. */
export type ReplicaGuard = Readonly<ChangeGuard>;

type Options = { readonly deadline: number };
type Answer<T> = (error: ServiceError | null, response: T) => void;

/**
 * Administration of one server by its address, for those who know where each member is. It repeats
 * nothing and looks for nobody. Methods reject with MembershipError; `timeoutMs` bounds a call.
 */
export class ReplicaClient implements Disposable {
  readonly #pool: ConnectionPool;
  readonly #tls: ReplicaTls | undefined;
  readonly #address: string;
  readonly #groupId: string;
  readonly #authSecret: () => string;

  constructor({ address, group, authSecret, tls }: ReplicaClientOptions) {
    this.#pool = new ConnectionPool(tls && dialingWith(tls));
    this.#tls = tls;
    this.#address = address;
    this.#groupId = group;
    this.#authSecret = authSecret;
  }

  /**
   * What the server says of its disk. `linearizable`: only as a leader that a quorum has just
   * confirmed, otherwise rejected with EPERM.
   */
  status(options: {
    readonly linearizable: boolean;
    readonly timeoutMs: number;
  }): Promise<ReplicaStatus> {
    const { linearizable, timeoutMs } = options;
    const request = { groupId: this.#groupId, linearizable };
    return this.#call(timeoutMs, (...rest) => this.#cli.getStatus(request, ...rest));
  }

  /**
   * SHA-256 of the certificate that the server shows to whoever connects now; undefined when it is
   * called without TLS, or shows none.
   */
  async shownCertificate(timeoutMs: number): Promise<string | undefined> {
    if (this.#tls === undefined) return undefined;
    return shownFingerprint(this.#address, this.#tls.identity.current(), timeoutMs);
  }

  /** What the disk holds, whatever state it is in. `verify`: log and snapshot are read through first. */
  replica(options: {
    readonly verify: boolean;
    readonly timeoutMs: number;
  }): Promise<GetReplicaResponse> {
    const { verify, timeoutMs } = options;
    const request = { groupId: this.#groupId, verify };
    return this.#call(timeoutMs, (...rest) => this.#cli.getReplica(request, ...rest));
  }

  /** First half of a planned reset: checks the disk, closes it and copies it. */
  async prepareReset(plan: ReplicaResetPlan, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, ...plan, newPeers: [...plan.newPeers] };
    await this.#call(timeoutMs, (...rest) => this.#cli.prepareReset(request, ...rest));
  }

  /**
   * What follows on a prepared reset, on one disk: `commit` takes it over to the new history, `reopen`
   * takes writes again and leaves no way back, `close` ends the new history, and `undo` makes the disk
   * what it was before the plan, for which the server may start again.
   */
  async resetStep(
    step: 'commit' | 'reopen' | 'close' | 'undo',
    about: { readonly peerId: string; readonly planHash: string },
    timeoutMs: number,
  ): Promise<void> {
    const request = { groupId: this.#groupId, ...about };
    await this.#call<unknown>(timeoutMs, (metadata, options, answer) =>
      this.#cli[`${step}Reset`](request, metadata, options, answer),
    );
  }

  /** Makes its empty disk the only voter of a new group. */
  async bootstrap(peerId: string, clusterId: string, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, peerId, clusterId };
    await this.#call(timeoutMs, (...rest) => this.#cli.bootstrap(request, ...rest));
  }

  /** Puts the data of a removed member aside; the server then starts again. */
  async joinFresh(peerId: string, oldIncarnation: string, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, peerId, oldIncarnation };
    await this.#call(timeoutMs, (...rest) => this.#cli.joinFresh(request, ...rest));
  }

  /** A new fencing token; only a leader takes it. */
  async claimOperator(guard: ReplicaGuard, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', guard };
    await this.#call(timeoutMs, (...rest) => this.#cli.claimOperator(request, ...rest));
  }

  /** Makes `newPeers` the voters, by joint consensus; only a leader does it. */
  async changePeers(
    newPeers: readonly string[],
    guard: ReplicaGuard,
    timeoutMs: number,
  ): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', newPeers: [...newPeers], guard };
    await this.#call(timeoutMs, (...rest) => this.#cli.changePeers(request, ...rest));
  }

  /** Hands leadership to `peerId`; resolves once begun. */
  async transferLeader(peerId: string, timeoutMs: number): Promise<void> {
    const request = { groupId: this.#groupId, leaderId: '', peerId };
    await this.#call(timeoutMs, (...rest) => this.#cli.transferLeader(request, ...rest));
  }

  [Symbol.dispose](): void {
    this.#pool[Symbol.dispose]();
  }

  get #cli(): CliServiceClient {
    return this.#pool.to(this.#address).cli;
  }

  #call<T>(
    timeoutMs: number,
    start: (metadata: Metadata, options: Options, answer: Answer<T>) => ClientUnaryCall,
  ): Promise<T> {
    const metadata = new Metadata();
    metadata.set(SECRET_METADATA, this.#authSecret());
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
  // What the Raft library refused was not done, unless the change itself was lost on the way.
  const refused = typeof code === 'string' && error.code !== status.UNKNOWN;
  return new MembershipError(typeof code === 'string' ? code : status[error.code], error.details, {
    number: Number(number ?? error.code),
    outcome: refused ? 'notProposed' : 'unknown',
    cause: error,
  });
}
