import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect } from '../../client/index.ts';
import { Sender } from '../../common/session/sender.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';

const HOUR_MS = 3_600_000;
const HOURLY = { count: 10, periodMs: HOUR_MS };
const WAIT = { waitMs: 2 * HOUR_MS };

const cluster = new ClusterProcess({ size: 1 });
const options = { servers: cluster.conf, timeoutMs: 120_000 };
const client = connect(options);

beforeAll(() => cluster.start());
afterAll(async () => {
  await client.close();
  await cluster.stop();
});

it('admits 100 callers of a rate in order, with about 100 calls', async () => {
  const enqueue = jest.spyOn(Sender.prototype, 'enqueue');
  const callers = Array.from({ length: 100 }, (_, at) => at);
  const admitted: number[] = [];
  await Promise.all(
    callers.map(async (at) => {
      const { applied } = await client.throttle('shared', { count: 20, periodMs: 1_000 }, WAIT);
      if (applied) admitted.push(at);
    }),
  );
  expect(admitted).toEqual(callers);
  expect(enqueue.mock.calls.length).toBeLessThanOrEqual(110);
});

it('does not queue a read, a refund, a debt or a cost above the burst', async () => {
  const closing = connect(options);
  const throttle = (cost: number, allowDebt = false) =>
    closing.throttle('queued', { ...HOURLY, cost, allowDebt }, WAIT);
  await throttle(10);
  const waiting = throttle(10).catch((error: unknown) => error);
  expect(await throttle(11)).toMatchObject({ applied: false, retryAfterMs: undefined });
  for (const result of await Promise.all([throttle(0), throttle(-1), throttle(5, true)])) {
    expect(result.applied).toBe(true);
  }
  await closing.close();
  expect(await waiting).toMatchObject({ code: 'closed' });
  await expect(throttle(1)).rejects.toMatchObject({ code: 'closed' });
});

it('spends nothing for a call that is cancelled in flight', async () => {
  const controller = new AbortController();
  const call = client.throttle('cancelled', HOURLY, { ...WAIT, signal: controller.signal });
  await nextTurn();
  controller.abort();
  await expect(call).rejects.toMatchObject({ code: 'cancelled', outcome: 'unknown' });
  const all = await client.throttle('cancelled', { ...HOURLY, cost: 10 }, { waitMs: 0 });
  expect(all.applied).toBe(true);
});

it("passes the group's error to every caller", async () => {
  await client.add('counter');
  const calls = [1, 2].map(() => client.throttle('counter', HOURLY, WAIT));
  const failed = { reason: { code: 'invalidArgument', outcome: 'notProposed' } };
  expect(await Promise.allSettled(calls)).toMatchObject([failed, failed]);
});

it.each([{ waitMs: -1 }, { waitMs: 2 ** 31 }, { requestId: 'a' }, { timeoutMs: 0 }])(
  'rejects a wait with %j',
  async (given) => {
    const call = client.throttle('invalid', HOURLY, { ...WAIT, ...given });
    await expect(call).rejects.toMatchObject({ code: 'invalidArgument' });
  },
);

it('shares the blocks of allocators with equal arguments', async () => {
  for (const number of [1n, 2n, 3n]) expect(await client.blockAllocator('7').next()).toBe(number);
  expect(await client.blockAllocator(7n, { blockSize: undefined }).next()).toBe(4n);
  expect(await client.blockAllocator('7', { blockSize: 1 }).next()).toBe(101n);
});

it('ends take, next and throttle at their own timeouts during an outage', async () => {
  await using alone = connect({ servers: `127.0.0.1:${leasePort()}`, timeoutMs: HOUR_MS });
  const calls = [
    alone.allowance('quota', { max: 10 }).take(1, { timeoutMs: 5 }),
    alone.blockAllocator('orders').next({ timeoutMs: 5 }),
    alone.throttle('rate', HOURLY, { waitMs: 5, timeoutMs: 5 }),
  ];
  const timeouts = calls.map(() => ({ reason: { code: 'timeout' } }));
  expect(await Promise.allSettled(calls)).toMatchObject(timeouts);
});
