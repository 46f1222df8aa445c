// Many clients must not keep a slow server busy. See test/long/leader-search.test.ts for real servers.
import { describe, expect, it } from '@jest/globals';
import { until } from '../../../scripts/until.ts';
import { errorOf, fakeServers, script } from '../../support/client/fake-servers.ts';
import { SilentListener } from '../../support/network/silent-listener.ts';

const { serve, clientOf, proxyTo } = fakeServers();

describe('a client whose stream is silent', () => {
  it.each([
    ['the leader', undefined],
    ['a follower', '127.0.0.1:1:0:0'],
  ])('sends %s no further queries', async (_name, leader) => {
    const server = await serve({ script: script({ type: 'silence' }) });
    if (leader !== undefined) server.leader = () => leader;
    const error = errorOf(clientOf([server], { timeoutMs: 2_800 }).add('a'));
    await until(() => server.batches.length === 1);
    const before = server.leaderQueries;
    expect(await error).toMatchObject({ code: 'timeout' });
    // One query follows the registration of the session.
    expect(server.leaderQueries - before).toBeLessThanOrEqual(1);
  });

  it('moves from a follower to the leader, even if it cannot resend its writes', async () => {
    const origin = { lineage: 'a1' };
    const leader = await serve({ origin });
    const follower = await serve({ origin, script: () => ({ type: 'silence' }) });
    follower.leader = () => leader.peerId;
    follower.peers = leader.peers = () => [leader.peerId, follower.peerId];
    follower.incarnations.set(leader.peerId, leader.address);
    const client = clientOf([follower], { exactlyOnce: false, timeoutMs: 1_000 });
    await until(() => {
      client.add('a').catch(() => undefined);
      return leader.batches.length > 0;
    });
  });

  it('keeps the stream for longer if the server was slow to name the leader', async () => {
    const server = await serve({ script: script({ type: 'silence' }) });
    server.leaderDelayMs = 900;
    const client = clientOf([server], { timeoutMs: 5_500 });
    expect(await errorOf(client.add('a'))).toMatchObject({ code: 'timeout' });
    expect([server.sessionsOpened, server.openStreams]).toEqual([1, 1]);
  });
});

describe('a client whose new connection is accepted but gets no response', () => {
  /** Returns how many connections a client opens during one call, which outlasts a failover. */
  async function connectionsTo(kind: 'member' | 'load balancer'): Promise<number> {
    const server = await serve();
    const { address, proxy } = await proxyTo(server);
    if (kind === 'member') server.peers = () => [`${address}:0:0`];
    const client = clientOf([{ address }], { direct: false, timeoutMs: 6_500 });
    await client.add('a');
    await until(() => server.openStreams === 0);
    const before = proxy.connections;
    proxy.block('toTarget', 'toClient');
    proxy.reset();
    expect(await errorOf(client.add('a'))).toMatchObject({ code: 'timeout' });
    return proxy.connections - before;
  }

  it("waits for it at a member's own address", async () => {
    expect(await connectionsTo('member')).toBe(1);
  });

  it('waits for it at each of several addresses, although it does not know the members yet', async () => {
    await using first = await SilentListener.start();
    await using second = await SilentListener.start();
    const servers = [first, second].map(({ port }) => ({ address: `127.0.0.1:${port}` }));
    const client = clientOf(servers, { timeoutMs: 3_500 });
    expect(await errorOf(client.add('a'))).toMatchObject({ code: 'timeout' });
    expect([first.sockets.length, second.sockets.length]).toEqual([1, 1]);
  });

  it('opens another one to a load balancer, which may choose another member', async () => {
    expect(await connectionsTo('load balancer')).toBeGreaterThan(1);
  });
});
