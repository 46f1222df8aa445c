import { performance } from 'node:perf_hooks';
import type { ChannelCredentials, ChannelOptions } from '@grpc/grpc-js';
import { connectivityState, credentials } from '@grpc/grpc-js';
import { AtomicServiceClient, MaintenanceServiceClient } from '../../proto/gen/atomic/v1/atomic.ts';
import { CliServiceClient } from '../../proto/gen/raft/v1/cli.ts';
import { TlsCredentials } from '../../proto/security/tls-credentials.ts';
import type { DialingTls } from '../../proto/security/tls-dialing.ts';

const CHANNEL_OPTIONS: ChannelOptions = {
  // Reconnect to a restarted server within the failover time.
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.min_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 500,
  // A rescheduled server keeps its DNS name but has a new address.
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  // A frozen server still accepts connections, so only a missed ping detects it.
  'grpc.keepalive_time_ms': 4_000,
  'grpc.keepalive_timeout_ms': 3_000,
  'grpc.keepalive_permit_without_calls': 1,
  // Only retry.ts decides whether to retry a call.
  'grpc.enable_retries': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_http_proxy': 0,
  // With the global pool, a new channel would share a stuck connection attempt with the old one.
  'grpc.use_local_subchannel_pool': 1,
};

/** Timeout of a connection attempt. It doubles after each timeout, from `first` up to `last`. */
const ATTEMPT_TIMEOUT_MS = { first: 1_000, last: 16_000 };

/** States that may become READY without another connection attempt. */
const PENDING_STATES: ReadonlySet<connectivityState> = new Set([
  connectivityState.IDLE,
  connectivityState.CONNECTING,
]);

/** After a failed attempt, a channel stays in TRANSIENT_FAILURE during all further attempts. */
const ATTEMPTING_STATES: ReadonlySet<connectivityState> = new Set([
  connectivityState.CONNECTING,
  connectivityState.TRANSIENT_FAILURE,
]);

/** Service clients for one server, which share one connection. */
export type Connection = {
  readonly atomic: AtomicServiceClient;
  readonly cli: CliServiceClient;
  readonly maintenance: MaintenanceServiceClient;
};

type Pooled = {
  readonly connection: Connection;
  /** Timeout of the current connection attempt. */
  attemptTimeoutMs: number;
  /** When the channel was first observed to be connecting, in `performance.now()` milliseconds. */
  connectingSince: number | undefined;
};

/** Owns one connection per address, which is opened on first use. */
export class ConnectionPool implements Disposable {
  readonly #pooled = new Map<string, Pooled>();
  readonly #credentials: ChannelCredentials;

  constructor(tls?: DialingTls) {
    this.#credentials = tls === undefined ? credentials.createInsecure() : new TlsCredentials(tls);
  }

  /**
   * Returns the connection to `host:port`, which may not be established yet. Call this for every
   * request, because it replaces a connection attempt that has timed out. grpc-js has no such
   * timeout, and an attempt can hang forever: if a Kubernetes node does not know a Service yet, the
   * first packet leaves untranslated, and connection tracking routes the retransmissions the same
   * way.
   */
  to(address: string): Connection {
    const known = this.#pooled.get(address);
    if (known !== undefined && !isStuck(known)) return known.connection;
    known?.connection.atomic.close();
    const connection = open(address, this.#credentials);
    const { first, last } = ATTEMPT_TIMEOUT_MS;
    const attemptTimeoutMs =
      known === undefined ? first : Math.min(known.attemptTimeoutMs * 2, last);
    this.#pooled.set(address, { connection, attemptTimeoutMs, connectingSince: undefined });
    return connection;
  }

  /**
   * Returns whether the address connects within `timeoutMs`. Returns early if the attempt fails.
   */
  reachable(address: string, timeoutMs: number): Promise<boolean> {
    const channel = this.to(address).atomic.getChannel();
    const deadline = Date.now() + timeoutMs;
    return new Promise((resolve) => {
      const checkState = (): void => {
        const state = channel.getConnectivityState(true);
        if (state === connectivityState.READY) resolve(true);
        else if (!PENDING_STATES.has(state)) resolve(false);
        else {
          channel.watchConnectivityState(state, deadline, (error) => {
            if (error === undefined) checkState();
            else resolve(false);
          });
        }
      };
      checkState();
    });
  }

  /** Returns whether a connection to the address is established. Does not start one. */
  isConnected(address: string): boolean {
    const channel = this.#pooled.get(address)?.connection.atomic.getChannel();
    return channel?.getConnectivityState(false) === connectivityState.READY;
  }

  /** Closes the connection once its calls have ended, and stops reconnecting. */
  drop(address: string): void {
    this.#pooled.get(address)?.connection.atomic.close();
    this.#pooled.delete(address);
  }

  /**
   * Drops a connection whose last attempt failed. Until its next attempt, such a channel fails every
   * call at once, even if the server has started in the meantime.
   */
  dropIfFailed(address: string): void {
    const channel = this.#pooled.get(address)?.connection.atomic.getChannel();
    if (channel?.getConnectivityState(false) === connectivityState.TRANSIENT_FAILURE) {
      this.drop(address);
    }
  }

  [Symbol.dispose](): void {
    for (const { connection } of this.#pooled.values()) connection.atomic.close();
    this.#pooled.clear();
  }
}

function open(address: string, channelCredentials: ChannelCredentials): Connection {
  const atomic = new AtomicServiceClient(address, channelCredentials, CHANNEL_OPTIONS);
  const shared = { channelOverride: atomic.getChannel() };
  return {
    atomic,
    cli: new CliServiceClient(address, channelCredentials, shared),
    maintenance: new MaintenanceServiceClient(address, channelCredentials, shared),
  };
}

/** Records the channel's state and returns whether it has been connecting for too long. */
function isStuck(pooled: Pooled): boolean {
  const state = pooled.connection.atomic.getChannel().getConnectivityState(false);
  if (state === connectivityState.READY) pooled.attemptTimeoutMs = ATTEMPT_TIMEOUT_MS.first;
  if (!ATTEMPTING_STATES.has(state)) pooled.connectingSince = undefined;
  else pooled.connectingSince ??= performance.now();
  const { connectingSince, attemptTimeoutMs } = pooled;
  return connectingSince !== undefined && performance.now() - connectingSince > attemptTimeoutMs;
}
