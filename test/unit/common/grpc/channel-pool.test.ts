import { Client, credentials } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import { CliServiceClient } from '../../../../proto/gen/raft/v1/cli.ts';
import { ChannelPool, connects } from '../../../../common/grpc/channel-pool.ts';
import { leasePort } from '../../../support/network/port-lease.ts';
import { FakeAtomicServer } from '../../../support/client/fake-atomic-server.ts';
import { TcpProxy } from '../../../support/network/tcp-proxy.ts';
import { until } from '../../../../scripts/until.ts';

describe('dropping a channel', () => {
  it.each([
    ['plaintext', credentials.createInsecure()],
    ['TLS', credentials.createSsl()],
  ])('closes a %s socket that waits for the first response', async (_name, security) => {
    await using server = await FakeAtomicServer.start({ port: leasePort() });
    const proxyPort = leasePort();
    await using proxy = await TcpProxy.listen(proxyPort, () => server.port);
    proxy.block('toTarget', 'toClient');
    using pool = new ChannelPool(security, {}, (...args) => new Client(...args));
    const address = `localhost:${proxyPort}`;
    const connected = connects(pool.to(address).getChannel(), 200);
    await until(() => proxy.openConnections === 1);
    expect(await connected).toBe(false);
    pool.drop(address);
    await until(() => proxy.openConnections === 0);
  });

  it('lets a call on an established connection finish', async () => {
    await using server = await FakeAtomicServer.start({ port: leasePort() });
    const proxyPort = leasePort();
    await using proxy = await TcpProxy.listen(proxyPort, () => server.port);
    const security = credentials.createInsecure();
    using pool = new ChannelPool(security, {}, (...args) => new CliServiceClient(...args));
    const address = `127.0.0.1:${proxyPort}`;
    proxy.onSent = (_client, bytes) => {
      if (bytes.includes('Atomic')) pool.drop(address);
    };
    const error = await new Promise((resolve) => {
      pool.to(address).getLeader({ groupId: 'Atomic' }, resolve);
    });
    expect([error, pool.stateOf(address)]).toEqual([null, undefined]);
  });
});
