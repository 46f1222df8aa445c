import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { MembershipClient } from '../../client/admin/index.ts';
import { connect, type Allowance } from '../../client/index.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { RawClient } from '../support/resp/raw-client.ts';

const HOUR_MS = 3_600_000;
const RULES = '--sequences=[{"keyspace":"default","prefix":"orders","step":60}]';

const cluster = new ClusterProcess({ size: 1, resp: true, flags: [RULES] });
const options = { servers: cluster.conf, timeoutMs: 120_000 };
const client = connect(options);

beforeAll(() => cluster.start());
afterAll(async () => {
  await client.close();
  await cluster.stop();
});

/** Repeats a call until it is rejected, and returns the sum of what it has taken. */
async function untilRejected(amount: number, call: () => Promise<boolean>): Promise<number> {
  let taken = 0;
  while (await call()) taken += amount;
  return taken;
}

const drain = (quota: Allowance, amount = 1): Promise<number> =>
  untilRejected(amount, () => quota.take(amount));

async function allAreSettled(key: string): Promise<void> {
  await cluster.until(`${key} has no reservations`, async () => {
    return (await client.reservations({ key }).next()).done === true;
  });
}

it('returns the unused slices of a process that ends without closing its client', async () => {
  const program = `
    import { connect } from './client/index.ts';
    const client = connect(${JSON.stringify(options)});
    const takeFrom = async (key) => {
      for (let call = 0; call < 5_000; call++) await client.allowance(key, { max: 1e6 }).take();
    };
    await Promise.all(['exit-1', 'exit-2'].map(takeFrom));
    // A listener of the application can still take, after the first slices have been returned.
    process.once('beforeExit', () => takeFrom('exit-2'));`;
  await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  expect([await client.get('exit-1'), await client.get('exit-2')]).toEqual([5_000n, 10_000n]);
});

it.each([
  ['quota', undefined],
  ['window', HOUR_MS],
])('admits exactly the bound of a %s beside add, INCREX and reservations', async (key, ttlMs) => {
  const max = 50_000;
  await using other = connect(options);
  using redis = await RawClient.connect(cluster.server(0).respPort);
  const first = client.allowance(key, { max, ttlMs });
  const second = other.allowance(key, { max, ttlMs });
  const taken = await Promise.all([
    drain(first),
    drain(second, 7),
    untilRejected(3, async () => (await client.add(key, 3, { max })).applied),
    untilRejected(1, async () =>
      (await redis.call('INCREX', key, 'UBOUND', String(max))).endsWith(':1\r\n'),
    ),
    untilRejected(2, async () => {
      const hold = await client.reserve([{ key, amount: 9, max }], { ttlMs: HOUR_MS });
      return hold.settle(2);
    }),
  ]);
  await Promise.all([first.close(), second.close()]);
  await allAreSettled(key);
  const sum = taken.reduce((all, one) => all + one);
  expect(await client.get(key)).toBe(BigInt(sum));
  expect(sum + (await drain(client.allowance(key, { max, ttlMs })))).toBe(max);
  expect((await client.lookup(key)).ttlMs === undefined).toBe(ttlMs === undefined);
});

it('writes nothing for rejected calls', async () => {
  const quota = client.allowance('full', { max: 100 });
  expect(await drain(quota)).toBe(100);
  await allAreSettled('full');
  const applied = () => cluster.metric(cluster.server(0), 'atomic_applied_operations_total');
  const before = await applied();
  for (let call = 0; call < 50; call++) expect(await quota.take()).toBe(false);
  expect(await applied()).toBe(before);
});

it('returns the rest when the client is closed', async () => {
  const closing = connect(options);
  const quota = closing.allowance('closed', { max: 1_000_000 });
  for (let call = 0; call < 1_000; call++) await quota.take();
  expect(await closing.get('closed')).toBeGreaterThan(1_000n);
  await closing.close();
  await allAreSettled('closed');
  expect(await client.get('closed')).toBe(1_000n);
  await expect(quota.take()).rejects.toMatchObject({ code: 'closed' });
});

it("returns the rest while the client's queue is full", async () => {
  const operationsWaitingMax = 100;
  await using busy = connect({ ...options, operationsWaitingMax });
  const quota = busy.allowance('queued', { max: 1_000_000 });
  for (let call = 0; call < 1_000; call++) await quota.take();
  // A write follows those of the allowance.
  const counted = async () => (await busy.add('queued', 0)).value;
  expect(await counted()).toBeGreaterThan(1_000n);
  const calls = Array.from({ length: operationsWaitingMax + 1 }, () => busy.add('other'));
  const [results] = await Promise.all([Promise.allSettled(calls), quota.close()]);
  expect(results.at(-1)).toMatchObject({ reason: { code: 'busy' } });
  expect(await counted()).toBe(1_000n);
});

it('fails with the usual errors if no server responds', async () => {
  await using alone = connect({
    servers: `127.0.0.1:${leasePort()}`,
    timeoutMs: 50,
    operationsWaitingMax: 2,
  });
  const quota = alone.allowance('unreachable', { max: 10 });
  expect(await Promise.allSettled([quota.take(), quota.take(), quota.take()])).toMatchObject(
    ['timeout', 'timeout', 'busy'].map((code) => ({ reason: { code } })),
  );
});

it.each([{}, { max: 1.5 }, { max: 5, ttlMs: 0 }, { max: 5, ttl: 9 }])('rejects %j', (given) => {
  expect(() => client.allowance('key', given as { max: number })).toThrow(/max|ttl/);
});

it("rejects a key under a sequence's rule, whose numbers a block allocator takes in small blocks", async () => {
  await using admin = new MembershipClient({
    group: 'Atomic',
    conf: cluster.conf,
    timeoutMs: 120_000,
  });
  await cluster.until('the rule is known', async () => (await admin.listSequences()).length > 0);
  const flags = ['--keyspace=default', '--prefix=orders', '--from=0', '--to=1000'];
  const granted = await cluster.atomic('admin', 'grant_range', ...flags, `--conf=${cluster.conf}`);
  expect(granted).toMatchObject({ code: 0, stderr: '' });

  const call = client.allowance('orders', { max: 10 }).take();
  await expect(call).rejects.toMatchObject({ code: 'invalidArgument', reason: 'NOT_FOR_SEQUENCE' });
  const orders = client.blockAllocator('orders');
  for (let number = 1n; number <= 1_000n; number++) expect(await orders.next()).toBe(number);
  await expect(orders.next()).rejects.toMatchObject({ code: 'rangeExhausted' });
});

it('applies a repeated `set` once, and names only the key if it is rejected', async () => {
  await client.set('limit', 5, { requestId: 'first' });
  await client.add('limit');
  await client.set('limit', 5, { requestId: 'first' });
  expect(await client.get('limit')).toBe(6n);
  await expect(client.set('orders', 5)).rejects.toThrow(/^"orders": the key is a sequence/);
});

it('lets a block allocator use up its block after the client is closed', async () => {
  const closing = connect(options);
  const numbers = closing.blockAllocator('numbers');
  await numbers.next();
  await closing.close();
  for (let number = 2n; number <= 100n; number++) expect(await numbers.next()).toBe(number);
  await expect(numbers.next()).rejects.toMatchObject({ code: 'closed' });
});
