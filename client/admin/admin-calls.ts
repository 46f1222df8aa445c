import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BackupResponse } from '../../proto/gen/atomic/v1/atomic.ts';
import { CliServiceService as CLI } from '../../proto/gen/raft/v1/cli.ts';
import { GROUP_METADATA } from '../../common/grpc/call-metadata.ts';
import {
  isServiceError,
  unaryCall,
  RELAY_METADATA,
  type UnaryMethod,
} from '../../common/grpc/unary-call.ts';
import { messageOf } from '../../common/model/error.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { parsePeerId, parsePeers, peerAddress } from '../../common/model/peer-id.ts';
import { RAFT_ERROR_NUMBERS } from '../../common/model/rejection.ts';
import { backoffMs } from '../../common/scheduling/backoff.ts';
import { RESEND_BACKOFF } from '../../common/session/retry.ts';
import { DEFAULT_GROUP } from '../api/connect-options.ts';
import { accessOf, type Access, type AccessOptions } from '../connection/access.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import type { Credentials } from '../connection/credentials.ts';
import { noConnectionText } from '../errors/failure.ts';
import { MembershipError, SEVERAL_GROUPS } from '../errors/membership-error.ts';
import { AddressBook } from '../routing/address-book.ts';
import { leaderAmong, type LeaderReport, type LeaderReports } from './leader-reports.ts';
import { MemberRoutes, type Route } from './member-routes.ts';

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

/** `group` is for a request that has no field for it. */
type GroupRoute = Route & { readonly group?: string };

/** Timeout of a GetLeader call to one member if the client has no timeout. */
const GET_LEADER_TIMEOUT_MS = 10_000;
/** The errors of a server that does not respond. Another member may serve a read after them. */
export const UNAVAILABLE: ReadonlySet<string> = new Set(['EHOSTDOWN', 'ETIMEDOUT', 'UNAVAILABLE']);
/** These cannot change another group. `JoinFresh` names the incarnation of its disk. */
const HARMLESS_METHODS: ReadonlySet<string> = new Set(
  [CLI.getStatus, CLI.getReplica, CLI.joinFresh].map(({ path }) => path),
);
const DENIALS: ReadonlySet<status> = new Set([status.UNAUTHENTICATED, status.PERMISSION_DENIED]);

/** Delivers administrative calls: it finds the leader, chooses a route and retries. */
export class AdminCalls implements Disposable {
  readonly group: string;
  readonly #pool: ConnectionPool;
  readonly #conf: readonly PeerId[];
  readonly #timeoutMs: number;
  readonly #maxRetry: number;
  readonly #credentials: Credentials;
  readonly #addresses: AddressBook;
  readonly #routes: MemberRoutes;
  readonly #queryTimeoutMs: number;
  /** With `oneGroup`, the servers in `conf` have been compared, and belong to one group. */
  #discovery: 'notAsked' | 'noLeader' | 'oneGroup' = 'notAsked';

  /** @throws MembershipError EINVAL if an option, the secret file or a certificate is invalid. */
  constructor(options: MembershipClientOptions) {
    this.group = options.group ?? DEFAULT_GROUP;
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
      group: this.group,
      pool,
      addresses: this.#addresses,
      timeoutMs,
    });
  }

  /** Retries `call` with the current leader, but only after failures that had no effect. */
  withLeader<T>(call: (leader: PeerId) => Promise<T>): Promise<T> {
    return this.withRetries(async () => call(await this.#findLeader()));
  }

  /** Calls a method of MaintenanceService at the leader. */
  maintenance<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    return this.withLeader((leader) => this.once(leader, method, request));
  }

  /** Calls a method of CliService at the leader, which the request names. */
  atLeader<Fields extends object, Response>(
    method: UnaryMethod<NoInfer<Fields> & { groupId: string; leaderId: string }, Response>,
    fields: Fields,
  ): Promise<Response> {
    return this.withLeader((leaderId) =>
      this.once(leaderId, method, { ...fields, groupId: this.group, leaderId }),
    );
  }

  /** Calls a method of CliService at the member `peer`, which the request names. */
  atPeer<Fields extends object, Response>(
    peer: string,
    method: UnaryMethod<NoInfer<Fields> & { groupId: string; peerId: string }, Response>,
    fields: Fields,
  ): Promise<Response> {
    const peerId = peerOf('peer', peer);
    const request = { ...fields, groupId: this.group, peerId };
    return this.withRetries(() => this.once(peerId, method, request));
  }

  /** Repeats `attempt` up to `maxRetry` times after failures that had no effect. */
  async withRetries<T>(attempt: () => Promise<T>): Promise<T> {
    for (let failures = 1; ; failures++) {
      try {
        return await attempt();
      } catch (error) {
        if (failures > this.#maxRetry || !isTransient(error)) throw error;
        await sleep(10 * backoffMs(RESEND_BACKOFF, failures, Math.random()));
      }
    }
  }

  /** Calls a member, directly or through a relay, without retries. */
  once<Request, Response>(
    peer: PeerId,
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const isHarmless = HARMLESS_METHODS.has(method.path);
    return this.#route(peerAddress(peer), isHarmless, (route) =>
      this.#send(route, method, request),
    );
  }

  /** Calls whichever server responds at `address`, without retries. */
  atAddress<Request, Response>(
    address: string,
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    this.#pool.dropIfFailed(address);
    return this.#send({ address }, method, request);
  }

  /** Makes a read that every member serves, at the first peer in `conf` that can be reached. */
  atAny<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    return this.withRetries(() => this.#tryEach(method, request));
  }

  /** See `MembershipClient.backup`. */
  async *backup(
    peer: PeerId,
    {
      timeoutMs,
      allowStale,
      signal,
    }: { timeoutMs: number; allowStale: boolean; signal?: AbortSignal },
  ): AsyncGenerator<BackupResponse> {
    const address = peerAddress(peer);
    const route = await this.#route(address, true, async (candidate) => {
      const request = { groupId: this.group, linearizable: false };
      // A stream cannot change its route later, so a relay is tried with a unary call.
      if (candidate.relayTo !== undefined) await this.#send(candidate, CLI.getStatus, request);
      return candidate;
    });
    signal?.throwIfAborted();
    const stream = this.#pool
      .to(route.address)
      .maintenance.backup({ group: this.group, allowStale }, this.#metadata(route), {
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

  [Symbol.dispose](): void {
    this.#pool[Symbol.dispose]();
  }

  async #tryEach<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    let failure: unknown = invalid('conf: at least one peer is required; set url or conf');
    const timeoutMs = this.#queryTimeoutMs;
    for (const address of this.#conf.map(peerAddress)) {
      this.#pool.dropIfFailed(address);
      try {
        return await this.#send({ address, group: this.group }, method, request, timeoutMs);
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
      compares: this.#discovery !== 'oneGroup',
    });
    if (found.severalGroups !== undefined) throw invalid(found.severalGroups, SEVERAL_GROUPS);
    if (found.leader !== undefined) this.#discovery = 'oneGroup';
    else if (this.#discovery === 'notAsked') this.#discovery = 'noLeader';
    return found;
  }

  async #reportOf(peer: PeerId): Promise<LeaderReport> {
    const address = peerAddress(peer);
    const request = { groupId: this.group };
    const response = await this.#send({ address }, CLI.getLeader, request, this.#queryTimeoutMs);
    if (this.#addresses.update(address, response) === 'foreign' && this.#discovery === 'oneGroup') {
      throw invalid('it belongs to another group than the one that this client has used');
    }
    return { ...response, address, leader: peerOf('leader', response.leaderId) };
  }

  async #route<T>(
    address: string,
    isHarmless: boolean,
    send: (route: Route) => Promise<T>,
  ): Promise<T> {
    // This rejects a `conf` of several groups, and learns the members' incarnations if there is a leader.
    if (this.#discovery === 'notAsked' && !this.#addresses.isGiven(address))
      await this.#askForLeader();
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

/** @throws MembershipError EINVAL, which names the setting `name`. */
export function peerOf(name: string, text: string): PeerId {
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
