import { once } from 'node:events';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Failure } from '../../common/counters/failure.ts';
import { backoffMs } from '../../common/scheduling/backoff.ts';
import type { GroupAccess } from './server-query.ts';
import { clientFailure, errorOf } from '../errors/failure.ts';
import {
  addressOf,
  COMPARISON_WAIT_MS,
  severalGroupsText,
  type AddressBook,
} from './address-book.ts';
import { ServerQueries, type QueryResult, type Server } from './server-query.ts';

/** Number of addresses queried in each round. */
const QUERIES_PER_ROUND = 3;
/** The pause between rounds is short, because an election may finish at any moment. See also `QueryPace`. */
const ROUND_BACKOFF = { firstMs: 15, lastMs: 60, jitter: 0.5 };
/** After this long without a leader, the client polls less often. */
const SLOW_POLLING_AFTER_MS = 10_000;
const ROUND_PAUSE_SLOW_MS = 250;
/** For this long after a server has failed, other servers are preferred. */
const SUSPICION_MS = 2_000;

/** A search returns a preferred server at once, and otherwise the best one when a round ends. */
const RANK = { ignored: 0, lastResort: 1, acceptable: 2, preferred: 3 } as const;

/** The kind of server that a caller prefers. Any member can serve its calls. */
export type Preference = 'leader' | 'member';

export type ServerFinderOptions = GroupAccess & {
  readonly addresses: AddressBook;
  /** Called when the servers deny this client, or the addresses lead to no group or to several. */
  readonly onAllRuledOut: (cause: Failure) => void;
};

type Search = {
  readonly rank: (server: Server) => number;
  readonly signal: AbortSignal;
  /** The queries in progress, by address. */
  readonly open: Map<string, Promise<void>>;
  /** The latest result of each address. */
  readonly results: Map<string, QueryResult>;
  best?: { readonly server: Server; readonly rank: number };
  /** Ends the pause of the current round. */
  round?: AbortController;
};

/** Finds a server of the group that knows a leader, by querying several addresses at a time. */
export class ServerFinder implements Disposable {
  readonly #addresses: AddressBook;
  readonly #queries: ServerQueries;
  readonly #onAllRuledOut: ServerFinderOptions['onAllRuledOut'];
  readonly #suspectedUntil = new Map<string, number>();
  #lastError: Extract<QueryResult, { message: string }> | undefined;
  #mismatch = '';
  /** Resolves with a given address of a second group, if there is one. */
  #comparison: Promise<string | undefined> | undefined;

  constructor(options: ServerFinderOptions) {
    this.#addresses = options.addresses;
    this.#queries = new ServerQueries(options, options.addresses);
    this.#onAllRuledOut = options.onAllRuledOut;
  }

  /** The last error of a query in the latest search, or an empty string. */
  get lastError(): string {
    return this.#lastError?.message ?? '';
  }

  /** The last lineage mismatch since a server was found, or an empty string. */
  get mismatch(): string {
    return this.#mismatch;
  }

  /** Records that the server failed to serve calls. */
  suspect(address: string): void {
    const now = performance.now();
    for (const [one, until] of this.#suspectedUntil) {
      if (until <= now) this.#suspectedUntil.delete(one);
    }
    this.#suspectedUntil.set(address, now + SUSPICION_MS);
  }

  /** Records why a stream has ended, so that a server that denied it is not called again at once. */
  recordStreamEnd(address: string, failure: Failure): void {
    if (failure.code !== 'denied') return;
    const { code, message } = errorOf(failure);
    if (code !== 'unauthenticated' && code !== 'permissionDenied') return;
    this.#queries.recordDenial(address, { type: 'denied', code, message });
  }

  /** Returns a server; undefined if `signal` aborts first or the addresses lead to several groups. */
  async find(preference: Preference, signal: AbortSignal): Promise<Server | undefined> {
    this.#lastError = undefined;
    // Start at a random position to spread the clients across the members.
    const first = preference === 'member' ? Math.floor(Math.random() * 1_000) : 0;
    const server = await this.#search({ first }, signal, ({ address, isLeader }) => {
      const isSuspect = (this.#suspectedUntil.get(address) ?? 0) > performance.now();
      if (isSuspect) return RANK.lastResort;
      return preference === 'member' || isLeader ? RANK.preferred : RANK.acceptable;
    });
    if (server === undefined) return undefined;
    this.#mismatch = '';
    const rival = await (this.#comparison ??= this.#findRival(server.address));
    if (rival === undefined) return server;
    this.#comparison = undefined;
    this.#onAllRuledOut(clientFailure('lineageMismatch', severalGroupsText(server.address, rival)));
    return undefined;
  }

  /**
   * Returns a server other than `address` that reports itself as the leader. If `address`
   * `mayBeDown`, it is queried too, to detect an outage.
   */
  findSuccessor(
    address: string,
    { signal, mayBeDown }: { readonly signal: AbortSignal; readonly mayBeDown: boolean },
  ): Promise<Server | undefined> {
    return this.#search(mayBeDown ? {} : { skipped: address }, signal, (server) =>
      server.isLeader && server.address !== address ? RANK.preferred : RANK.ignored,
    );
  }

  /** Queries one address, if it may be used. Returns undefined unless it leads to the group. */
  async verify(address: string | undefined): Promise<Server | undefined> {
    if (address === undefined || !this.#addresses.candidates().includes(address)) return undefined;
    const result = await this.#queries.query(address);
    return result.type === 'found' ? result.server : undefined;
  }

  /** Like `verify`, for the leader that a redirect names. */
  verifyRedirect(leader: string): Promise<Server | undefined> {
    const address = addressOf(leader);
    if (address !== undefined) this.#addresses.redirect(address);
    return this.verify(address);
  }

  [Symbol.dispose](): void {
    this.#queries[Symbol.dispose]();
  }

  /** Without this comparison, the server that responds first would decide which group gets the calls. */
  async #findRival(found: string): Promise<string | undefined> {
    const others = this.#addresses.given().filter((address) => address !== found);
    let rival: string | undefined;
    // A member that is down must not delay the first call of every client.
    const waitMs = this.#addresses.givesOnlyMembers() ? 0 : COMPARISON_WAIT_MS;
    const queries = others.map(async (address) => {
      const result = await this.#queries.query(address);
      if (result.type === 'mismatch' && result.isRival) rival = address;
    });
    await Promise.race([Promise.all(queries), sleep(waitMs, undefined, { ref: false })]);
    return rival;
  }

  /** Queries in rounds. A slow server does not delay the next round, and may still be chosen. */
  async #search(
    { first = 0, skipped }: { readonly first?: number; readonly skipped?: string },
    signal: AbortSignal,
    rank: Search['rank'],
  ): Promise<Server | undefined> {
    const search: Search = { rank, signal, open: new Map(), results: new Map() };
    const start = performance.now();
    for (let round = 0; !signal.aborted; round++) {
      if (search.best !== undefined) return search.best.server;
      const candidates = this.#addresses.candidates().filter((one) => one !== skipped);
      const isAwaitingAll = search.open.size > 0 && candidates.every((one) => search.open.has(one));
      for (let query = 0; query < QUERIES_PER_ROUND; query++) {
        const address = candidates[(first + round * QUERIES_PER_ROUND + query) % candidates.length];
        if (address !== undefined && !search.open.has(address))
          search.open.set(address, this.#query(search, address));
      }
      search.round = new AbortController();
      // Only the calls that wait for a server keep the process alive.
      const options = { ref: false, signal: AbortSignal.any([signal, search.round.signal]) };
      // Rounds that ask nobody would only keep a process with many clients busy.
      if (isAwaitingAll)
        await Promise.race([...search.open.values(), once(options.signal, 'abort')]);
      const pauseMs = roundPauseMs(round, performance.now() - start);
      await sleep(pauseMs, undefined, options).catch(() => undefined);
      search.round.abort();
    }
    return undefined;
  }

  async #query(search: Search, address: string): Promise<void> {
    const result = await this.#queries.query(address);
    search.open.delete(address);
    search.results.set(address, result);
    switch (result.type) {
      case 'found':
        offer(search, result.server);
        break;
      case 'mismatch':
        this.#mismatch = result.mismatch.message;
        break;
      case 'unusable':
        break;
      case 'denied':
      case 'notFound':
      case 'rejected':
        this.#lastError = result;
        break;
      case 'silent':
        // A rejection is more informative than a later timeout.
        if ((this.#lastError?.type ?? 'silent') === 'silent') this.#lastError = result;
        break;
    }
    if (!search.signal.aborted) this.#checkRuledOut(search);
  }

  #checkRuledOut(search: Search): void {
    const results = this.#addresses.candidates().map((one) => search.results.get(one));
    const cause = denialIn(results) ?? this.#absenceIn(results);
    if (cause !== undefined) this.#onAllRuledOut(cause);
  }

  /** Returns the failure of all calls if no address leads to the group. */
  #absenceIn(results: readonly (QueryResult | undefined)[]): Failure | undefined {
    if (!results.every(isElsewhere)) return undefined;
    const absence = results.find((result) => result?.type === 'notFound');
    if (absence?.type === 'notFound') return clientFailure('rejected', absence.message);
    return this.#mismatch === '' ? undefined : clientFailure('lineageMismatch', this.#mismatch);
  }
}

/**
 * Returns the failure of all calls if a server denies this client and no other may accept it. One
 * denial is not enough, because the members load a changed users file at different times.
 */
function denialIn(results: readonly (QueryResult | undefined)[]): Failure | undefined {
  const denial = results.find((result) => result?.type === 'denied');
  const isFinal = results.every(
    (result) => result?.type === 'denied' || result?.type === 'silent' || isElsewhere(result),
  );
  return denial !== undefined && isFinal ? clientFailure(denial.code, denial.message) : undefined;
}

/** Returns whether the address of a query does not lead to the group. */
function isElsewhere(result: QueryResult | undefined): boolean {
  if (result?.type === 'mismatch') return result.mismatch.type === 'foreign';
  return result?.type === 'unusable' || result?.type === 'notFound';
}

function offer(search: Search, server: Server): void {
  const rank = search.rank(server);
  if (rank <= (search.best?.rank ?? RANK.ignored)) return;
  search.best = { server, rank };
  const isLast = rank === RANK.acceptable && search.open.size === 0;
  if (rank === RANK.preferred || isLast) search.round?.abort();
}

function roundPauseMs(round: number, elapsedMs: number): number {
  if (elapsedMs > SLOW_POLLING_AFTER_MS) return ROUND_PAUSE_SLOW_MS * (0.5 + Math.random());
  return backoffMs(ROUND_BACKOFF, round, Math.random());
}
