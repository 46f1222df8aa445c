import { performance } from 'node:perf_hooks';
import type { PeerId } from '../../proto/model/ids.ts';
import { peerAddress } from '../../proto/model/peer-id.ts';
import type { Batch } from './batch.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import { callMetadata } from '../connection/call-metadata.ts';
import type { LineageGuard } from '../routing/lineage-guard.ts';
import type { Failure } from '../routing/retry.ts';
import { samePeer } from '../routing/route-table.ts';
import type { ServerFinder } from '../routing/server-finder.ts';
import { Session } from './session.ts';

/** What the link tells its owner; batches come with the session they were sent on. */
export type LinkListener = {
  opened: () => void;
  writable: () => void;
  answered: (batch: Batch) => void;
  failed: (batch: Batch, failure: Failure, session: Session) => void;
  broken: (batches: readonly Batch[], failure: Failure, session: Session) => void;
};

export type LinkOptions = {
  readonly group: string;
  readonly finder: ServerFinder;
  readonly pool: ConnectionPool;
  readonly guard: LineageGuard;
  readonly operationsInFlightMax: number;
  /** After this long without an answer the other members are asked whether they have a new leader. */
  readonly stallMs: number;
  readonly listener: LinkListener;
};

/** An address that does not answer is given up after this long. */
const CONNECT_TIMEOUT_MS = 1_000;
/** How long a stalled session waits for another member to call itself leader. */
const PROBE_TIMEOUT_MS = 1_000;
/** A batch without an answer, of which every caller has given up, ends the session after this long. */
const FORGOTTEN_MS = 10_000;
/** The members are learned anew this often, so that the group may be replaced one by one. */
const MEMBERS_REFRESH_MS = 30_000;

/** The session with the server that operations go to: finds it, opens the stream, notices when it moves. */
export class ServerLink implements Disposable {
  readonly #options: LinkOptions;
  #current: { readonly peer: PeerId; readonly session: Session } | undefined;
  #search: AbortController | undefined;
  /** The last known server, to be asked when a redirect names a stranger. */
  #lastPeer: PeerId | undefined;
  readonly #sessions = new Set<Session>();
  #watch: NodeJS.Timeout | undefined;
  #probe: AbortController | undefined;
  #closed = false;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** The open session, if there is one now. */
  get session(): Session | undefined {
    return this.#current?.session;
  }

  get server(): PeerId | undefined {
    return this.#current?.peer;
  }

  /** All sessions with batches that may still be answered, the current one included. */
  get sessions(): Iterable<Session> {
    return this.#sessions;
  }

  /** Starts to look for a server, unless there is a session or a search already. */
  want(): void {
    if (this.#closed || this.#current !== undefined || this.#search !== undefined) return;
    void this.#connect(undefined);
  }

  /** Ends a search that nobody waits for any more. */
  rest(): void {
    this.#search?.abort();
    this.#search = undefined;
  }

  /** Goes to the leader that the server of `session` named; no-op if the link has moved on. */
  follow(leader: string, session: Session): void {
    if (this.#closed || !this.#drop(session)) return;
    void this.#connect(leader);
  }

  /** The server of `session` is the wrong one or is gone; no-op if the link has moved on. */
  leave(session: Session): void {
    const peer = this.#current?.peer;
    if (!this.#drop(session)) return;
    if (peer !== undefined) this.#options.finder.suspect(peer);
    this.want();
  }

  /** Ends every session now: what is in flight is reported as broken. */
  abandon(reason: string): void {
    for (const session of [...this.#sessions]) session.abandon(reason);
  }

  [Symbol.dispose](): void {
    this.#closed = true;
    this.#search?.abort();
    this.#probe?.abort();
    clearInterval(this.#watch);
    this.abandon('the client was closed');
    this.#current = undefined;
  }

  #drop(session: Session): boolean {
    if (this.#current?.session !== session) return false;
    this.#current = undefined;
    clearInterval(this.#watch);
    session.retire();
    return true;
  }

  async #connect(hint: string | undefined): Promise<void> {
    this.#search?.abort();
    const search = new AbortController();
    this.#search = search;
    const { finder, pool } = this.#options;
    let peer = hint === undefined ? undefined : await this.#trusted(hint);
    while (!search.signal.aborted) {
      peer ??= await found(finder, search.signal);
      if (peer === undefined) break;
      const isReachable = await pool.reachable(peerAddress(peer), CONNECT_TIMEOUT_MS);
      if (isReachable && this.#open(peer, search)) break;
      if (this.#search !== search) return;
      finder.suspect(peer);
      peer = undefined;
    }
    if (this.#search === search) this.#search = undefined;
  }

  /** The peer behind a redirect's text, if it is a member. */
  async #trusted(leader: string): Promise<PeerId | undefined> {
    const namedBy = this.#lastPeer;
    return namedBy === undefined ? undefined : this.#options.finder.trusted(leader, namedBy);
  }

  /** False if the peer has ceased to be a member meanwhile, or another search has begun. */
  #open(peer: PeerId, search: AbortController): boolean {
    const { pool, group, finder, guard, listener, operationsInFlightMax } = this.#options;
    if (search.signal.aborted || !finder.choose(peer)) return false;
    const address = peerAddress(peer);
    const weigh = guard.ask(address);
    const metadata = callMetadata(group, guard.seen);
    const stream = pool.to(address).atomic.session(metadata);
    const session: Session = new Session(stream, {
      operationsMax: operationsInFlightMax,
      listener: {
        answered: listener.answered,
        writable: listener.writable,
        failed: (batch, failure) => {
          listener.failed(batch, failure, session);
        },
        broken: (batches, failure) => {
          this.#sessions.delete(session);
          this.leave(session);
          listener.broken(batches, failure, session);
        },
      },
    });
    stream.on('metadata', (told) => {
      const objection = weigh(told);
      if (objection === undefined) return;
      session.distrust(objection.message);
      this.leave(session);
    });
    this.#sessions.add(session);
    this.#current = { peer, session };
    this.#lastPeer = peer;
    this.#watchOver(session, peer);
    if (finder.membersAgeMs > MEMBERS_REFRESH_MS / 2) void finder.refreshMembers(peer);
    listener.opened();
    return true;
  }

  #watchOver(session: Session, peer: PeerId): void {
    const { stallMs, finder } = this.#options;
    clearInterval(this.#watch);
    this.#watch = setInterval(() => {
      const waitedMs = session.oldestWaitMs(performance.now());
      if (waitedMs > stallMs) void this.#probeOthers(session, peer);
      // Nobody waits for it, but it holds room that others need.
      if (waitedMs > FORGOTTEN_MS && session.oldestIsForgotten()) {
        session.abandon(`${peerAddress(peer)} does not answer`);
      }
      if (finder.membersAgeMs > MEMBERS_REFRESH_MS) void finder.refreshMembers(peer);
    }, stallMs / 2);
    // Outstanding operations keep the process alive, not the look at how they are doing.
    this.#watch.unref();
  }

  /** A leader that stopped answering may have been replaced without this client being told. */
  async #probeOthers(session: Session, peer: PeerId): Promise<void> {
    if (this.#probe !== undefined) return;
    const probe = new AbortController();
    this.#probe = probe;
    const timer = setTimeout(() => {
      probe.abort();
    }, PROBE_TIMEOUT_MS);
    const leader = await found(this.#options.finder, probe.signal, true);
    clearTimeout(timer);
    this.#probe = undefined;
    if (leader === undefined || samePeer(leader, peer)) return;
    if (this.#current?.session !== session) return;
    this.#options.finder.suspect(peer);
    this.follow(leader, session);
    session.abandon(`${peerAddress(peer)} no longer answers: ${peerAddress(leader)} is asked now`);
  }
}

/** A server to go to, or undefined once the signal fires. */
async function found(
  finder: ServerFinder,
  signal: AbortSignal,
  ownWordOnly = false,
): Promise<PeerId | undefined> {
  try {
    return await finder.find({ signal, ownWordOnly });
  } catch (error) {
    if (signal.aborted) return undefined;
    throw error;
  }
}
