import {
  MembershipError,
  ReplicaClient,
  type ReplicaStatus,
  type ReplicaTls,
} from '../../client/index.ts';
import type { GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import { GROUP, PORTS } from '../resources/names.ts';

const STATUS_TIMEOUT_MS = 1_000;
const CONFIRM_TIMEOUT_MS = 2_000;
/** What a server refuses everything with that can only tell what is on its disk. */
const UNUSABLE_DISK = 'EIO';

/** One server, as the operator calls it. */
export type Replica = Pick<ReplicaClient, keyof ReplicaClient>;

/**
 * Makes what calls the server at `host:port`; the secret is asked for at every call. `tls`: undefined
 * for a server without.
 */
export type ConnectReplica = (
  address: string,
  authSecret: () => string,
  tls?: ReplicaTls,
) => Replica;

export const connectReplica: ConnectReplica = (address, authSecret, tls) =>
  new ReplicaClient({ address, group: GROUP, authSecret, tls });

/** What a server says that cannot start from its disk. */
export type InspectedReplica = GetReplicaResponse;

/** What such a server refuses everything else with. */
export function unusableDisk(damage: string): MembershipError {
  return new MembershipError(UNUSABLE_DISK, damage, { number: 0, outcome: 'notProposed' });
}

/** `host:port` of the server in the pod with this address. */
export function addressOf(ip: string): string {
  return `${ip.includes(':') ? `[${ip}]` : ip}:${String(PORTS.grpc)}`;
}

/** The servers of one cluster by their pods' addresses. Owns the connections. */
export class Replicas implements Disposable {
  readonly #clients = new Map<string, Replica>();
  readonly #connect: (address: string, withTls: boolean) => Replica;
  #withTls: ReadonlySet<string> = new Set();

  constructor(connect: (address: string, withTls: boolean) => Replica) {
    this.#connect = connect;
  }

  /** Says at which addresses servers speak TLS. */
  speakTls(ips: ReadonlySet<string>): void {
    // Another pod may have the address of one that spoke otherwise.
    this.#keep((ip) => this.#withTls.has(ip) === ips.has(ip));
    this.#withTls = ips;
  }

  /**
   * What the server at `ip` says of itself; of one that cannot start from its disk, what it says of
   * that; undefined when it does not answer.
   */
  async status(ip: string): Promise<ReplicaStatus | InspectedReplica | undefined> {
    const server = this.at(ip);
    const timeoutMs = STATUS_TIMEOUT_MS;
    try {
      return await server.status({ linearizable: false, timeoutMs });
    } catch (error) {
      // Silence is an observation: the plan decides what follows from it.
      const isInspected = error instanceof MembershipError && error.code === UNUSABLE_DISK;
      if (!isInspected) return undefined;
    }
    return server.replica({ verify: false, timeoutMs }).catch(() => undefined);
  }

  /** As `status`, by a leader that a quorum has just confirmed; undefined from anybody else. */
  async confirmed(ip: string): Promise<ReplicaStatus | undefined> {
    try {
      return await this.at(ip).status({ linearizable: true, timeoutMs: CONFIRM_TIMEOUT_MS });
    } catch {
      // As above.
      return undefined;
    }
  }

  at(ip: string): Replica {
    const known = this.#clients.get(ip);
    if (known !== undefined) return known;
    const client = this.#connect(addressOf(ip), this.#withTls.has(ip));
    this.#clients.set(ip, client);
    return client;
  }

  /** Forgets servers whose pods are gone. */
  keepOnly(ips: ReadonlySet<string>): void {
    this.#keep((ip) => ips.has(ip));
  }

  [Symbol.dispose](): void {
    this.#keep(() => false);
  }

  #keep(isKept: (ip: string) => boolean): void {
    for (const [ip, client] of this.#clients) {
      if (isKept(ip)) continue;
      client[Symbol.dispose]();
      this.#clients.delete(ip);
    }
  }
}
