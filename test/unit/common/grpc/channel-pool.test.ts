import { performance } from 'node:perf_hooks';
import { Client, credentials } from '@grpc/grpc-js';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { CliServiceClient } from '../../../../proto/gen/raft/v1/cli.ts';
import { ChannelPool, connects } from '../../../../common/grpc/channel-pool.ts';
import { leasePort } from '../../../support/network/port-lease.ts';
import { FakeAtomicServer } from '../../../support/client/fake-atomic-server.ts';
import { SilentListener } from '../../../support/network/silent-listener.ts';
import { TcpProxy } from '../../../support/network/tcp-proxy.ts';
import { until } from '../../../../scripts/until.ts';

const newPool = () =>
  new ChannelPool(credentials.createInsecure(), {}, (...args) => new Client(...args));
const realNow = performance.now.bind(performance);

function skipTime(ms: number): void {
  const skippedMs = performance.now() - realNow() + ms;
  jest.spyOn(performance, 'now').mockImplementation(() => realNow() + skippedMs + 1);
}

afterEach(() => {
  jest.restoreAllMocks();
  jest.useRealTimers();
});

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

describe('an attempt that a server has accepted and not served', () => {
  it.each([
    ['is replaced at a load balancer after', 1_000, false, true],
    ["is kept at one server's address for", 8_000, true, false],
    ["is replaced at one server's address after", 12_000, true, true],
  ])('%s %d ms', async (_name, ms, isOneServer, isReplaced) => {
    await using server = await SilentListener.start();
    using pool = newPool();
    const address = `127.0.0.1:${server.port}`;
    const first = pool.to(address, { isOneServer });
    first.getChannel().getConnectivityState(true);
    await until(() => server.sockets.length === 1 && pool.hasSocket(address));
    expect(pool.to(address, { isOneServer })).toBe(first);
    skipTime(ms);
    expect(pool.to(address, { isOneServer }) !== first).toBe(isReplaced);
    await until(() => server.sockets[0]?.closed === isReplaced);
  });

  it('ends once no caller has asked for it for 12 s', async () => {
    await using server = await SilentListener.start();
    using pool = newPool();
    const address = `127.0.0.1:${server.port}`;
    pool.to(address).getChannel().getConnectivityState(true);
    await until(() => server.sockets.length === 1 && pool.hasSocket(address));
    jest.useFakeTimers({ doNotFake: ['nextTick', 'performance'] });
    for (let call = 0; call < 2; call++) {
      pool.to(address, { isOneServer: true });
      jest.advanceTimersByTime(11_000);
    }
    expect(pool.hasSocket(address)).toBe(true);
    jest.advanceTimersByTime(1_000);
    jest.useRealTimers();
    expect(pool.stateOf(address)).toBeUndefined();
    await until(() => server.sockets[0]?.closed === true);
  });
});

it('replaces a silent connection, and gives the next one longer until it responds', async () => {
  await using server = await FakeAtomicServer.start({ port: leasePort() });
  using pool = newPool();
  const use = () => pool.to(server.address, { awaitsResponse: true });
  const isKeptAfter = async (silentMs: number): Promise<boolean> => {
    expect(await connects(use().getChannel(), 20_000)).toBe(true);
    const client = use();
    skipTime(silentMs);
    return use() === client;
  };
  expect(await isKeptAfter(3_000)).toBe(false);
  expect(await isKeptAfter(3_000)).toBe(true);
  pool.recordResponse(server.address);
  expect(await isKeptAfter(3_000)).toBe(false);
});
