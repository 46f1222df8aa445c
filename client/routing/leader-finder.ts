import { performance } from 'node:perf_hooks';
import { Metadata, status, type ClientUnaryCall, type ServiceError } from '@grpc/grpc-js';
import type { PeerId } from '../../proto/model/ids.ts';
import { parsePeerId, peerAddress, samePeer } from '../../proto/model/peer-id.ts';
import type { GetLeaderResponse, ListPeersResponse } from '../../proto/gen/raft/v1/cli.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import { noConnectionText } from '../errors/failure.ts';
import type { LineageGuard, LineageMismatch } from './lineage-guard.ts';
import { type RouteTable } from './route-table.ts';
import type { ServerFinder } from './server-finder.ts';

/** Number of members queried in each round. */
const QUERIES_PER_ROUND = 3;
/** Timeout of one query. A healthy member responds much faster. */
const QUERY_TIMEOUT_MS = 500;
/** The pause between rounds is short, because an election may finish at any moment. */
const ROUND_PAUSE_FIRST_MS = 15;
const ROUND_PAUSE_MAX_MS = 60;
/** After this long without a leader, the client polls less often. */
const SLOW_POLLING_AFTER_MS = 10_000;
const ROUND_PAUSE_SLOW_MS = 250;
/** For this long after a leader fails, other members' reports that it still leads are ignored. */
const SUSPICION_MS = 2_000;

export type LeaderFinderOptions = {
  readonly group: string;
  readonly table: RouteTable;
  readonly pool: ConnectionPool;
  readonly guard: LineageGuard;
  /**
   * Called when every member belongs to an unrelated cluster or lineage, so the search cannot
   * succeed.
   */
  readonly onAllForeign: (error: AtomicError) => void;
};

/** State of one leader search. */
type Search = {
  readonly selfReportedOnly: boolean;
  readonly found: (leader: PeerId) => void;
  /** Queries in progress, by member. */
  readonly open: Map<PeerId, ClientUnaryCall>;
  /**
   * Whether a member has rejected a query. A rejection is more informative than a later timeout.
   */
  sawRejection: boolean;
  /** Members that belong to an unrelated cluster or lineage. */
  readonly foreignMembers: Set<PeerId>;
};

/**
 * Finds a group's leader by querying several members at a time (braft CliService.get_leader). A
 * member that reports itself as leader is trusted immediately. A report about another member is
 * trusted unless that member has just failed, because followers report a dead leader until the next
 * election.
 */
export class LeaderFinder implements ServerFinder {
  readonly target = 'leader';
  readonly #group: string;
  readonly #table: RouteTable;
  readonly #pool: ConnectionPool;
  readonly #guard: LineageGuard;
  readonly #onAllForeign: LeaderFinderOptions['onAllForeign'];
  #suspect: { readonly peer: PeerId; readonly until: number } | undefined;
  #refreshedAt = -Infinity;
  #lastError = '';
  #mismatch = '';

  constructor({ group, table, pool, guard, onAllForeign }: LeaderFinderOptions) {
    this.#group = group;
    this.#table = table;
    this.#pool = pool;
    this.#guard = guard;
    this.#onAllForeign = onAllForeign;
  }

  /** The last error from a leader query, for use in timeout messages. */
  get lastError(): string {
    return this.#lastError;
  }

  /** The last lineage mismatch since a leader was found, or an empty string. */
  get mismatch(): string {
    return this.#mismatch;
  }

  choose(peer: PeerId): boolean {
    return this.#table.updateLeader(this.#group, peer).type === 'updated';
  }

  /** Marks a failed leader. For `SUSPICION_MS`, only its own report that it leads is trusted. */
  suspect(peer: PeerId): void {
    this.#suspect = { peer, until: performance.now() + SUSPICION_MS };
  }

  /**
   * Queries members in rounds until one reports a leader. Rejects only when `signal` aborts. A slow
   * member does not delay the next round, and its response is still used when it arrives.
   *
   * @param options.selfReportedOnly - accept only a leader that reports itself.
   */
  async find(options: { signal: AbortSignal; selfReportedOnly?: boolean }): Promise<PeerId> {
    const { signal, selfReportedOnly = false } = options;
    const found = Promise.withResolvers<PeerId>();
    const search: Search = {
      selfReportedOnly,
      found: found.resolve,
      open: new Map(),
      sawRejection: false,
      foreignMembers: new Set(),
    };
    const start = performance.now();
    try {
      for (let round = 0; ; round++) {
        signal.throwIfAborted();
        this.#queryRound(search, round);
        const rest = pause(roundPauseMs(round, performance.now() - start), signal);
        const leader = await Promise.race([found.promise, rest.over]);
        rest.stop();
        if (leader !== undefined) {
          this.#mismatch = '';
          return leader;
        }
      }
    } finally {
      for (const call of search.open.values()) call.cancel();
    }
  }

  /** Fetches the member list from the leader `peer`. Returns false if the call fails. */
  async refreshMembers(peer: PeerId): Promise<boolean> {
    const { cli } = this.#pool.to(peerAddress(peer));
    const result = await new Promise<ListPeersResponse | undefined>((resolve) => {
      const request = { groupId: this.#group };
      const call = cli.listPeers(request, new Metadata(), queryDeadline(), (_error, response) => {
        resolve(mismatch() === undefined ? response : undefined);
      });
      const mismatch = this.#guard.listen(call, peerAddress(peer));
    });
    this.#refreshedAt = performance.now();
    if (result === undefined) return false;
    const { peers, outgoingPeers, learners } = result;
    this.#table.advertise(this.#group, [...peers, ...outgoingPeers, ...learners]);
    return true;
  }

  /** Like `refreshMembers`, but `peer` may be a follower, whose list may be stale. */
  async refreshMembersFrom(peer: PeerId): Promise<boolean> {
    const { cli } = this.#pool.to(peerAddress(peer));
    const members = await new Promise<readonly string[]>((resolve) => {
      const request = { groupId: this.#group };
      const call = cli.getLeader(
        request,
        new Metadata(),
        queryDeadline(),
        (_error, response?: GetLeaderResponse) => {
          resolve(mismatch() === undefined ? (response?.members ?? []) : []);
        },
      );
      const mismatch = this.#guard.listen(call, peerAddress(peer));
    });
    if (members.length > 0) this.#table.advertise(this.#group, members);
    return members.length > 0;
  }

  /** Milliseconds since the member list was last requested. */
  get membersAgeMs(): number {
    return performance.now() - this.#refreshedAt;
  }

  /**
   * Returns the reported leader if it is a member. An unknown peer is accepted only if `namedBy`,
   * the known member that reported it, includes it in its member list.
   */
  async trusted(leader: string, namedBy: PeerId): Promise<PeerId | undefined> {
    const parsed = parsePeerId(leader);
    if (!parsed.ok) return undefined;
    if (this.#table.isMember(this.#group, parsed.peer)) return parsed.peer;
    await this.refreshMembers(namedBy);
    return this.#table.isMember(this.#group, parsed.peer) ? parsed.peer : undefined;
  }

  #queryRound(search: Search, round: number): void {
    const members = this.#table.refreshPlan(this.#group);
    for (let position = 0; position < Math.min(QUERIES_PER_ROUND, members.length); position++) {
      const member = members[(round * QUERIES_PER_ROUND + position) % members.length];
      if (member !== undefined && !search.open.has(member)) this.#query(search, member);
    }
  }

  #query(search: Search, member: PeerId): void {
    const { cli } = this.#pool.to(peerAddress(member));
    const onResponse = (error: ServiceError | null, response?: GetLeaderResponse): void => {
      search.open.delete(member);
      const rejection = mismatch(error?.metadata);
      if (rejection !== undefined) this.#recordMismatch(search, member, rejection);
      else if (response !== undefined) void this.#handleResponse(search, member, response);
      else if (error !== null && error.code !== status.CANCELLED)
        this.#recordError(search, member, error);
    };
    const request = { groupId: this.#group };
    const call = cli.getLeader(request, new Metadata(), queryDeadline(), onResponse);
    const mismatch = this.#guard.listen(call, peerAddress(member));
    search.open.set(member, call);
  }

  #recordMismatch(search: Search, member: PeerId, { type, message }: LineageMismatch): void {
    search.sawRejection = true;
    this.#mismatch = message;
    if (type !== 'foreign') return;
    search.foreignMembers.add(member);
    const members = this.#table.refreshPlan(this.#group);
    if (!members.every((one) => search.foreignMembers.has(one))) return;
    this.#onAllForeign(new AtomicError('lineageMismatch', message));
  }

  #recordError(search: Search, member: PeerId, error: ServiceError): void {
    const isSilent = error.code === status.UNAVAILABLE || error.code === status.DEADLINE_EXCEEDED;
    if (isSilent && search.sawRejection) return;
    search.sawRejection ||= !isSilent;
    this.#lastError = `${peerAddress(member)}${reasonOf(error)}`;
  }

  async #handleResponse(search: Search, member: PeerId, result: GetLeaderResponse): Promise<void> {
    const { leaderId: named, members } = result;
    const parsed = parsePeerId(named);
    const isNew = parsed.ok && !this.#table.isMember(this.#group, parsed.peer);
    // A configured address, which may be a Kubernetes Service, is trusted to list the members.
    if (isNew && members.includes(named)) this.#table.advertise(this.#group, members);
    const leader = await this.trusted(named, member);
    if (leader === undefined) return;
    const isSelfReported = samePeer(leader, member);
    if (isSelfReported || !(search.selfReportedOnly || this.#isSuspect(leader)))
      search.found(leader);
  }

  #isSuspect(peer: PeerId): boolean {
    const suspect = this.#suspect;
    if (suspect === undefined || performance.now() >= suspect.until) return false;
    return samePeer(suspect.peer, peer);
  }
}

/** Formats a failed call as text to append to the server's address. */
function reasonOf(error: ServiceError): string {
  return noConnectionText(error) ?? `: ${error.details}`;
}

function queryDeadline(): { deadline: number } {
  return { deadline: Date.now() + QUERY_TIMEOUT_MS };
}

function roundPauseMs(round: number, elapsedMs: number): number {
  if (elapsedMs > SLOW_POLLING_AFTER_MS) return ROUND_PAUSE_SLOW_MS * (0.5 + Math.random());
  const pauseMs = Math.min(ROUND_PAUSE_MAX_MS, ROUND_PAUSE_FIRST_MS * 2 ** Math.min(round, 10));
  return pauseMs * (0.5 + Math.random() / 2);
}

/** Starts a pause that resolves early when the signal aborts or `stop` is called. */
function pause(forMs: number, signal: AbortSignal): { over: Promise<undefined>; stop: () => void } {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  const stop = (): void => {
    clearTimeout(timer);
    signal.removeEventListener('abort', stop);
    resolve(undefined);
  };
  const timer = setTimeout(stop, forMs);
  signal.addEventListener('abort', stop, { once: true });
  return { over: promise, stop };
}
