import {
  Channel,
  connectivityState,
  type ChannelInterface,
  type ChannelCredentials,
  type ChannelOptions,
} from '@grpc/grpc-js';
import { setMaxListeners } from 'node:events';
import { performance } from 'node:perf_hooks';
import { LINK_LIMITS, LinkHealth, type LinkState } from '../scheduling/link-health.ts';
import { AbortableCredentials } from './abortable-credentials.ts';

/** After a failed attempt, a channel stays in TRANSIENT_FAILURE during all further attempts. */
const ATTEMPTING_STATES: ReadonlySet<connectivityState> = new Set([
  connectivityState.CONNECTING,
  connectivityState.TRANSIENT_FAILURE,
]);

/** The arguments with which a generated service client uses a pooled channel. */
type ClientArguments = [
  address: string,
  credentials: ChannelCredentials,
  options: { readonly channelOverride: Channel },
];

type Pooled<Clients> = {
  readonly channel: Channel;
  readonly clients: Clients;
  readonly credentials: AbortableCredentials;
  /** Destroys the sockets that wait for a first response, or that connect afterwards. */
  readonly attempts: AbortController;
  /** Shared by the successive channels to an address. */
  readonly health: LinkHealth;
  /** Since when `to` has known of the attempt, in `performance.now()` milliseconds. */
  connectingSince?: number | undefined;
  /** Since when a response has been outstanding on the established connection. */
  silentSince?: number | undefined;
  /** Ends the attempt once its callers have stopped asking for it. */
  abandonment?: NodeJS.Timeout;
  /** An attempt that has timed out, and is used after all if it connects first. */
  earlier: Pooled<Clients> | undefined;
};

/** What a caller knows about its use of a channel. */
type Use = {
  /** The address is not that of a load balancer, so an attempt may wait as `queued`. */
  readonly isOneServer?: boolean;
  /** The caller also tries other addresses, so an attempt may wait as `queued` whatever this one is. */
  readonly hasAlternatives?: boolean;
  /** The connection counts as `silent` from now until `recordResponse`. */
  readonly awaitsResponse?: boolean;
};

/** Owns one channel per address, which is opened on first use, and the service clients on it. */
export class ChannelPool<Clients> implements Disposable {
  /** Whether one attempt that has timed out continues beside the new ones, in case it is only slow. */
  protected readonly keepsSlowAttempt: boolean = false;
  readonly #pooled = new Map<string, Pooled<Clients>>();
  readonly #credentials: ChannelCredentials;
  readonly #options: ChannelOptions;
  readonly #createClients: (...args: ClientArguments) => Clients;

  constructor(
    credentials: ChannelCredentials,
    options: ChannelOptions,
    createClients: (...args: ClientArguments) => Clients,
  ) {
    this.#credentials = credentials;
    // With the global pool, a new channel would share a stuck connection attempt with the old one.
    this.#options = { ...options, 'grpc.use_local_subchannel_pool': 1 };
    this.#createClients = createClients;
  }

  /**
   * Returns the clients for `host:port`, which may not be connected yet. Call this for every
   * request, because it replaces a connection as `LinkHealth` decides. grpc-js has no timeout for an
   * attempt, and one can hang forever: if a Kubernetes node does not know a Service yet, the first
   * packet leaves untranslated, and connection tracking routes the retransmissions the same way.
   */
  to(address: string, use: Use = {}): Clients {
    const { isOneServer = false, awaitsResponse = false } = use;
    const known = this.#fastestTo(address);
    clearTimeout(known?.abandonment);
    const isKept = known !== undefined && !isStuck(known, use);
    const pooled = isKept ? known : this.#open(address, known, isOneServer);
    if (isReady(pooled)) {
      if (awaitsResponse) pooled.silentSince ??= performance.now();
      else pooled.health.recordResponse();
    } else if (isOneServer) {
      pooled.connectingSince ??= performance.now();
      pooled.abandonment = setTimeout(() => {
        if (!this.isConnected(address)) this.drop(address);
      }, LINK_LIMITS.queued.firstMs).unref();
    }
    return pooled.clients;
  }

  /** Ends the silence that `awaitsResponse` has started. */
  recordResponse(address: string): void {
    const pooled = this.#pooled.get(address);
    if (pooled === undefined || !isReady(pooled)) return;
    pooled.silentSince = undefined;
    pooled.health.recordResponse();
  }

  /** Returns the state of the channel to an address, if there is one. Does not connect. */
  stateOf(address: string): connectivityState | undefined {
    return this.#pooled.get(address)?.channel.getConnectivityState(false);
  }

  /** Returns whether a connection to an address is established. Does not start one. */
  isConnected(address: string): boolean {
    return this.stateOf(address) === connectivityState.READY;
  }

  /** Returns whether a TCP connection to an address is open, even if the server has not responded. */
  hasSocket(address: string): boolean {
    return this.isConnected(address) || this.#pooled.get(address)?.credentials.hasSocket === true;
  }

  /** Closes the connection once its calls have ended, and stops reconnecting. */
  drop(address: string): void {
    const pooled = this.#pooled.get(address);
    close(pooled);
    close(pooled?.earlier);
    this.#pooled.delete(address);
  }

  /**
   * Drops a connection whose last attempt failed. Until its next attempt, such a channel fails every
   * call at once, even if the server has started in the meantime.
   */
  dropIfFailed(address: string): void {
    if (this.stateOf(address) === connectivityState.TRANSIENT_FAILURE) this.drop(address);
  }

  [Symbol.dispose](): void {
    for (const address of this.#pooled.keys()) this.drop(address);
  }

  #open(
    address: string,
    stuck: Pooled<Clients> | undefined,
    isOneServer: boolean,
  ): Pooled<Clients> {
    const attempts = new AbortController();
    // There are two listeners per socket, and a name may resolve to many addresses.
    setMaxListeners(0, attempts.signal);
    const credentials = new AbortableCredentials(this.#credentials, attempts.signal);
    const channel = new Channel(address, credentials, this.#options);
    const pooled = {
      channel,
      clients: this.#createClients(address, credentials, { channelOverride: channel }),
      credentials,
      attempts,
      health: stuck?.health ?? new LinkHealth(),
      earlier: stuck && giveUp(stuck, this.keepsSlowAttempt && !isOneServer),
    };
    this.#pooled.set(address, pooled);
    return pooled;
  }

  /** Returns the current channel, after it has ended a race with an earlier attempt that is decided. */
  #fastestTo(address: string): Pooled<Clients> | undefined {
    const known = this.#pooled.get(address);
    const earlier = known?.earlier;
    if (known === undefined || earlier === undefined) return known;
    if (!isReady(known) && mayStillConnect(earlier)) return known;
    const [kept, left] = isReady(earlier) && !isReady(known) ? [earlier, known] : [known, earlier];
    close(left);
    known.earlier = undefined;
    this.#pooled.set(address, kept);
    return kept;
  }
}

/** Ends a stuck attempt, unless it may be kept and is the first. Returns the one that continues. */
function giveUp<Clients>(stuck: Pooled<Clients>, mayKeep: boolean): Pooled<Clients> | undefined {
  if (mayKeep && stuck.earlier === undefined && mayStillConnect(stuck)) return stuck;
  close(stuck);
  return stuck.earlier;
}

function close(pooled: Pooled<unknown> | undefined): void {
  clearTimeout(pooled?.abandonment);
  pooled?.channel.close();
  pooled?.attempts.abort();
}

function isReady({ channel }: Pooled<unknown>): boolean {
  return channel.getConnectivityState(false) === connectivityState.READY;
}

function mayStillConnect({ channel, connectingSince = -Infinity }: Pooled<unknown>): boolean {
  const isConnecting = channel.getConnectivityState(false) === connectivityState.CONNECTING;
  return isConnecting && performance.now() - connectingSince < LINK_LIMITS.connecting.lastMs;
}

/** Records the channel's state, and returns whether the channel must be replaced. */
function isStuck(pooled: Pooled<unknown>, { isOneServer, hasAlternatives }: Use): boolean {
  const now = performance.now();
  const connectivity = pooled.channel.getConnectivityState(false);
  if (connectivity !== connectivityState.READY) pooled.silentSince = undefined;
  let state: LinkState = pooled.silentSince === undefined ? 'ready' : 'silent';
  if (ATTEMPTING_STATES.has(connectivity)) {
    const mayQueue = isOneServer === true || hasAlternatives === true;
    state = mayQueue && pooled.credentials.hasSocket ? 'queued' : 'connecting';
    pooled.connectingSince ??= now;
  } else {
    pooled.connectingSince = undefined;
  }
  const since = pooled.connectingSince ?? pooled.silentSince ?? now;
  return pooled.health.judge(state, now - since) === 'replace';
}

/** Returns whether a channel connects within `timeoutMs`. Returns early if the attempt fails. */
export async function connects(channel: ChannelInterface, timeoutMs: number): Promise<boolean> {
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    const state = channel.getConnectivityState(true);
    if (state !== connectivityState.IDLE && state !== connectivityState.CONNECTING) {
      return state === connectivityState.READY;
    }
    const timeout = await new Promise((resolve) => {
      channel.watchConnectivityState(state, deadline, resolve);
    });
    if (timeout !== undefined) return false;
  }
}
