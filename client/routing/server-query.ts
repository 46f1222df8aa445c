import { setMaxListeners } from 'node:events';
import { performance } from 'node:perf_hooks';
import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import type { GetLeaderResponse } from '../../proto/gen/raft/v1/cli.ts';
import { hasOrigin, reportedOrigin } from '../../common/grpc/call-metadata.ts';
import { OUTCOME_TRAILER } from '../../common/grpc/failure.ts';
import { acceptsConnections } from '../connection/tcp-probe.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import type { Credentials } from '../connection/credentials.ts';
import { noConnectionText } from '../errors/failure.ts';
import { uninstrumented } from '../tracing/spans.ts';
import { addressOf, type AddressBook } from './address-book.ts';
import type { LineageGuard, LineageMismatch } from './lineage-guard.ts';
import type { Outage } from './outage.ts';
import { QUERY_TIMEOUT_MS, QueryPace } from './query-pace.ts';
import type { TlsFaults } from './tls-faults.ts';

/** What a client needs to call the servers of its group. */
export type GroupAccess = {
  readonly group: string;
  readonly pool: ConnectionPool;
  readonly guard: LineageGuard;
  readonly credentials: Credentials;
  readonly outage: Outage;
  readonly tlsFaults: TlsFaults;
};

/** A server of the group that knows a leader. */
export type Server = {
  readonly address: string;
  /** The peer ID of the leader that the server named. */
  readonly leader: string;
  /** Whether `address` is the leader's own. A proxy in front of the leader has another address. */
  readonly isLeader: boolean;
  /** How many milliseconds the server took to respond to the query. */
  readonly responseMs: number;
};

export type QueryResult =
  | { readonly type: 'found'; readonly server: Server }
  /** `isRival`: the server's group has a leader and fits the client's options, so the caller may have meant it. */
  | { readonly type: 'mismatch'; readonly mismatch: LineageMismatch; readonly isRival: boolean }
  | Denial
  /** `notFound`: the server lacks the group. `rejected`: another error. `silent`: no response. */
  | { readonly type: 'notFound' | 'rejected' | 'silent'; readonly message: string }
  /** An advertised address is unreachable or leads to another server than advertised. */
  | { readonly type: 'unusable' };

/** The server does not accept this client's credentials. */
export type Denial = {
  readonly type: 'denied';
  readonly code: 'unauthenticated' | 'permissionDenied';
  readonly message: string;
};

type Reply = {
  readonly error: ServiceError | null;
  readonly response: GetLeaderResponse | undefined;
  /** The metadata with the origin. Undefined if the server sent none. */
  readonly metadata: Metadata | undefined;
};

/** An unusable address is not dialed again for this long. */
const UNUSABLE_PAUSE_MS = 500;

/** A denial is reused for this long, because servers limit the wrong passwords of each address. */
const DENIAL_PAUSE_MS = 1_000;

const DENIAL_CODES: Partial<Record<status, Denial['code']>> = {
  [status.UNAUTHENTICATED]: 'unauthenticated',
  [status.PERMISSION_DENIED]: 'permissionDenied',
};

const UNUSABLE: QueryResult = { type: 'unusable' };

/** Asks servers for the leader (braft CliService.get_leader) and verifies who responded. */
export class ServerQueries implements Disposable {
  readonly #access: GroupAccess;
  readonly #addresses: AddressBook;
  readonly #inProgress = new Map<string, Promise<QueryResult>>();
  /** The results of the addresses that are not queried again for now. */
  readonly #paused = new Map<string, { readonly result: QueryResult; readonly until: number }>();
  /** The given addresses that accepted no connection when they were last checked. */
  readonly #unreachable = new Set<string>();
  readonly #paces = new Map<string, QueryPace>();
  readonly #closed = new AbortController();

  constructor(access: GroupAccess, addresses: AddressBook) {
    this.#access = access;
    this.#addresses = addresses;
    // There is one listener per address, and a group may have more than ten members.
    setMaxListeners(0, this.#closed.signal);
  }

  /** Queries `address`, or joins the query in progress. */
  query(address: string): Promise<QueryResult> {
    return this.#inProgress.getOrInsertComputed(address, () =>
      uninstrumented(() => this.#query(address)).finally(() => this.#inProgress.delete(address)),
    );
  }

  /** Makes `denial` the result of the address for a while, and returns it. */
  recordDenial(address: string, denial: Denial): QueryResult {
    return this.#pause(address, denial, DENIAL_PAUSE_MS);
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }

  async #query(address: string): Promise<QueryResult> {
    const paused = this.#pausedResult(address);
    if (paused !== undefined) return paused;
    const isGiven = this.#addresses.isGiven(address);
    if (!isGiven && !(await this.#isReachable(address))) return this.#avoid(address);
    const pace = this.#paceOf(address);
    // Pauses and long timeouts must not hide an outage, such as that of frozen servers.
    using misses = setInterval(() => {
      if (pace.hasExpired) this.#access.outage.recordMiss(`${address} does not respond`);
    }, QUERY_TIMEOUT_MS.first);
    misses.unref();
    await pace.pause();
    if (this.#closed.signal.aborted) return UNUSABLE;
    const checkOrigin = this.#access.guard.beginCall(address);
    const redial = isGiven && this.#access.outage.isKnown ? this.#redial(address) : undefined;
    const reply = await this.#getLeaderPaced(address, isGiven, pace);
    this.#observeTls(address, reply);
    if (reply.error !== null) await redial;
    // The guard must not learn a lineage from a server of another group.
    if (!isGiven && !this.#isMember(address, reply)) return this.#avoid(address);
    const hasLeader = reply.error === null;
    const mismatch = reply.metadata && checkOrigin(reply.metadata, { hasLeader });
    if (mismatch === undefined) return this.#resultOf(address, reply);
    return { type: 'mismatch', mismatch, isRival: this.#isRival(mismatch, reply) };
  }

  #observeTls(address: string, { error }: Reply): void {
    const { pool, tlsFaults } = this.#access;
    const mayBeTls = error?.code === status.UNAVAILABLE && this.#addresses.isGiven(address);
    if (error === null || pool.isConnected(address)) tlsFaults.recordResponse();
    else if (mayBeTls) void tlsFaults.check(address, this.#closed.signal);
  }

  #paceOf(address: string): QueryPace {
    return this.#paces.get(address) ?? new QueryPace();
  }

  #isRival({ type }: LineageMismatch, { error, metadata = new Metadata() }: Reply): boolean {
    return (
      type === 'foreign' && error === null && this.#access.guard.allows(reportedOrigin(metadata))
    );
  }

  async #isReachable(address: string): Promise<boolean> {
    const { signal } = this.#closed;
    if (this.#access.pool.hasSocket(address)) return true;
    const timeoutMs = QUERY_TIMEOUT_MS.first;
    return !signal.aborted && acceptsConnections(address, { timeoutMs, signal });
  }

  /**
   * Replaces the channel once its address accepts connections again. The channel's backoff, or an
   * attempt whose packets were lost, could otherwise outlast an outage by many seconds.
   */
  async #redial(address: string): Promise<void> {
    const { pool } = this.#access;
    if (!(await this.#isReachable(address))) this.#unreachable.add(address);
    else if (this.#unreachable.delete(address) && !pool.hasSocket(address)) pool.drop(address);
  }

  #isMember(address: string, { error, metadata }: Reply): boolean {
    if (metadata !== undefined)
      return this.#addresses.identifies(address, reportedOrigin(metadata));
    // The query has failed, which is harmless unless a denial by an unknown server ends the search.
    return error === null || !(error.code in DENIAL_CODES);
  }

  #avoid(address: string): QueryResult {
    this.#access.pool.drop(address);
    return this.#pause(address, UNUSABLE, UNUSABLE_PAUSE_MS);
  }

  #pause(address: string, result: QueryResult, forMs: number): QueryResult {
    this.#paused.set(address, { result, until: performance.now() + forMs });
    return result;
  }

  #pausedResult(address: string): QueryResult | undefined {
    const now = performance.now();
    for (const [one, { until }] of this.#paused) if (until <= now) this.#paused.delete(one);
    return this.#paused.get(address)?.result;
  }

  async #getLeaderPaced(address: string, isGiven: boolean, pace: QueryPace): Promise<Reply> {
    const startedAt = performance.now();
    const reply = await this.#getLeader(address, isGiven, pace.timeoutMs);
    const now = performance.now();
    pace.record(
      now - startedAt,
      reply.error?.code === status.DEADLINE_EXCEEDED,
      now,
      Math.random(),
    );
    // Without a connection, queries cost the server nothing, and each renews a stuck attempt.
    if (reply.error === null || this.#access.pool.isConnected(address))
      this.#paces.set(address, pace);
    else this.#paces.delete(address);
    return reply;
  }

  /** An advertised address gets no credentials before this query has shown where it leads. */
  #getLeader(address: string, isGiven: boolean, timeoutMs: number): Promise<Reply> {
    const { group, pool, credentials } = this.#access;
    const { signal } = this.#closed;
    return new Promise((resolve) => {
      let headers: Metadata | undefined;
      const call = pool
        .to(address, {
          isOneServer: this.#addresses.isAdvertised(address),
          hasAlternatives: this.#addresses.given().length > 1,
        })
        .cli.getLeader(
          { groupId: group },
          isGiven ? credentials.addTo(new Metadata()) : new Metadata(),
          { deadline: Date.now() + timeoutMs },
          (error, response?: GetLeaderResponse) => {
            signal.removeEventListener('abort', cancel);
            const isInTrailers = error !== null && hasOrigin(error.metadata);
            resolve({ error, response, metadata: isInTrailers ? error.metadata : headers });
          },
        );
      const cancel = (): void => {
        call.cancel();
      };
      signal.addEventListener('abort', cancel);
      call.on('metadata', (metadata: Metadata) => {
        headers = metadata;
      });
    });
  }

  #resultOfError(address: string, error: ServiceError): QueryResult {
    const { outage } = this.#access;
    const hasExpired = error.code === status.DEADLINE_EXCEEDED;
    const isSilent = hasExpired || error.code === status.UNAVAILABLE;
    const cause = hasExpired
      ? ' does not respond'
      : noConnectionText(error, this.#access.pool.usesTls);
    const message = `${address}${cause ?? `: ${error.details}`}`;
    const code = DENIAL_CODES[error.code];
    // Only a server's own rejection, as for a limit on connections, has the outcome trailer.
    if (code !== undefined || error.metadata.get(OUTCOME_TRAILER).length > 0) outage.end();
    else if (isSilent || error.metadata.get('raft-error')[0] === 'EAGAIN')
      outage.recordMiss(message);
    if (code !== undefined) return this.recordDenial(address, { type: 'denied', code, message });
    if (error.code === status.NOT_FOUND) return { type: 'notFound', message };
    return { type: isSilent ? 'silent' : 'rejected', message };
  }

  #resultOf(address: string, { error, response }: Reply): QueryResult {
    if (error !== null) return this.#resultOfError(address, error);
    if (response === undefined) return UNUSABLE;
    const group = this.#addresses.update(address, response);
    if (group === 'foreign') {
      const message = `${address} belongs to another group than the one that this client has used`;
      return { type: 'mismatch', mismatch: { type: 'foreign', message }, isRival: true };
    }
    if (group === 'recreated') {
      this.#access.guard.invalidate('the disks of all members of the group were replaced');
    }
    const leader = response.leaderId;
    const isLeader = addressOf(leader) === address;
    this.#access.outage.recordLeader(isLeader);
    const responseMs = this.#paceOf(address).lastMs;
    return { type: 'found', server: { address, leader, isLeader, responseMs } };
  }
}
