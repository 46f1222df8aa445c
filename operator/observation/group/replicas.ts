import type { z } from 'zod';
import {
  MembershipError,
  ReplicaClient,
  type ReplicaStatus,
  type ReplicaTls,
} from '../../../client/admin/index.ts';
import type { SequenceStatus } from '../../../common/counters/sequences.ts';
import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { messageOf } from '../../../common/model/error.ts';
import { joinHostPort } from '../../../common/model/host-port.ts';
import { GROUP, PORTS, type ClusterName } from '../../api/names.ts';
import {
  checkReport,
  diskSchema,
  rulesSchema,
  statusSchema,
  usageSchema,
  type Membership,
} from './member-reports.ts';

const STATUS_TIMEOUT_MS = 1_000;
const CONFIRM_TIMEOUT_MS = 2_000;
/** Error code with which a server in inspection mode rejects all calls except disk inspection. */
const UNUSABLE_DISK = 'EIO';
const NOT_LEADER = 'EPERM';
/** Matches the durations and the time that grpc-js adds to its errors. */
const VARYING_DETAILS = / after [\d.]+s,.*| \(\d{4}-\d\d-\d\dT[^)]*\).*/;
const FAILURE_LENGTH_MAX = 200;
/** Matches the errors of grpc-js for a response that is too large or cannot be decoded. */
const UNREADABLE = /^(Received message .*larger than|Response message parsing error)/;

/** The operator's client for one server. */
export type Replica = Pick<ReplicaClient, keyof ReplicaClient>;

export type ReplicaActions = Omit<Replica, 'status' | 'replica' | 'listSequences' | 'usedBytes'>;

/**
 * Creates a client for the server at `host:port`. `authSecret` is called for every request; `tls`
 * is undefined for a plaintext server.
 */
export type ConnectReplica = (
  address: string,
  authSecret: () => string,
  tls?: ReplicaTls,
) => Replica;

export const connectReplica: ConnectReplica = (address, authSecret, tls) =>
  new ReplicaClient({ address, group: GROUP, authSecret, tls });

/** Messages by IP address: why a server's report was invalid, and why a call for its status failed. */
export type CallErrors = Readonly<Record<'rejections' | 'failures', ReadonlyMap<string, string>>>;

/** The report of a server that cannot start from its disk. */
export type InspectedReplica = GetReplicaResponse;

/** Returns `host:port` of the server in the pod with this IP address. */
export function addressOf(ip: string): string {
  return joinHostPort(ip, PORTS.grpc);
}

/**
 * Clients for the servers of one cluster, by pod IP address. Owns the connections. Every report is
 * checked here, and an invalid one counts as no response.
 */
export class Replicas implements Disposable {
  readonly #clients = new Map<string, Replica>();
  readonly #rejections = new Map<string, string>();
  readonly #failures = new Map<string, string>();
  readonly #cluster: ClusterName;
  readonly #connect: (address: string, withTls: boolean) => Replica;
  #withTls: ReadonlySet<string> = new Set();

  constructor(cluster: ClusterName, connect: (address: string, withTls: boolean) => Replica) {
    this.#cluster = cluster;
    this.#connect = connect;
  }

  /** Sets the IP addresses whose servers use TLS. */
  setTlsAddresses(ips: ReadonlySet<string>): void {
    // Drop a client whose TLS setting changed: its address may now belong to another pod.
    this.#keep((ip) => this.#withTls.has(ip) === ips.has(ip));
    this.#withTls = ips;
  }

  /**
   * Returns the status of the server at `ip`, its disk report if it cannot start from its disk, or
   * undefined if it does not respond.
   */
  async status(ip: string): Promise<ReplicaStatus | InspectedReplica | undefined> {
    const server = this.#clientAt(ip);
    const timeoutMs = STATUS_TIMEOUT_MS;
    try {
      return await this.#checked(
        ip,
        statusSchema,
        server.status({ linearizable: false, timeoutMs }),
      );
    } catch (error) {
      // A missing response is a valid observation; the planner decides what it means.
      const isInspected = error instanceof MembershipError && error.code === UNUSABLE_DISK;
      if (!isInspected) {
        this.#recordFailure(ip, error);
        return undefined;
      }
    }
    return this.diskAt(ip)
      .replica({ verify: false, timeoutMs })
      .catch(() => undefined);
  }

  /**
   * Returns the status of the server at `ip` only if a quorum has just confirmed it as leader. The
   * status says whether the group lacks the entry at `position`.
   */
  async confirmed(ip: string, position: string | undefined): Promise<ReplicaStatus | undefined> {
    try {
      const options = { linearizable: true, position, timeoutMs: CONFIRM_TIMEOUT_MS };
      return await this.#checked(ip, statusSchema, this.#clientAt(ip).status(options));
    } catch (error) {
      // A server that says that it is not the leader has responded.
      const isDenied = error instanceof MembershipError && error.code === NOT_LEADER;
      if (!isDenied) this.#recordFailure(ip, error);
      return undefined;
    }
  }

  /** Returns the size of the keys on the server at `ip`; undefined without a valid response. */
  async usedBytes(ip: string): Promise<number | undefined> {
    const bytes = await this.#clientAt(ip)
      .usedBytes(STATUS_TIMEOUT_MS)
      .catch(() => undefined);
    return usageSchema.safeParse(bytes).data;
  }

  /** Returns the rules of the leader at `ip`. @throws MembershipError, or Error if they are invalid. */
  async sequences(ip: string): Promise<readonly SequenceStatus[]> {
    const rules = await this.#clientAt(ip).listSequences(CONFIRM_TIMEOUT_MS);
    if (rulesSchema.safeParse(rules).success) return rules;
    throw new Error('its rules are outside the limits');
  }

  /** Returns the call that inspects the disk of the server at `ip`. It rejects an invalid report. */
  diskAt(ip: string): Pick<Replica, 'replica'> {
    return {
      replica: (options) => this.#checked(ip, diskSchema, this.#clientAt(ip).replica(options)),
    };
  }

  /** Returns the calls of the server at `ip` that have no report as their result. */
  at(ip: string): ReplicaActions {
    return this.#clientAt(ip);
  }

  /** Returns why reports were invalid and why status calls failed since the previous call, by IP address. */
  takeErrors(): CallErrors {
    const errors = { rejections: new Map(this.#rejections), failures: new Map(this.#failures) };
    this.#rejections.clear();
    this.#failures.clear();
    return errors;
  }

  /** Closes the clients of all servers that are not in `ips`. */
  keepOnly(ips: ReadonlySet<string>): void {
    this.#keep((ip) => ips.has(ip));
  }

  [Symbol.dispose](): void {
    this.#keep(() => false);
  }

  #clientAt(ip: string): Replica {
    const known = this.#clients.get(ip);
    if (known !== undefined) return known;
    const client = this.#connect(addressOf(ip), this.#withTls.has(ip));
    this.#clients.set(ip, client);
    return client;
  }

  async #checked<Report extends Membership>(
    ip: string,
    schema: z.ZodType<Report>,
    call: Promise<Report>,
  ): Promise<Report> {
    const response = await call.catch((error: unknown) => {
      const isUnreadable = error instanceof MembershipError && UNREADABLE.test(error.message);
      throw isUnreadable ? this.#reject(ip, error.message) : error;
    });
    const checked = checkReport(this.#cluster, schema, response);
    if ('rejection' in checked) throw this.#reject(ip, checked.rejection);
    return checked.report;
  }

  /** Omits what differs between calls, because each new message would be a write of the status. */
  #recordFailure(ip: string, error: unknown): void {
    const code = error instanceof MembershipError ? `${error.code}: ` : '';
    const message = messageOf(error).replace(VARYING_DETAILS, '');
    this.#failures.set(ip, `${code}${message}`.slice(0, FAILURE_LENGTH_MAX));
  }

  #reject(ip: string, cause: string): Error {
    const message = `its report is invalid (${cause})`;
    this.#rejections.set(ip, message);
    return new Error(message);
  }

  #keep(isKept: (ip: string) => boolean): void {
    for (const [ip, client] of this.#clients) {
      if (isKept(ip)) continue;
      client[Symbol.dispose]();
      this.#clients.delete(ip);
    }
  }
}
