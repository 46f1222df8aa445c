// What a client counts as an outage, and which calls it then rejects. The tests move the client's
// clock forward in small steps, so that an outage of seconds takes a fraction of that.
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { AtomicClient } from '../../../client/index.ts';
import { until } from '../../../scripts/until.ts';
import { notProposed, type FakeAtomicServer } from '../../support/client/fake-atomic-server.ts';
import { errorOf, fakeServers } from '../../support/client/fake-servers.ts';
import { leasePort } from '../../support/network/port-lease.ts';

const TIMEOUT_MS = 8_000;
const LONG = { timeoutMs: 3_600_000 };
const RATE = { count: 1, periodMs: 1_000 };
const NOT_SENT = {
  code: 'timeout',
  outcome: 'notProposed',
  message: expect.stringMatching(/^the call was not sent, because .* no leader for \d+ s; check /),
};
const CUT_OFF = notProposed({
  status: status.UNAVAILABLE,
  reason: 'EAGAIN',
  cause: 'cutOff',
  message: 'a reworded text; connect to another member, please',
});

const { serve, clientOf } = fakeServers({ timeoutMs: TIMEOUT_MS });
let skippedMs = 0;

beforeEach(() => {
  const now = performance.now.bind(performance);
  jest.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs);
});

afterEach(() => {
  jest.restoreAllMocks();
});

async function pass(forMs: number): Promise<void> {
  for (const end = performance.now() + forMs; performance.now() < end; skippedMs += 100) {
    await sleep(25);
  }
}

/** Lets time pass while a call waits, and ends that call. */
async function tryFor(client: AtomicClient, forMs: number): Promise<void> {
  const stop = new AbortController();
  const call = errorOf(client.add('waiting', 1, { ...LONG, signal: stop.signal }));
  await pass(forMs);
  stop.abort();
  await call;
}

/** Returns whether the client accepts a call. It cancels the call before a reply can arrive. */
async function accepts(client: AtomicClient, timeoutMs = TIMEOUT_MS): Promise<boolean> {
  const stop = new AbortController();
  const call = errorOf(client.get('a', { timeoutMs, signal: stop.signal }));
  stop.abort();
  return (await call).code === 'cancelled';
}

async function tryUntilRejected(client: AtomicClient, timeoutMs = TIMEOUT_MS): Promise<void> {
  const isRejected = async (): Promise<boolean> => {
    await tryFor(client, 1_000);
    return !(await accepts(client, timeoutMs));
  };
  // The guard reads the faster clock too, and a stall of this process starts the outage anew.
  await until(isRejected, 'a call is rejected', { pollMs: 2, hangGuardMs: 600_000 });
}

async function leaderless() {
  const server = await serve({ leader: () => undefined });
  const client = clientOf([server]);
  await tryUntilRejected(client);
  return { server, client };
}

function elect(server: FakeAtomicServer): void {
  server.leader = () => server.peerId;
}

describe('in a known outage', () => {
  it('rejects reads and writes without sending them', async () => {
    const { server, client } = await leaderless();
    const errors = await Promise.all(
      [
        client.add('a'),
        client.get('a'),
        client.get('a', { consistency: 'member' }),
        client.listPage(),
        client.describe('a'),
        client.transaction([{ type: 'add', key: 'a' }]),
        client.reserve([{ key: 'a', amount: 1, max: 1 }], { id: 'r', ttlMs: 1_000 }),
        client.throttle('a', RATE),
        client.throttle('a', RATE, { waitMs: 0 }),
        client.lock('a', { waitMs: 0 }),
        client.blockAllocator('a').next(),
        client.blockAllocator('b').next({ timeoutMs: TIMEOUT_MS }),
        client.allowance('a', { max: 9 }).take(1, { timeoutMs: TIMEOUT_MS }),
      ].map(errorOf),
    );
    for (const error of errors) expect(error).toMatchObject(NOT_SENT);
    expect(errors[0]?.message).toContain('Unknown leader');
    const repeated = await errorOf(client.add('a', 1, { requestId: 'once' }));
    expect(repeated.message).toContain('an earlier call with this request ID may have');
    await expect(client.add('')).rejects.toMatchObject({ code: 'invalidArgument' });
    elect(server);
    expect(await client.add('a', 1, LONG)).toMatchObject({ value: 1n });
  });

  it('keeps trying settlements, refunds, waits and calls with a longer timeout', async () => {
    const { client } = await leaderless();
    const calls = [
      client.settle('r', 1),
      client.extend('r', 1_000),
      client.unlock('token'),
      client.lock('a'),
      client.throttle('a', RATE, { waitMs: 1_000 }),
      client.throttle('a', { ...RATE, cost: -1 }),
      client.transaction([{ type: 'throttle', key: 'a', ...RATE, allowDebt: true }]),
      client.add('a', 1, LONG),
      client.blockAllocator('a').next(LONG),
    ].map(errorOf);
    for (let round = 0; round < 3; round++) {
      await expect(client.add('a')).rejects.toMatchObject(NOT_SENT);
    }
    await client.close();
    for (const error of await Promise.all(calls)) expect(error.code).toBe('closed');
  });

  it('lets timers and the probe run during a retry loop', async () => {
    const { server, client } = await leaderless();
    setTimeout(elect, 50, server);
    let attempts = 0;
    while ((await client.add('a').catch(() => undefined)) === undefined) {
      expect(++attempts).toBeLessThan(10_000);
    }
    expect(attempts).toBeGreaterThan(0);
  });

  it('notices a leader although it sends no call', async () => {
    const { server, client } = await leaderless();
    elect(server);
    await until(() => accepts(client));
    expect(await client.add('a')).toMatchObject({ value: 1n });
  });

  it('stops probing when the calls stop, and then forgets the outage', async () => {
    const { server, client } = await leaderless();
    skippedMs += 3_600_000;
    await sleep(1_000);
    const { leaderQueries } = server;
    await sleep(1_000);
    expect(server.leaderQueries).toBe(leaderQueries);
    expect(await accepts(client)).toBe(true);
  });

  it.each([
    ['stalled', () => (skippedMs += 60_000)],
    ['suspended', () => jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 60_000)],
  ])('forgets the outage after the process was %s', async (_, interrupt) => {
    const { client } = await leaderless();
    interrupt();
    expect(await accepts(client)).toBe(true);
    await tryFor(client, 1_000);
    expect(await accepts(client)).toBe(true);
  });
});

describe('an outage', () => {
  it('is known after five seconds, also to a client that has never connected', async () => {
    const client = clientOf([{ address: `127.0.0.1:${leasePort()}` }]);
    await tryFor(client, 2_000);
    expect(await accepts(client, 100)).toBe(true);
    await tryUntilRejected(client, 100);
    expect(await accepts(client, LONG.timeoutMs)).toBe(true);
  });

  it('includes a follower that names a leader but cannot forward calls', async () => {
    const server = await serve({ leader: () => '127.0.0.1:1:0:0', script: () => CUT_OFF });
    const client = clientOf([server]);
    await tryUntilRejected(client);
    // A clock that outran the probes on a busy machine would outdate their observations.
    for (const end = performance.now() + 3_000; performance.now() < end; skippedMs += 200) {
      const attempts = server.batches.length;
      await until(() => server.batches.length > attempts);
    }
    await expect(client.add('a')).rejects.toMatchObject(NOT_SENT);
    await expect(client.add('a')).rejects.toThrow(/; check the network between the members$/);
    server.script = () => ({ type: 'apply' });
    await until(() => accepts(client));
  });

  it.each([
    ['slow replies', { type: 'silence' } as const],
    ['overload', notProposed({ status: status.RESOURCE_EXHAUSTED, reason: 'EBUSY' })],
    ['a read-only group', notProposed({ reason: 'EREADONLY' })],
    ['a busy keyspace', notProposed({ status: status.UNAVAILABLE, reason: 'EAGAIN' })],
  ])('does not include %s while another member is down', async (_, reply) => {
    const server = await serve({ script: () => reply });
    const client = clientOf([server, { address: `127.0.0.1:${leasePort()}` }]);
    await tryFor(client, 7_000);
    expect(await accepts(client, 100)).toBe(true);
  });
});
