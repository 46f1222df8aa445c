import { CallCredentials, ChannelCredentials, experimental } from '@grpc/grpc-js';
import type { ChannelOptions } from '@grpc/grpc-js';
import { secured, type DialingTls } from './tls-dialing.ts';

// Checked when the module loads, because this class implements a private grpc-js interface.
const builtIn = ChannelCredentials.createInsecure();
for (const method of ['_isSecure', '_equals', '_createSecureConnector']) {
  if (typeof Reflect.get(builtIn, method) !== 'function') {
    throw new Error(`grpc-js credentials have no ${method}(): install the pinned @grpc/grpc-js`);
  }
}

/**
 * Channel credentials that, unlike those of grpc-js, use the active certificates for each new
 * connection and verify the server against the cluster's names instead of the dialed host.
 */
export class TlsCredentials extends ChannelCredentials {
  readonly #tls: DialingTls;
  readonly #signal: AbortSignal | undefined;

  /** `signal` destroys the plaintext connections that prefer mode falls back to. */
  constructor(tls: DialingTls, signal?: AbortSignal) {
    super();
    this.#tls = tls;
    this.#signal = signal;
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(
    target: experimental.GrpcUri,
    options: ChannelOptions,
    callCredentials: CallCredentials = CallCredentials.createEmpty(),
  ): experimental.SecureConnector {
    // The target may be an already resolved IP address, so prefer the authority.
    const authority: unknown = options['grpc.default_authority'];
    const address = typeof authority === 'string' ? authority : target.path;
    const host = experimental.splitHostPort(address)?.host ?? address;
    return {
      connect: (socket) => secured(this.#tls, { socket, host, signal: this.#signal }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => callCredentials,
      destroy: () => undefined,
    };
  }
}
