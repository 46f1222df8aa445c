import { performance } from 'node:perf_hooks';
import type { PeerId } from '../../proto/model/ids.ts';
import { peerAddress, samePeer } from '../../proto/model/peer-id.ts';
import type { Batch } from './batch.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import { callMetadata, hasOrigin } from '../connection/call-metadata.ts';
import type { LineageGuard } from '../routing/lineage-guard.ts';
import type { Failure } from '../routing/retry.ts';
import type { ServerFinder } from '../routing/server-finder.ts';
import { Session } from './session.ts';

/** Events of a `ServerLink`. Failed batches are reported with the session they were sent on. */
export type LinkListener = {
  writable: () => void;
  completed: (batch: Batch) => void;
  failed: (batch: Batch, failure: Failure, session: Session) => void;
};

export type LinkOptions = {
  readonly group: string;
  readonly finder: ServerFinder;
  readonly pool: ConnectionPool;
  readonly guard: LineageGuard;
  readonly operationsInFlightMax: number;
  /** Milliseconds without a response after which the other members are probed for a new leader. */
  readonly stallMs: number;
  readonly listener: LinkListener;
};

/** Timeout for connecting to one server. */
const CONNECT_TIMEOUT_MS = 1_000;
/** How long a stalled session waits for another member to report itself as leader. */
const PROBE_TIMEOUT_MS = 1_000;
/** The session is aborted if a batch that no caller waits for has had no response for this long. */
const ABANDONED_BATCH_TIMEOUT_MS = 10_000;
/** Interval for refreshing the member list, so that the client survives a rolling replacement. */
const MEMBERS_REFRESH_MS = 30_000;

/**
 * Maintains the session with the target server: finds the server, opens the stream and fails over.
 */
export class ServerLink implements Disposable {
  readonly #options: LinkOptions;
  #current: { readonly peer: PeerId; readonly session: Session } | undefined;
  #search: AbortController | undefined;
  /**
   * The last server used. It is asked for the member list when a redirect names an unknown peer.
   */
  #lastPeer: PeerId | undefined;
  readonly #sessions = new Set<Session>();
  #watch: NodeJS.Timeout | undefined;
  #probe: AbortController | undefined;
  #closed = false;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** Returns the current session, or starts to open one. */
  acquire(): Session | undefined {
    this.ensureSession();
    return this.#current?.session;
  }

  get server(): PeerId | undefined {
    return this.#current?.peer;
  }

  /** Returns the batches that await a response, also on retired sessions. */
  *pending(): Iterable<Batch> {
    for (const session of this.#sessions) yield* session.pending();
  }

  /** Starts server discovery, unless a session is open or discovery is already running. */
  ensureSession(): void {
    if (this.#closed || this.#current !== undefined || this.#search !== undefined) return;
    void this.#connect(undefined);
  }

  /** Cancels server discovery. Called when no operation is waiting. */
  cancelSearch(): void {
    this.#search?.abort();
    this.#search = undefined;
  }

  /** Follows a redirect to `leader`. Does nothing if `session` is no longer current. */
  follow(leader: string, session: Session): void {
    if (this.#closed || !this.#drop(session)) return;
    void this.#connect(leader);
  }

  /** Retires `session` and searches for another server. Does nothing if it is no longer current. */
  leave(session: Session): void {
    const peer = this.#current?.peer;
    if (!this.#drop(session)) return;
    if (peer !== undefined) this.#options.finder.suspect(peer);
    this.ensureSession();
  }

  /** Aborts every session and reports its in-flight batches as broken. */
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
      peer ??= await findServer(finder, search.signal);
      if (peer === undefined) break;
      const isReachable = await pool.reachable(peerAddress(peer), CONNECT_TIMEOUT_MS);
      if (isReachable && this.#open(peer, search)) break;
      if (this.#search !== search) return;
      finder.suspect(peer);
      peer = undefined;
    }
    if (this.#search === search) this.#search = undefined;
  }

  /** Returns the peer that a redirect names, if it is a member. */
  async #trusted(leader: string): Promise<PeerId | undefined> {
    const namedBy = this.#lastPeer;
    return namedBy === undefined ? undefined : this.#options.finder.trusted(leader, namedBy);
  }

  /** Opens a session. Returns false if the peer is no longer a member or the search was aborted. */
  #open(peer: PeerId, search: AbortController): boolean {
    const { pool, group, finder, guard, listener, operationsInFlightMax } = this.#options;
    if (search.signal.aborted || !finder.choose(peer)) return false;
    const address = peerAddress(peer);
    const checkOrigin = guard.beginCall(address);
    const metadata = callMetadata(group, guard.seen);
    const stream = pool.to(address).atomic.session(metadata);
    const session: Session = new Session(stream, {
      address,
      operationsMax: operationsInFlightMax,
      listener: {
        completed: listener.completed,
        writable: listener.writable,
        failed: (batch, failure) => {
          listener.failed(batch, failure, session);
        },
        broken: (batches, failure) => {
          this.#sessions.delete(session);
          this.leave(session);
          for (const batch of batches) listener.failed(batch, failure, session);
        },
      },
    });
    stream.on('metadata', (headers) => {
      const mismatch = checkOrigin(headers);
      if (mismatch === undefined) return;
      session.distrust(mismatch.message);
      this.leave(session);
    });
    stream.on('status', ({ metadata: trailers }) => {
      if (hasOrigin(trailers)) checkOrigin(trailers);
    });
    this.#sessions.add(session);
    this.#current = { peer, session };
    this.#lastPeer = peer;
    this.#startWatchdog(session, peer);
    if (finder.membersAgeMs > MEMBERS_REFRESH_MS / 2) void finder.refreshMembers(peer);
    listener.writable();
    return true;
  }

  #startWatchdog(session: Session, peer: PeerId): void {
    const { stallMs, finder } = this.#options;
    clearInterval(this.#watch);
    this.#watch = setInterval(() => {
      const waitedMs = session.oldestWaitMs(performance.now());
      if (waitedMs > stallMs) void this.#probeOthers(session, peer);
      // No caller waits for the batch, but it occupies in-flight capacity.
      if (waitedMs > ABANDONED_BATCH_TIMEOUT_MS && session.oldestIsAbandoned()) {
        session.abandon(`${peerAddress(peer)} does not respond`);
      }
      if (finder.membersAgeMs > MEMBERS_REFRESH_MS) void finder.refreshMembers(peer);
    }, stallMs / 2);
    // Pending operations keep the process alive; this watchdog must not.
    this.#watch.unref();
  }

  /** Checks whether an unresponsive leader has been replaced, and if so switches to the new one. */
  async #probeOthers(session: Session, peer: PeerId): Promise<void> {
    if (this.#probe !== undefined) return;
    const probe = new AbortController();
    this.#probe = probe;
    const timer = setTimeout(() => {
      probe.abort();
    }, PROBE_TIMEOUT_MS);
    const leader = await findServer(this.#options.finder, probe.signal, true);
    clearTimeout(timer);
    this.#probe = undefined;
    if (leader === undefined || samePeer(leader, peer)) return;
    if (this.#current?.session !== session) return;
    this.#options.finder.suspect(peer);
    this.follow(leader, session);
    session.abandon(`${peerAddress(peer)} stopped responding; switching to ${peerAddress(leader)}`);
  }
}

/** Finds a server, or returns undefined if the signal aborts first. */
async function findServer(
  finder: ServerFinder,
  signal: AbortSignal,
  selfReportedOnly = false,
): Promise<PeerId | undefined> {
  try {
    return await finder.find({ signal, selfReportedOnly });
  } catch (error) {
    if (signal.aborted) return undefined;
    throw error;
  }
}
