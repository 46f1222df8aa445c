import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createConnection, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { describe, expect, it } from '@jest/globals';
import { status } from '@grpc/grpc-js';
import type { AtomicClient } from '../../../client/index.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { FakeState, notProposed } from '../../support/client/fake-atomic-server.ts';
import { errorOf, fakeServers, script } from '../../support/client/fake-servers.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';

const ORIGIN = { lineage: 'a1' };

const { serve, clientOf, proxyTo } = fakeServers();

/** Starts a follower that forwards calls and advertises the leader at `address`. */
async function followerOf(address: string, state = new FakeState(), incarnation = address) {
  const leader = `${address}:0:0`;
  const follower = await serve({ state, origin: ORIGIN, leader: () => leader });
  follower.peers = () => [leader];
  follower.incarnations.set(leader, incarnation);
  return follower;
}

/** Adds to a counter until `condition` holds, and checks that every add is applied once. */
async function addUntil(client: AtomicClient, condition: () => boolean): Promise<void> {
  let value = await client.get('a');
  await until(async () => {
    expect(await client.add('a')).toMatchObject({ value: ++value });
    return condition();
  });
}

describe('a client that knows only a follower', () => {
  it('starts there, moves to the leader, and returns when the leader is unreachable', async () => {
    const leader = await serve({ origin: ORIGIN });
    const follower = await followerOf(leader.address, leader.state);
    const client = clientOf([follower]);
    await client.add('a');
    expect(follower.batches.length + leader.batches.length).toBe(1);
    await addUntil(client, () => leader.batches.length > 1);
    expect(client.server).toBe(leader.address);
    await leader[Symbol.asyncDispose]();
    await addUntil(client, () => client.server === follower.address);
  });

  it('stays there with direct: false', async () => {
    const leader = await serve({ origin: ORIGIN });
    const follower = await followerOf(leader.address, leader.state);
    const client = clientOf([follower], { direct: false });
    await addUntil(client, () => follower.leaderQueries >= 3);
    expect([leader.leaderQueries, leader.sessionsOpened]).toEqual([0, 0]);
    expect([client.server, client.leader]).toEqual([follower.address, leader.peerId]);
  });

  it.each(['127.0.0.1', 'nowhere.invalid'])('works if the leader is at %s', async (host) => {
    const at = `${host}:${leasePort()}`;
    const follower = await followerOf(at);
    const client = clientOf([follower]);
    await addUntil(client, () => follower.leaderQueries >= 3);
    expect(follower.sessionsOpened).toBe(1);
  });

  it("works if the leader's address accepts connections but never responds", async () => {
    const { address, proxy } = await proxyTo(await serve());
    proxy.block('toTarget', 'toClient');
    const follower = await followerOf(address);
    await addUntil(
      clientOf([follower]),
      () => proxy.connections > 1 && follower.leaderQueries >= 3,
    );
    expect(follower.sessionsOpened).toBe(1);
  });

  it.each([
    ['another lineage', { lineage: 'b2' }, 'disk'],
    ['the same lineage', ORIGIN, 'disk'],
    ['a later lineage', { lineage: 'a1.c0de' }, 'disk'],
    ['the same lineage, if the incarnation is not known', ORIGIN, ''],
  ])("ignores a group at the leader's address that has %s", async (_, origin, incarnation) => {
    const nonMember = await serve({ origin });
    const follower = await followerOf(nonMember.address, new FakeState(), incarnation);
    const client = clientOf([follower]);
    await addUntil(client, () => follower.leaderQueries >= 3);
    // The other group is not used during an election either.
    const { leader, leaderQueries } = follower;
    follower.leader = () => (follower.leaderQueries > leaderQueries + 15 ? leader() : undefined);
    follower.breakStreams();
    await addUntil(client, () => follower.sessionsOpened > 1);
    expect([nonMember.sessionsOpened, nonMember.state.sessions.size]).toEqual([0, 0]);
    expect(client.lineage).toBe(ORIGIN.lineage);
  });

  it('fails over to an advertised member when the given address is gone', async () => {
    const leader = await serve({ origin: ORIGIN });
    const follower = await followerOf(leader.address, leader.state);
    const client = clientOf([follower]);
    await client.add('a');
    await follower[Symbol.asyncDispose]();
    expect(await client.add('a')).toMatchObject({ value: 2n });
  });

  it('follows the redirect of a follower, unless direct is false', async () => {
    const leader = await serve({ origin: ORIGIN });
    const follower = await followerOf(leader.address, leader.state, '');
    follower.script = () => notProposed({ leader: leader.peerId, message: 'not the leader' });
    expect(await clientOf([follower]).exchange(1n, 5)).toBe(0n);
    const indirect = clientOf([follower], { direct: false });
    // The first call can time out before it has connected.
    await until(async () => {
      const error = await errorOf(indirect.get(1n, { timeoutMs: 2_000 }));
      return error.message.includes('not the leader');
    });
  });
});

describe('a client whose addresses lead to two groups', () => {
  it('uses the one whose lineage it is given, and otherwise neither', async () => {
    const [one, other] = [
      await serve({ origin: ORIGIN }),
      await serve({ origin: { lineage: 'b2' } }),
    ];
    const error = await errorOf(clientOf([one, other]).add('a'));
    expect(error).toMatchObject({ code: 'lineageMismatch', outcome: 'notProposed' });
    for (const { address } of [one, other]) expect(error.message).toContain(address);
    await clientOf([other, one], ORIGIN).add('a');
    expect([one.batches.length, other.batches.length]).toEqual([1, 0]);
  });

  it('does not fail over to a group with the same lineage that has started later', async () => {
    const one = await serve({ origin: ORIGIN });
    const port = leasePort();
    const client = clientOf([one, { address: `127.0.0.1:${port}` }]);
    await client.add('a');
    await one[Symbol.asyncDispose]();
    const other = await serve({ port, origin: ORIGIN, leader: () => one.peerId });
    other.peers = () => [one.peerId];
    other.incarnations.set(one.peerId, 'another disk');
    await until(async () => {
      const error = await errorOf(client.add('a', 1n, { timeoutMs: 1_000 }));
      return error.message.includes('belongs to another group');
    });
    expect(other.sessionsOpened).toBe(0);
  });
});

it('keeps a slow connection while it tries others, and uses it if it is first', async () => {
  const server = await serve();
  const sockets: Socket[] = [];
  const gate = createServer((socket) => sockets.push(socket.on('error', () => undefined)));
  const port = leasePort();
  await once(gate.listen(port, '127.0.0.1'), 'listening');
  const client = clientOf([{ address: `127.0.0.1:${port}` }], { direct: false });
  const added = client.add('a', 1, { timeoutMs: OTHER_PROCESSES.hangGuardMs });
  await until(() => sockets.length === 2);
  const back = createConnection(server.port, '127.0.0.1').on('error', () => undefined);
  sockets[0]?.pipe(back).pipe(sockets[0]);
  try {
    expect(await added).toMatchObject({ value: 1n });
  } finally {
    for (const socket of [back, ...sockets]) socket.destroy();
    gate.close();
  }
});

describe('streams', () => {
  it('are replaced before 1 MiB, in order and without resending', async () => {
    const server = await serve();
    const { address, proxy } = await proxyTo(server);
    const client = clientOf([{ address }], { exactlyOnce: false, timeoutMs: 120_000 });
    const adds = Array.from({ length: 8_000 }, () => client.add('k'.repeat(512)));
    const values = (await Promise.all(adds)).map(({ value }) => Number(value));
    expect(values).toEqual(adds.map((_, index) => index + 1));
    expect(proxy.bytesToTarget / server.sessionsOpened).toBeLessThan(2 ** 20);
  });

  it('are ended when the client is idle, and reopened within the same session', async () => {
    const server = await serve();
    const client = clientOf([server]);
    await client.add('a');
    await until(() => server.openStreams === 0);
    expect(await client.add('a')).toMatchObject({ value: 2n });
    expect([server.sessionsOpened, server.state.sessions.size]).toEqual([2, 1]);
  });

  it('are replaced when they are silent, even if the leader has not changed', async () => {
    const server = await serve({ script: script({ type: 'silence' }) });
    const client = clientOf([await proxyTo(server)]);
    expect(await client.add('a')).toMatchObject({ value: 1n });
  });

  it('survive a connection that is reset between calls, without a session', async () => {
    const { address, proxy } = await proxyTo(await serve());
    const client = clientOf([{ address }], { exactlyOnce: false });
    await client.add('a');
    proxy.reset();
    await until(() => client.server === undefined);
    expect(await client.add('a')).toMatchObject({ value: 2n });
  });

  it('keep the order of writes when several batches are rejected', async () => {
    const busy = notProposed({ status: status.RESOURCE_EXHAUSTED, reason: 'EBUSY' });
    const server = await serve({ script: script(busy, busy, busy) });
    const client = clientOf([server], { operationsPerBatchMax: 1 });
    const writes = [1, 2, 3].map((value) => client.exchange('a', value));
    expect(await Promise.all(writes)).toEqual([0n, 1n, 2n]);
  });
});

describe('a process', () => {
  it.each([
    ['closes its client', 'await client.close();'],
    ['leaves its client idle', ''],
  ])('exits if it %s while the leader does not respond', async (_, ending) => {
    const { address, proxy } = await proxyTo(await serve());
    proxy.block('toTarget', 'toClient');
    const follower = await followerOf(address);
    const program = `
      import { connect } from ${JSON.stringify(join(process.cwd(), 'client/index.ts'))};
      const client = connect({ servers: '${follower.address}', timeoutMs: 600_000 });
      for (const end = Date.now() + 700; Date.now() < end; ) await client.add('a');
      ${ending}`;
    const options = { timeout: OTHER_PROCESSES.hangGuardMs };
    await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
    expect(follower.state.values.get('a')).toBeGreaterThan(0n);
  });
});
