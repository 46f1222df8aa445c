import { setMaxListeners } from 'node:events';
import { performance } from 'node:perf_hooks';
import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import type { GetLeaderResponse } from '../../proto/gen/raft/v1/cli.ts';
import { hasOrigin, reportedOrigin } from '../../proto/grpc/call-metadata.ts';
import { acceptsConnections } from '../connection/tcp-probe.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import { noConnectionText } from '../errors/failure.ts';
import { addressOf, type AddressBook } from './address-book.ts';
import type { LineageGuard, LineageMismatch } from './lineage-guard.ts';

/** What a client needs to call the servers of its group. */
export type GroupAccess = {
  readonly group: string;
  readonly pool: ConnectionPool;
  readonly guard: LineageGuard;
};

/** A server of the group that knows a leader. */
export type Server = {
  readonly address: string;
  /** The peer ID of the leader that the server named. */
  readonly leader: string;
  /** Whether `address` is the leader's own. A proxy in front of the leader has another address. */
  readonly isLeader: boolean;
};

export type QueryResult =
  | { readonly type: 'found'; readonly server: Server }
  | { readonly type: 'mismatch'; readonly mismatch: LineageMismatch }
  /**
   * `denied`: this client may not call, or the server lacks the group. `rejected`: another error.
   * `silent`: no response.
   */
  | { readonly type: 'denied' | 'rejected' | 'silent'; readonly message: string }
  /** An advertised address is unreachable or leads to another server than advertised. */
  | { readonly type: 'unusable' };

type Reply = {
  readonly error: ServiceError | null;
  readonly response: GetLeaderResponse | undefined;
  /** The metadata with the origin. Undefined if the server sent none. */
  readonly metadata: Metadata | undefined;
};

/** Timeout of one query. A healthy member responds much faster. */
const QUERY_TIMEOUT_MS = 1_000;
/** An unusable address is not dialed again for this long. */
const UNUSABLE_PAUSE_MS = 500;

const UNUSABLE: QueryResult = { type: 'unusable' };

/** Asks servers for the leader (braft CliService.get_leader) and verifies who responded. */
export class ServerQueries implements Disposable {
  readonly #access: GroupAccess;
  readonly #addresses: AddressBook;
  readonly #inProgress = new Map<string, Promise<QueryResult>>();
  readonly #unusable = new Map<string, { readonly until: number }>();
  readonly #closed = new AbortController();

  constructor(access: GroupAccess, addresses: AddressBook) {
    this.#access = access;
    this.#addresses = addresses;
    // There is one listener per address, and a group may have more than ten members.
    setMaxListeners(0, this.#closed.signal);
  }

  /** Queries `address`, or joins the query in progress. */
  query(address: string): Promise<QueryResult> {
    let query = this.#inProgress.get(address);
    if (query === undefined) {
      query = this.#query(address).finally(() => this.#inProgress.delete(address));
      this.#inProgress.set(address, query);
    }
    return query;
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
  }

  async #query(address: string): Promise<QueryResult> {
    const isGiven = this.#addresses.isGiven(address);
    if (!isGiven && !(await this.#isReachable(address))) return UNUSABLE;
    if (this.#closed.signal.aborted) return UNUSABLE;
    const checkOrigin = this.#access.guard.beginCall(address);
    const reply = await this.#getLeader(address);
    // The guard must not learn a lineage from a server of another group.
    if (!isGiven && !this.#isMember(address, reply)) {
      this.#avoid(address);
      return UNUSABLE;
    }
    const mismatch = reply.metadata && checkOrigin(reply.metadata);
    return mismatch === undefined ? this.#resultOf(address, reply) : { type: 'mismatch', mismatch };
  }

  async #isReachable(address: string): Promise<boolean> {
    const { signal } = this.#closed;
    if (this.#access.pool.isConnected(address)) return true;
    if (signal.aborted || this.#isAvoided(address)) return false;
    if (await acceptsConnections(address, { timeoutMs: QUERY_TIMEOUT_MS, signal })) return true;
    this.#avoid(address);
    return false;
  }

  #isMember(address: string, { metadata }: Reply): boolean {
    // Without a response there is nothing to verify, and the query fails anyway.
    return metadata === undefined || this.#addresses.identifies(address, reportedOrigin(metadata));
  }

  #avoid(address: string): void {
    this.#access.pool.drop(address);
    this.#unusable.set(address, { until: performance.now() + UNUSABLE_PAUSE_MS });
  }

  #isAvoided(address: string): boolean {
    const now = performance.now();
    for (const [one, { until }] of this.#unusable) if (until <= now) this.#unusable.delete(one);
    return this.#unusable.has(address);
  }

  #getLeader(address: string): Promise<Reply> {
    const { group, pool } = this.#access;
    const { signal } = this.#closed;
    return new Promise((resolve) => {
      let headers: Metadata | undefined;
      const call = pool
        .to(address)
        .cli.getLeader(
          { groupId: group },
          new Metadata(),
          { deadline: Date.now() + QUERY_TIMEOUT_MS },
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

  #resultOf(address: string, { error, response }: Reply): QueryResult {
    if (error !== null) {
      const isSilent = error.code === status.UNAVAILABLE || error.code === status.DEADLINE_EXCEEDED;
      const message = `${address}${noConnectionText(error) ?? `: ${error.details}`}`;
      const isDenied = error.code === status.PERMISSION_DENIED || error.code === status.NOT_FOUND;
      if (isDenied) return { type: 'denied', message };
      return { type: isSilent ? 'silent' : 'rejected', message };
    }
    if (response === undefined) return UNUSABLE;
    if (this.#addresses.update(response)) {
      this.#access.guard.invalidate('the disks of all members of the group were replaced');
    }
    const leader = response.leaderId;
    return { type: 'found', server: { address, leader, isLeader: addressOf(leader) === address } };
  }
}
