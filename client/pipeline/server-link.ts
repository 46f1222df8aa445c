import { performance } from 'node:perf_hooks';
import { callMetadata, hasOrigin } from '../connection/call-metadata.ts';
import type { GroupAccess } from '../connection/unary-call.ts';
import { addressOf } from '../routing/address-book.ts';
import type { Failure } from '../routing/retry.ts';
import type { Preference, ServerFinder } from '../routing/server-finder.ts';
import type { Server } from '../routing/server-query.ts';
import type { Batch } from './batch.ts';
import { Session } from './session.ts';

/** The owner of a `ServerLink`. Failed batches are reported with the session they were sent on. */
export type LinkListener = {
  /** `acquire` may now return a session with capacity. */
  writable: () => void;
  completed: (batch: Batch) => void;
  failed: (batch: Batch, failure: Failure, session: Session) => void;
  /** Returns whether calls are waiting to be sent. */
  hasWork: () => boolean;
  /** No call is in progress, and the link has ended its streams. */
  idle: () => void;
};

export type LinkOptions = GroupAccess & {
  readonly finder: ServerFinder;
  readonly preference: Preference;
  readonly operationsInFlightMax: number;
  /** Milliseconds without a response after which the other members are probed for a new leader. */
  readonly stallMs: number;
  readonly listener: LinkListener;
};

const WATCH_INTERVAL_MAX_MS = 150;
/** An unused stream is ended, so that it neither keeps the process alive nor times out at a proxy. */
const IDLE_MS = 1_000;
/** How long a stalled session waits for another member to report itself as leader. */
const PROBE_TIMEOUT_MS = 1_000;
/**
 * A stream that is silent for this long is replaced, if that puts no write in doubt. The limit
 * doubles until a batch completes, so that a slow server can still respond.
 */
const SILENCE_MS = { first: 3_000, last: 24_000 };
/** How often a busy link checks whether its server is the leader. */
const LEADER_CHECK_MS = 1_000;
/** How long the link waits before it tries again to reach the same leader directly. */
const DIRECT_RETRY_MS = 10_000;

/**
 * Maintains the stream to a server. It uses the first server that works, moves to the leader in the
 * background if it can reach it, and fails over when the server stops responding.
 */
export class ServerLink implements Disposable {
  readonly #options: LinkOptions;
  /** The server for the next stream. */
  #server: Server | undefined;
  /** If it is retired, it is not replaced until its batches complete, to keep calls in order. */
  #session: Session | undefined;
  /** The current session, and earlier ones that may still receive responses. */
  readonly #sessions = new Set<Session>();
  #search: AbortController | undefined;
  #probe: AbortController | undefined;
  #watch: NodeJS.Timeout | undefined;
  #usedAt = 0;
  #silenceMs = SILENCE_MS.first;
  #leaderCheckAt = 0;
  #unreachable: { readonly leader: string; readonly until: number } | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  get server(): Server | undefined {
    return this.#server;
  }

  /** Returns the session to send on. If there is none yet, `writable` is called when there is. */
  acquire(now: number): Session | undefined {
    this.#usedAt = now;
    const session = this.#session;
    if (session?.isOpen === true) return session;
    if (session?.isAwaited === true || this.#search !== undefined) return undefined;
    this.#session = undefined;
    const server = this.#server;
    // After a reconnection, the address may lead to another server.
    if (server !== undefined && this.#options.pool.isConnected(server.address)) {
      return this.#open(server);
    }
    void this.#find(undefined);
    return undefined;
  }

  /** Returns the batches that await a response, also on earlier sessions. */
  *pending(): Iterable<Batch> {
    for (const session of this.#sessions) yield* session.pending();
  }

  /** Cancels server discovery. Called when no call is waiting. */
  cancelSearch(): void {
    this.#search?.abort();
    this.#search = undefined;
  }

  /** Follows a redirect to `leader`. Does nothing if `session` is no longer current. */
  follow(leader: string, session: Session): void {
    if (!this.leave(session)) return;
    if (this.#options.preference === 'leader') void this.#find(leader);
  }

  /** Stops using the server of `session`. Returns false if the session is no longer current. */
  leave(session: Session): boolean {
    if (this.#session !== session) return false;
    this.#session = undefined;
    if (this.#server?.address === session.address) this.#server = undefined;
    this.#options.finder.suspect(session.address);
    session.retire();
    return true;
  }

  /** Aborts every session and reports its in-flight batches as failed. */
  abandon(reason: string): void {
    this.#server = undefined;
    for (const session of [...this.#sessions]) session.abandon(reason);
  }

  [Symbol.dispose](): void {
    this.cancelSearch();
    this.#probe?.abort();
    clearInterval(this.#watch);
    this.abandon('the client was closed');
  }

  async #find(redirect: string | undefined): Promise<void> {
    const { finder, preference, listener } = this.#options;
    const search = new AbortController();
    this.#search = search;
    this.#server = undefined;
    const named = redirect === undefined ? undefined : await finder.verifyRedirect(redirect);
    const server = named ?? (await finder.find(preference, search.signal));
    if (search.signal.aborted) return;
    this.#search = undefined;
    this.#server = server;
    this.#leaderCheckAt = server?.isLeader === true ? performance.now() + LEADER_CHECK_MS : 0;
    listener.writable();
  }

  #open({ address }: Server): Session {
    const { pool, group, guard, listener, operationsInFlightMax, stallMs } = this.#options;
    const checkOrigin = guard.beginCall(address);
    const stream = pool.to(address).atomic.session(callMetadata(group, guard.seen));
    const session: Session = new Session(stream, {
      address,
      operationsMax: operationsInFlightMax,
      listener: {
        writable: listener.writable,
        reached: (position) => {
          this.#options.positions.record(position);
        },
        completed: (batch) => {
          this.#silenceMs = SILENCE_MS.first;
          listener.completed(batch);
        },
        failed: (batch, failure) => {
          listener.failed(batch, failure, session);
        },
        ended: (batches, failure) => {
          this.#sessions.delete(session);
          if (batches.length > 0 || !session.wasRetired) this.leave(session);
          for (const batch of batches) listener.failed(batch, failure, session);
          listener.writable();
        },
      },
    });
    stream.on('metadata', (headers) => {
      const mismatch = checkOrigin(headers);
      if (mismatch === undefined) return;
      session.distrust(mismatch.message);
      this.leave(session);
      listener.writable();
    });
    // The session has already handled the error, so a new lineage does not put its writes in doubt.
    stream.on('status', ({ metadata: trailers }) => {
      if (hasOrigin(trailers)) checkOrigin(trailers);
    });
    this.#sessions.add(session);
    this.#session = session;
    // Pending calls keep the process alive; this timer must not.
    this.#watch ??= setInterval(this.#check, Math.min(stallMs / 2, WATCH_INTERVAL_MAX_MS)).unref();
    return session;
  }

  readonly #check = (): void => {
    const now = performance.now();
    for (const session of [...this.#sessions]) this.#checkSilence(session, now);
    if (this.#isIdle(now)) this.#rest();
    else if (this.#options.preference === 'leader' && now >= this.#leaderCheckAt) {
      void this.#moveToLeader();
    }
  };

  #isIdle(now: number): boolean {
    if (now - this.#usedAt < IDLE_MS || this.#options.listener.hasWork()) return false;
    return [...this.#sessions].every((session) => !session.hasPending);
  }

  #rest(): void {
    clearInterval(this.#watch);
    this.#watch = undefined;
    this.cancelSearch();
    this.#session = undefined;
    for (const session of this.#sessions) session.retire();
    this.#options.listener.idle();
  }

  #checkSilence(session: Session, now: number): void {
    const silentMs = session.silentMs(now);
    if (silentMs <= this.#options.stallMs) return;
    const isCurrent = session === this.#session;
    if (session.isResendable && (!isCurrent || silentMs > this.#silenceMs)) {
      if (isCurrent) this.#dropConnection(session.address);
      session.abandon(`${session.address} does not respond`);
    } else if (isCurrent && this.#server?.isLeader === true) {
      void this.#probeOthers(session);
    }
  }

  /** A new connection to a load balancer may lead to another member. */
  #dropConnection(address: string): void {
    this.#options.pool.drop(address);
    this.#silenceMs = Math.min(this.#silenceMs * 2, SILENCE_MS.last);
  }

  /** Checks whether an unresponsive leader has been replaced, and if so switches to the new one. */
  async #probeOthers(session: Session): Promise<void> {
    if (this.#probe !== undefined || this.#server?.address !== session.address) return;
    const probe = new AbortController();
    this.#probe = probe;
    const timer = setTimeout(() => {
      probe.abort();
    }, PROBE_TIMEOUT_MS);
    const leader = await this.#options.finder.findSuccessor(session.address, probe.signal);
    clearTimeout(timer);
    this.#probe = undefined;
    if (leader === undefined || !this.leave(session)) return;
    this.#server = leader;
    session.abandon(`${session.address} stopped responding; switching to ${leader.address}`);
  }

  /** Asks the current server for the leader, which also refreshes the list of members. */
  async #moveToLeader(): Promise<void> {
    const server = this.#server;
    if (server === undefined) return;
    this.#leaderCheckAt = Infinity;
    const current = await this.#options.finder.verify(server.address);
    const leader = current?.isLeader === false ? await this.#reach(current.leader) : undefined;
    this.#leaderCheckAt = performance.now() + LEADER_CHECK_MS;
    if (this.#server !== server) return;
    this.#server = leader ?? current ?? server;
    if (leader !== undefined) this.#session?.retire();
  }

  /** Returns the leader if its own address leads to it. */
  async #reach(leader: string): Promise<Server | undefined> {
    const known = this.#unreachable;
    if (known?.leader === leader && performance.now() < known.until) return undefined;
    const server = await this.#options.finder.verify(addressOf(leader));
    if (server !== undefined) return server.isLeader ? server : undefined;
    this.#unreachable = { leader, until: performance.now() + DIRECT_RETRY_MS };
    return undefined;
  }
}
