import { Client, Metadata, credentials } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import { setTimeout } from 'node:timers/promises';
import { CliServiceClient } from '../../../../proto/gen/raft/v1/cli.ts';
import { ChannelPool, connects } from '../../../../proto/grpc/channel-pool.ts';
import type { PeerId } from '../../../../proto/model/ids.ts';
import { parsePeerId } from '../../../../proto/model/peer-id.ts';
import { ClockSkews } from '../../../../server/atomic/clock-skews.ts';
import { HashClient } from '../../../../server/ports/grpc/counters/hash-client.ts';
import { PeerObserver } from '../../../../server/observability/peer-observer.ts';
import { systemClock } from '../../../../server/raft/index.ts';
import { FakeAtomicServer } from '../../../support/client/fake-atomic-server.ts';
import { TcpProxy } from '../../../support/network/tcp-proxy.ts';
import { until } from '../../../../scripts/until.ts';

/** Guards against hangs; far longer than the test takes. */
const HANG_MS = 15_000;

/** Calls a member until it gets a second connection. The first one never gets a response. */
async function connectionsAfterCalls(
  port: number,
  call: (peer: PeerId) => Promise<unknown>,
): Promise<number> {
  await using server = await FakeAtomicServer.start({ port });
  await using proxy = await TcpProxy.listen(port + 1, () => server.port);
  proxy.block('toTarget', 'toClient');
  const parsed = parsePeerId(`127.0.0.1:${port + 1}`);
  if (!parsed.ok) throw new Error(parsed.reason);
  const deadline = Date.now() + HANG_MS;
  while (proxy.connections < 2 && Date.now() < deadline) {
    call(parsed.peer).catch(() => undefined);
    await setTimeout(50);
  }
  return proxy.connections;
}

describe('a connection attempt to another member that gets no response', () => {
  it.concurrent('is replaced by the client of the self-check', async () => {
    using client = new HashClient(
      'Atomic',
      credentials.createInsecure(),
      () => new Metadata(),
      new ClockSkews(systemClock),
    );
    const connections = await connectionsAfterCalls(23_384, (peer) => client.fetchHash(peer, 1));
    expect(connections).toBeGreaterThan(1);
  });

  it.concurrent('is replaced by the observer of the status page', async () => {
    using cleanUp = new DisposableStack();
    const observer = new PeerObserver({
      secret: undefined,
      credentials: credentials.createInsecure(),
    });
    cleanUp.defer(() => {
      observer.close();
    });
    const connections = await connectionsAfterCalls(23_386, (peer) =>
      observer.query('Atomic', peer, 1),
    );
    expect(connections).toBeGreaterThan(1);
  });
});

describe('dropping a channel', () => {
  it.each([
    ['plaintext', credentials.createInsecure()],
    ['TLS', credentials.createSsl()],
  ])('closes a %s socket that waits for the first response', async (_name, security) => {
    await using server = await FakeAtomicServer.start({ port: 23_384 });
    await using proxy = await TcpProxy.listen(23_385, () => server.port);
    proxy.block('toTarget', 'toClient');
    using pool = new ChannelPool(security, {}, (...args) => new Client(...args));
    const address = 'localhost:23385';
    const connected = connects(pool.to(address).getChannel(), 200);
    await until(() => proxy.openConnections === 1);
    expect(await connected).toBe(false);
    pool.drop(address);
    await until(() => proxy.openConnections === 0);
  });

  it('lets a call on an established connection finish', async () => {
    await using server = await FakeAtomicServer.start({ port: 23_386 });
    await using proxy = await TcpProxy.listen(23_387, () => server.port);
    const security = credentials.createInsecure();
    using pool = new ChannelPool(security, {}, (...args) => new CliServiceClient(...args));
    const address = '127.0.0.1:23387';
    proxy.onSent = (_client, bytes) => {
      if (bytes.includes('Atomic')) pool.drop(address);
    };
    const error = await new Promise((resolve) => {
      pool.to(address).getLeader({ groupId: 'Atomic' }, resolve);
    });
    expect([error, pool.stateOf(address)]).toEqual([null, undefined]);
  });
});
