// Locks through the client, on real servers.
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { once } from 'node:events';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { connect, type Lock } from '../../../client/index.ts';
import { SenderStream } from '../../../common/session/stream.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

const LONG = { ttlMs: 3_600_000 };
const TRY = { waitMs: 0 };
const NOT_GRANTED = { code: 'lockNotGranted', outcome: 'notProposed' };
const LOST = { code: 'lockLost', outcome: 'unknown' };
const LOST_BEFORE_WORK = { code: 'lockLost', outcome: 'notProposed' };

// An election would lose the order of the waiters.
const cluster = new ClusterProcess({ size: 3, electionTimeoutMs: 3_000 });
const newClient = (options = {}) =>
  connect({ servers: cluster.conf, timeoutMs: 60_000, ...options });
const client = newClient();
const fenceOf = ({ fence }: Lock) => fence;

/** Returns the fencing number of each token. */
async function holdersOf(key: string) {
  const holders: Record<string, bigint | undefined> = {};
  for await (const { id, fence } of client.reservations({ key })) holders[id] = fence;
  return holders;
}

beforeAll(async () => {
  await cluster.start();
  await client.withLock('started', fenceOf);
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

describe('free locks', () => {
  it('are taken in one batch, without a wait', async () => {
    using waits = jest.spyOn(SenderStream.prototype, 'lock');
    using writes = jest.spyOn(SenderStream.prototype, 'write');
    const locks = await Promise.all(Array.from({ length: 50 }, (_, n) => client.lock(`free:${n}`)));
    expect([waits.mock.calls.length, writes.mock.calls.length]).toEqual([0, 1]);
    expect(new Set(locks.map(fenceOf)).size).toBe(50);
    expect(await Promise.all(locks.map((lock) => lock.release()))).not.toContain(false);
  });

  it.each([
    ['waits', {}],
    ['does not wait', TRY],
  ])('go to the first caller, if the second %s', async (_, options) => {
    const signal = AbortSignal.timeout(500);
    const first = client.lock('first', LONG);
    const second = Promise.allSettled([client.lock('first', { ...options, signal })]);
    await using held = await first;
    expect(await second).toMatchObject([{ status: 'rejected' }]);
    expect(await holdersOf('first')).toEqual({ [held.token]: held.fence });
  });

  it('are not taken for a caller who has left before the request was sent', async () => {
    const before = await client.withLock('left', fenceOf);
    const cancellation = new AbortController();
    const waiting = client.lock('left', { signal: cancellation.signal });
    cancellation.abort();
    await expect(waiting).rejects.toMatchObject({ code: 'cancelled' });
    expect(await client.withLock('left', TRY, fenceOf)).toBe(before + 1n);
  });

  it('do not stay with a caller who has left while the request was resent', async () => {
    const port = leasePort();
    const { port: leaderPort } = await cluster.leader();
    await using proxy = await TcpProxy.listen(port, () => leaderPort);
    await using other = newClient({ servers: `127.0.0.1:${port}`, direct: false });
    await other.withLock('resent', fenceOf);
    proxy.block('toTarget');
    const cancellation = new AbortController();
    const waiting = other.lock('resent', { ...LONG, signal: cancellation.signal });
    const beside = other.withLock('beside resent', fenceOf);
    await nextTurn();
    cancellation.abort();
    await expect(waiting).rejects.toMatchObject({ code: 'cancelled' });
    proxy.restore();
    await beside;
    await client.withLock('resent', { waitMs: 20_000 }, fenceOf);
    expect(await holdersOf('resent')).toEqual({});
  });
});

it('unlocks after an outage that has outlasted the timeout of a granted call', async () => {
  const port = leasePort();
  const { port: leaderPort } = await cluster.leader();
  await using proxy = await TcpProxy.listen(port, () => leaderPort);
  await using other = newClient({ servers: `127.0.0.1:${port}`, direct: false, timeoutMs: 1_000 });
  await other.withLock('unseen', fenceOf);
  proxy.block('toClient');
  const waiting = other.lock('unseen', { ...LONG, ...TRY });
  const rejected = expect(waiting).rejects.toMatchObject({ code: 'timeout' });
  const holders = async () => Object.keys(await holdersOf('unseen')).length;
  await cluster.until('it is granted', async () => (await holders()) === 1);
  proxy.cut();
  await rejected;
  await sleep(1_500);
  proxy.restore();
  await cluster.until('it is unlocked', async () => (await holders()) === 0);
});

describe('waiters', () => {
  it('take equal turns, one at a time and with rising numbers', async () => {
    const turns: { worker: number; fence: bigint }[] = [];
    const work = async (worker: number) => {
      while (turns.length < 32) {
        await client.withLock('turns', async ({ fence }) => {
          const count = turns.push({ worker, fence });
          await sleep(50);
          expect(turns).toHaveLength(count);
        });
      }
    };
    await Promise.all(Array.from({ length: 8 }, (_, worker) => work(worker)));
    const first = turns[0]?.fence ?? 0n;
    expect(turns).toEqual(turns.map((_, at) => ({ worker: at % 8, fence: first + BigInt(at) })));
    expect(await client.lookup('turns')).toMatchObject({ exists: false });
  });

  it('include a writer among overlapping readers', async () => {
    const written = new AbortController();
    let readers = 0;
    const read = async (holdMs: number) => {
      while (!written.signal.aborted) {
        await client.withLock('table', { shared: true }, async () => {
          readers++;
          await sleep(holdMs);
          readers--;
        });
      }
    };
    const reading = Promise.all([170, 230, 290, 370].map(read));
    await cluster.until('the readers overlap', () => readers === 4);
    expect(await client.withLock('table', () => readers)).toBe(0);
    written.abort();
    await reading;
  });

  it('are rejected when the permits stay taken', async () => {
    await using first = await client.lock('gpu', { permits: 2 });
    await using second = await client.lock('gpu', { permits: 2 });
    for (const waitMs of [0, 50]) {
      await expect(client.lock('gpu', { permits: 2, waitMs })).rejects.toMatchObject(NOT_GRANTED);
    }
    const expected = { [first.token]: first.fence, [second.token]: second.fence };
    expect(await holdersOf('gpu')).toEqual(expected);
  });

  it('keep a lock for which they have waited longer than its TTL', async () => {
    // On a busy machine, a renewal can be too late, and the signal must then report the loss.
    await cluster.until('all renewals are in time', async () => {
      await client.lock('late', { ttlMs: 2_900, renew: false });
      await using late = await client.lock('late', { ttlMs: 2_000 });
      expect(late.signal.aborted).toBe(false);
      const [rival] = await Promise.allSettled([
        client.withLock('late', { waitMs: 2_500 }, fenceOf),
      ]);
      if (late.signal.aborted) return false;
      expect(rival).toMatchObject({ reason: NOT_GRANTED });
      return await late.release();
    });
  });

  it('do not count as operations in flight', async () => {
    await using narrow = newClient({ operationsInFlightMax: 1 });
    const held = await narrow.lock('narrow', LONG);
    const waits = Array.from({ length: 100 }, () => narrow.withLock('narrow', fenceOf));
    expect(await narrow.add('beside')).toMatchObject({ value: 1n });
    await held.release();
    expect(new Set(await Promise.all(waits)).size).toBe(100);
  });

  it('at the back of a long queue cost the group nothing, and keep their order', async () => {
    await using crowded = newClient();
    const held = await crowded.lock('long', LONG);
    using sent = jest.spyOn(SenderStream.prototype, 'lock');
    const waits = Array.from({ length: 300 }, () =>
      crowded.withLock('long', { shared: true }, fenceOf),
    );
    await cluster.until(
      'the first ones wait',
      async () => (await client.describe('long')).waiterCount === 256,
    );
    const tokens = new Set(sent.mock.calls.map(([{ request }]) => request.token));
    expect(tokens.size).toBe(256);
    await held.release();
    const fences = await Promise.all(waits);
    expect(fences).toEqual(fences.toSorted((a, b) => Number(a - b)));
  });

  it('at the back of a long queue end in time, and when they are cancelled or closed', async () => {
    const crowded = newClient();
    await using held = await client.lock('longer', LONG);
    const waits = Promise.allSettled(Array.from({ length: 300 }, () => crowded.lock(held.name)));
    for (const waitMs of [0, 50]) {
      await expect(crowded.lock(held.name, { waitMs })).rejects.toMatchObject(NOT_GRANTED);
    }
    const signal = AbortSignal.timeout(50);
    await expect(crowded.lock(held.name, { signal })).rejects.toMatchObject({ code: 'cancelled' });
    await crowded.close();
    expect(await waits).toMatchObject(Array(300).fill({ reason: { code: 'closed' } }));
    await cluster.until(
      'none waits',
      async () => (await client.describe(held.name)).waiterCount === 0,
    );
  });

  it('beyond the limit are rejected without asking the group', async () => {
    await using lonely = newClient({ servers: `127.0.0.1:${leasePort()}` });
    void Promise.allSettled(Array.from({ length: 4_097 }, () => lonely.lock('crowded')));
    await expect(lonely.lock('crowded')).rejects.toMatchObject({ code: 'busy' });
    const others = Promise.allSettled([lonely.lock('other'), lonely.lock('crowded', TRY)]);
    await lonely.close();
    expect(await others).toMatchObject([
      { reason: { code: 'closed' } },
      { reason: { code: 'closed' } },
    ]);
  });

  it.each(['cancelled', 'closed'])(
    'release a grant that arrives when they are %s',
    async (code) => {
      await using other = newClient();
      const before = await other.withLock(code, fenceOf);
      const cancellation = new AbortController();
      const waiting = other.lock(code, { ...LONG, signal: cancellation.signal });
      const rejected = expect(waiting).rejects.toMatchObject({ code });
      // The request leaves at the end of this turn.
      await nextTurn();
      if (code === 'closed') await other.close();
      else cancellation.abort();
      await rejected;
      await cluster.until(
        'it is granted',
        async () => (await client.get('fence:atomic.lock')) > before,
      );
      expect(await client.withLock(code, fenceOf)).toBe(before + 2n);
    },
  );

  it('fail if no server has ever responded', async () => {
    await using lost = connect({ servers: `127.0.0.1:${leasePort()}`, timeoutMs: 100 });
    await expect(lost.lock('nowhere')).rejects.toMatchObject({ code: 'timeout' });
  });
});

describe('withLock', () => {
  it('rejects if the lock was broken, even before a renewal notices it', async () => {
    const broken = client.withLock('broken', LONG, ({ token }) => client.unlock(token));
    await expect(broken).rejects.toMatchObject(LOST);
  });

  it('aborts the signal of a lost lock, and keeps the error of the work', async () => {
    const own = new Error('the work failed');
    const running = client.withLock('aborted', { ttlMs: 2_000 }, async ({ token, signal }) => {
      await Promise.all([once(signal, 'abort'), client.unlock(token)]);
      expect(signal.reason).toMatchObject(LOST);
      throw own;
    });
    await expect(running).rejects.toBe(own);
  });

  it.each([
    ['a timer', (signal: AbortSignal) => sleep(LONG.ttlMs, undefined, { signal })],
    [
      'a call',
      (signal: AbortSignal) => once(signal, 'abort').then(() => client.get('a', { signal })),
    ],
  ])('reports the loss of the lock if its signal has stopped %s', async (name, stoppable) => {
    const running = client.withLock(name, { ttlMs: 2_000 }, ({ token, signal }) =>
      Promise.all([stoppable(signal), client.unlock(token)]),
    );
    await expect(running).rejects.toMatchObject(LOST);
  });

  it('keeps the AbortError of another signal', async () => {
    const work = () => sleep(0, undefined, { signal: AbortSignal.abort() });
    await expect(client.withLock('other', LONG, work)).rejects.toHaveProperty('name', 'AbortError');
  });

  it('shows its owner, and excludes another call of that owner', async () => {
    const options = { ...LONG, ...TRY, owner: 'billing' };
    await client.withLock('owned', options, async () => {
      expect(Object.keys(await holdersOf('owned'))).toEqual([expect.stringMatching(/^billing:/)]);
      await expect(client.lock('owned', options)).rejects.toMatchObject(NOT_GRANTED);
    });
  });

  it('releases the lock if the work fails', async () => {
    const fail = () => Promise.reject(new Error('failed'));
    await expect(client.withLock('failing', LONG, fail)).rejects.toThrow('failed');
    expect(await holdersOf('failing')).toEqual({});
  });

  it('rejects a TTL that is shorter than a call', async () => {
    const brief = client.withLock('brief', { ttlMs: 1 }, fenceOf);
    await expect(brief).rejects.toMatchObject(LOST_BEFORE_WORK);
  });

  it.each([
    ['ttl', { ttl: 5 }],
    ['ttlMs', { ttlMs: 0 }],
    ['waitMs', { waitMs: -1 }],
    ['shared', { shared: true, permits: 2 }],
    ['renew', { renew: 'yes' }],
    ['owner', { owner: 7 }],
    ['name', TRY],
  ])('rejects an invalid %s', async (field, options: object) => {
    await client.add('data');
    await expect(client.withLock('data', options, fenceOf)).rejects.toMatchObject({
      code: 'invalidArgument',
      message: expect.stringMatching(`^${field}: `),
    });
  });
});

it('an outage aborts the signal of a holder, and ends only the waits with a limit', async () => {
  await using impatient = newClient({ timeoutMs: 1_000 });
  await impatient.get('connected', { timeoutMs: 60_000 });
  const held = await client.lock('outage', { ttlMs: 2_000 });
  const waiting = impatient.lock('outage');
  await nextTurn();
  await Promise.all(cluster.servers.map((server) => cluster.kill(server)));
  const limited = impatient.lock('outage', { waitMs: 1_500 });
  await expect(limited).rejects.toMatchObject({ code: 'timeout' });
  expect(held.signal.reason).toMatchObject(LOST);
  for (const server of cluster.servers) cluster.restart(server);
  expect((await waiting).fence).toBeGreaterThan(held.fence);
});

it('names the wall clock if its step ends a lock', async () => {
  const lock = await client.lock('stepped');
  const stepped = jest.spyOn(Date, 'now').mockReturnValue(Date.now() + 60_000);
  const reason: unknown = lock.signal.reason;
  stepped.mockRestore();
  await lock.release();
  expect(reason).toMatchObject(LOST);
  expect(String(reason)).toMatch(/the lock "stepped" may have expired, .* wall clock jumped/);
});
