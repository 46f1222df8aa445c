import { afterEach } from '@jest/globals';
import { AtomicError, connect, type ConnectOptions } from '../../../client/index.ts';
import { leasePort } from '../network/port-lease.ts';
import { TcpProxy } from '../network/tcp-proxy.ts';
import { FakeAtomicServer, type FakeServerOptions, type Reply } from './fake-atomic-server.ts';

/** Guards against hangs; far longer than any test takes. */
export const HANG_MS = 20_000;

/** Returns functions that start fake servers and clients, which are closed after each test. */
export function fakeServers(defaults: Partial<ConnectOptions> = {}) {
  const open: AsyncDisposable[] = [];
  afterEach(async () => {
    for (const resource of open.splice(0).reverse()) await resource[Symbol.asyncDispose]();
  });
  const own = <Resource extends AsyncDisposable>(resource: Resource): Resource => {
    open.push(resource);
    return resource;
  };
  return {
    own,
    serve: async (options: Partial<FakeServerOptions> = {}) =>
      own(await FakeAtomicServer.start({ port: leasePort(), ...options })),
    proxyTo: async (target: FakeAtomicServer) => {
      const port = leasePort();
      const proxy = own(await TcpProxy.listen(port, () => target.port));
      return { address: `127.0.0.1:${port}`, proxy };
    },
    clientOf: (targets: readonly { address: string }[], options: Partial<ConnectOptions> = {}) => {
      const servers = targets.map(({ address }) => address).join(',');
      return own(connect({ servers, timeoutMs: HANG_MS, ...defaults, ...options }));
    },
  };
}

/** Returns the replies in order, and then applies every further batch. */
export function script(...replies: Reply[]): () => Reply {
  return () => replies.shift() ?? { type: 'apply' };
}

export async function errorOf(promise: Promise<unknown>): Promise<AtomicError> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof AtomicError) return error;
    throw error;
  }
  throw new Error('the call succeeded');
}
