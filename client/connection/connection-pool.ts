import { credentials, type ChannelOptions } from '@grpc/grpc-js';
import { AtomicServiceClient, MaintenanceServiceClient } from '../../proto/gen/atomic/v1/atomic.ts';
import { CliServiceClient } from '../../proto/gen/raft/v1/cli.ts';
import { ChannelPool, connects } from '../../common/grpc/channel-pool.ts';
import { TlsCredentials } from '../../common/security/tls-credentials.ts';
import type { DialingTls } from '../../common/security/tls-dialing.ts';
import { tlsFaultOf } from './peer-certificate.ts';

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
};

/** Service clients for one server, which share one connection. */
export type Connection = {
  readonly atomic: AtomicServiceClient;
  readonly cli: CliServiceClient;
  readonly maintenance: MaintenanceServiceClient;
};

/** Owns one connection per address, which is opened on first use. */
export class ConnectionPool extends ChannelPool<Connection> {
  readonly usesTls: boolean;
  readonly #tls: DialingTls | undefined;
  /** DNS and the handshake may take seconds, and a caller cannot wait for attempts of growing length. */
  protected override readonly keepsSlowAttempt = true;

  constructor(tls?: DialingTls, options: ChannelOptions = {}) {
    const security = tls === undefined ? credentials.createInsecure() : new TlsCredentials(tls);
    super(security, { ...CHANNEL_OPTIONS, ...options }, (...args) => ({
      atomic: new AtomicServiceClient(...args),
      cli: new CliServiceClient(...args),
      maintenance: new MaintenanceServiceClient(...args),
    }));
    this.usesTls = tls !== undefined;
    this.#tls = tls;
  }

  /** Returns the cause and the remedy if TLS is why connections to an address fail. */
  tlsFaultOf(address: string, signal: AbortSignal): Promise<string | undefined> {
    return tlsFaultOf(address, this.#tls, signal);
  }

  /**
   * Returns whether the address connects within `timeoutMs`. Returns early if the attempt fails.
   */
  reachable(address: string, timeoutMs: number): Promise<boolean> {
    return connects(this.to(address).atomic.getChannel(), timeoutMs);
  }
}
