// Adapter for private grpc-js behaviour. grpc-js has no options for its sockets: it cannot cancel a
// pending TCP connect or limit DNS lookups. It does pass the address objects of a resolver to
// net.connect() unchanged, so this resolver adds the socket options to the address.
import type { LookupFunction } from 'node:net';
import { experimental, type ChannelOptions } from '@grpc/grpc-js';
import { assert } from '../../core/assert.ts';

const SCHEME = 'atomicraft-peer';
const ENDPOINT_OPTION = 'atomicraft.endpoint';

type SocketOptions = {
  readonly host: string;
  readonly port: number;
  readonly lookup: LookupFunction;
  /** Destroys the socket, whether it is still connecting or established. */
  readonly signal: AbortSignal;
};

/** The target of a channel whose socket is created with the given options. */
export class SocketTarget {
  readonly uri: string;
  /** Must be included in the options of the channel. */
  readonly channelOptions: ChannelOptions;
  #wasApplied = false;

  constructor({ host, port, lookup, signal }: SocketOptions) {
    const readSignal = (): AbortSignal => {
      this.#wasApplied = true;
      // Given a signal that is already aborted, net.connect() reports an error but still connects,
      // and nothing would close that socket.
      signal.throwIfAborted();
      return signal;
    };
    const address = {
      host,
      port,
      lookup,
      get signal() {
        return readSignal();
      },
    };
    this.uri = `${SCHEME}:${experimental.subchannelAddressToString(address)}`;
    this.channelOptions = { [ENDPOINT_OPTION]: { addresses: [address] } };
  }

  /** Checks the assumption of this adapter. Only possible once the channel has connected. */
  assertApplied(): void {
    assert(this.#wasApplied, 'grpc-js no longer passes resolved addresses to net.connect()');
  }
}

class SocketResolver implements experimental.Resolver {
  #report: (() => void) | undefined;

  constructor(
    _target: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    const endpoint = options[ENDPOINT_OPTION] as experimental.Endpoint;
    this.#report = () => listener(experimental.statusOrFromValue([endpoint]), {}, null, '');
  }

  static getDefaultAuthority(target: experimental.GrpcUri): string {
    return target.path;
  }

  /** Reports the endpoint once. grpc-js requires the report to be asynchronous. */
  updateResolution(): void {
    queueMicrotask(() => {
      const report = this.#report;
      this.#report = undefined;
      report?.();
    });
  }

  destroy(): void {
    this.#report = undefined;
  }
}

experimental.registerResolver(SCHEME, SocketResolver);
