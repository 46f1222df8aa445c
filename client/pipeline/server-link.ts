import { performance } from 'node:perf_hooks';
import type { CounterService } from '../../common/counters/service.ts';
import { callMetadata, hasOrigin } from '../../common/grpc/call-metadata.ts';
import { LinkHealth } from '../../common/scheduling/link-health.ts';
import type { Sender } from '../../common/session/sender.ts';
import { SenderStream } from '../../common/session/stream.ts';
import { addressOf } from '../routing/address-book.ts';
import type { SeenPositions } from '../routing/seen-positions.ts';
import type { Preference, ServerFinder } from '../routing/server-finder.ts';
import type { GroupAccess, Server } from '../routing/server-query.ts';
import { uninstrumented } from '../tracing/spans.ts';
import type { TurnClock } from './turn-clock.ts';

export type LinkOptions = GroupAccess & {
  readonly finder: ServerFinder;
  readonly preference: Preference;
  readonly positions: SeenPositions;
  /** Milliseconds without a response after which the other members are probed for a new leader. */
  readonly stallMs: number;
  /** Whether the sender can repeat a write whose outcome is unknown. */
  readonly exactlyOnce: boolean;
  readonly clock: TurnClock;
  readonly sender: Pick<Sender, 'wake' | 'isIdle'>;
};

type OpenStream = { readonly stream: SenderStream; readonly address: string };

/**
 * A stream is retired after this many bytes, because nginx cuts it after 1 MiB by default
 * (`client_max_body_size`). The difference leaves room for the largest possible batch.
 */
const STREAM_BYTES = 720 * 1_024;
const WATCH_INTERVAL_MAX_MS = 150;
/** An unused stream is ended, so that it neither keeps the process alive nor times out at a proxy. */
const IDLE_MS = 1_000;
/** How long a stalled stream waits for another member to report itself as leader. */
const PROBE_TIMEOUT_MS = 1_000;
/** How often a busy link checks whether its server is the leader. */
const LEADER_CHECK_MS = 1_000;
/** How long the link waits before it tries again to reach the same leader directly. */
const DIRECT_RETRY_MS = 10_000;

/**
 * Maintains the stream to a server. It uses the first server that works, moves to the leader in the
 * background if it can reach it, and fails over when the server stops responding.
 */
export class ServerLink implements Disposable {
  /** Whether a server of the group has ever responded. */
  hasConnected = false;
  readonly #options: LinkOptions;
  /** The server for the next stream. */
  #server: Server | undefined;
  /** If it is retired, it is not replaced until its batches complete, to keep calls in order. */
  #current: OpenStream | undefined;
  /** The current stream, and earlier ones that may still receive responses. */
  readonly #streams = new Set<OpenStream>();
  readonly #health = new LinkHealth();
  #search: AbortController | undefined;
  #probe: AbortController | undefined;
  #watch: NodeJS.Timeout | undefined;
  #usedAt = 0;
  #leaderCheckAt = 0;
  /** The result of the latest query to the server. A response on a stream, or a rest, outdates it. */
  #lastQuery: 'succeeded' | 'failed' | 'outdated' = 'outdated';
  #unreachable: { readonly leader: string; readonly until: number } | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  get server(): Server | undefined {
    return this.#server;
  }

  /** Whether `acquire` needs no search. After a reconnection, an address may lead elsewhere. */
  get isConnected(): boolean {
    return this.#server !== undefined && this.#options.pool.isConnected(this.#server.address);
  }

  /** Returns the stream to send on. If there is none yet, the sender is woken when there is. */
  acquire(): SenderStream | undefined {
    this.#usedAt = performance.now();
    const stream = this.#current?.stream;
    if (stream?.isOpen === true) return stream;
    if (stream?.isAwaited === true || this.#search !== undefined) return undefined;
    this.#current = undefined;
    if (this.#server !== undefined && this.isConnected) return this.#open(this.#server);
    void this.#find(undefined);
    return undefined;
  }

  /** Cancels server discovery. Called when no call is waiting. */
  cancelSearch(): void {
    this.#search?.abort();
    this.#search = undefined;
  }

  /**
   * Stops using the server of `stream`, and follows a redirect to `leader`. Returns false if the
   * stream is no longer current.
   */
  leave(stream: CounterService, leader?: string): boolean {
    const current = this.#current;
    if (current?.stream !== stream) return false;
    this.#current = undefined;
    if (this.#server?.address === current.address) this.#server = undefined;
    this.#options.finder.suspect(current.address);
    current.stream.retire();
    if (leader !== undefined && this.#options.preference === 'leader') void this.#find(leader);
    return true;
  }

  /** Aborts every stream, which fails its calls. */
  abandon(reason: string): void {
    this.#server = undefined;
    for (const { stream } of [...this.#streams]) stream.abandon(reason);
  }

  [Symbol.dispose](): void {
    this.cancelSearch();
    this.#probe?.abort();
    clearInterval(this.#watch);
    this.abandon('the client was closed');
  }

  async #find(redirect: string | undefined): Promise<void> {
    const { finder, preference, sender } = this.#options;
    const search = new AbortController();
    this.#search = search;
    this.#server = undefined;
    const named = redirect === undefined ? undefined : await finder.verifyRedirect(redirect);
    const server = named ?? (await finder.find(preference, search.signal));
    if (search.signal.aborted) return;
    this.#search = undefined;
    this.#server = server;
    this.#lastQuery = 'succeeded';
    this.#leaderCheckAt = server?.isLeader === true ? performance.now() + LEADER_CHECK_MS : 0;
    sender.wake();
  }

  #open({ address }: Server): SenderStream {
    const { pool, group, guard, positions, clock, sender, stallMs } = this.#options;
    const checkOrigin = guard.beginCall(address);
    const metadata = this.#options.credentials.addTo(callMetadata(group, guard.seen));
    const call = uninstrumented(() => pool.to(address).atomic.session(metadata));
    let mismatch: string | undefined;
    const stream: SenderStream = new SenderStream(call, {
      clock,
      // A server that begins to stop rejects a new stream, which must not put a write in doubt.
      awaitsHeaders: !this.#options.exactlyOnce,
      bytesMax: STREAM_BYTES,
      positionOf: () => positions.textFor(guard.seen.lineage),
      onResponse: (position) => {
        if (mismatch === undefined) positions.record(position);
        else stream.abandon(mismatch);
        this.#health.recordResponse();
        this.#lastQuery = 'outdated';
        clock.endTurnAfterCallers();
      },
      onDrain: () => {
        sender.wake();
      },
      onEnd: (failure) => {
        this.#streams.delete(open);
        this.#options.finder.recordStreamEnd(address, failure);
        if (!stream.isIdle || !stream.isRetired) this.leave(stream);
        sender.wake();
        return failure;
      },
    });
    // The stream stays open until a response arrives, so that a server of another lineage can
    // reject it and report that nothing was proposed.
    call.on('metadata', (headers) => {
      mismatch = checkOrigin(headers)?.message;
      if (mismatch !== undefined) this.leave(stream);
    });
    // The stream has already handled the error, so a new lineage does not put its writes in doubt.
    call.on('status', ({ metadata: trailers }) => {
      if (hasOrigin(trailers)) checkOrigin(trailers);
    });
    const open = { stream, address };
    this.#streams.add(open);
    this.#current = open;
    this.hasConnected = true;
    // Pending calls keep the process alive; this timer must not.
    this.#watch ??= setInterval(this.#check, Math.min(stallMs / 2, WATCH_INTERVAL_MAX_MS)).unref();
    return stream;
  }

  readonly #check = (): void => {
    const now = performance.now();
    for (const open of [...this.#streams]) this.#checkSilence(open);
    if (this.#isIdle(now)) this.#rest();
    else if (this.#isLeaderCheckDue(now)) void this.#moveToLeader();
  };

  #isLeaderCheckDue(now: number): boolean {
    if (this.#options.preference !== 'leader' || now < this.#leaderCheckAt) return false;
    // More queries would only delay a slow server. If it stays silent, a new search follows, unless
    // the stream cannot be replaced.
    return this.#lastQuery !== 'succeeded' || this.#current?.stream.isResendable === false;
  }

  #isIdle(now: number): boolean {
    if (now - this.#usedAt < IDLE_MS || !this.#options.sender.isIdle) return false;
    return [...this.#streams].every(({ stream }) => stream.isIdle);
  }

  #rest(): void {
    clearInterval(this.#watch);
    this.#watch = undefined;
    this.#lastQuery = 'outdated';
    this.cancelSearch();
    this.#current = undefined;
    for (const { stream } of this.#streams) stream.retire();
  }

  /** A silent stream is only replaced if that puts no write in doubt. */
  #checkSilence(open: OpenStream): void {
    const { stream, address } = open;
    const silentMs = stream.silentMs();
    if (silentMs <= this.#options.stallMs) return;
    const isCurrent = open === this.#current;
    if (
      stream.isResendable &&
      (!isCurrent || this.#health.judge('silent', silentMs, this.#server?.responseMs) === 'replace')
    ) {
      // A new connection to a load balancer may lead to another member.
      if (isCurrent) this.#options.pool.drop(address);
      stream.abandon(`${address} does not respond`);
    } else if (isCurrent && this.#server?.isLeader === true) {
      void this.#probeOthers(open);
    }
  }

  /** Checks whether an unresponsive leader has been replaced, and if so switches to the new one. */
  async #probeOthers({ stream, address }: OpenStream): Promise<void> {
    if (this.#probe !== undefined || this.#server?.address !== address) return;
    const probe = new AbortController();
    this.#probe = probe;
    const timer = setTimeout(() => {
      probe.abort();
    }, PROBE_TIMEOUT_MS);
    const options = { signal: probe.signal, mayBeDown: this.#lastQuery === 'failed' };
    const leader = await this.#options.finder.findSuccessor(address, options);
    clearTimeout(timer);
    this.#probe = undefined;
    if (leader === undefined || !this.leave(stream)) return;
    this.#server = leader;
    stream.abandon(`${address} stopped responding; switching to ${leader.address}`);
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
    this.#lastQuery = current === undefined ? 'failed' : 'succeeded';
    this.#server = leader ?? current ?? server;
    if (leader !== undefined) this.#current?.stream.retire();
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
