import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect } from '../../client/index.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { FIRST_OUTPUTS, runRecipe } from '../support/documents/recipes.ts';

const cluster = new ClusterProcess({ size: 3 });
const client = connect({ servers: cluster.conf, timeoutMs: 60_000 });

beforeAll(() => cluster.start());

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

const commandOf = (name: string) => [process.execPath, 'scripts/example.ts', name] as const;
const run = (name: string): Promise<string> => runRecipe(commandOf(name), cluster.conf);

describe('the recipes', () => {
  it('charge the real cost to both token budgets', async () => {
    expect(await run('token-budget')).toBe(FIRST_OUTPUTS['token-budget']);
    const tenants = [];
    for await (const each of client.list({ prefix: 'tokens:tenant:' })) tenants.push(each);
    expect(tenants).toMatchObject([{ value: 7_500n, ttlMs: expect.any(Number) }]);
  });

  it('admit a call of a rolling window only when an earlier one has left it', async () => {
    expect(await run('rolling-window')).toBe(FIRST_OUTPUTS['rolling-window']);
    const ids = [];
    for await (const { id } of client.reservations({ key: 'calls:ada' })) ids.push(id);
    // Three calls leave the window early, and the others stay however slow the machine is.
    for (const [at, id] of ids.entries()) await client.extend(id, at < 3 ? 1 : 3_600_000);
    await cluster.until('three have expired', async () => (await client.get('calls:ada')) === 7n);
    expect(await run('rolling-window')).toBe('admitted 3 of 25\n');
  });
});

describe('the patterns of the guides', () => {
  it('neither oversell stock nor refill it', async () => {
    for (const sold of [3, 0]) {
      await client.create('seats', 3n);
      const buyers = Array.from({ length: 10 }, () => client.add('seats', -1n, { min: 0n }));
      expect((await Promise.all(buyers)).filter(({ applied }) => applied)).toHaveLength(sold);
    }
  });

  it('charge both quotas or neither', async () => {
    const failures = [];
    for (const user of ['ada', 'ada', 'ada', 'bob', 'bob']) {
      const { failedIndex } = await client.transaction([
        { type: 'add', key: user, delta: 30n, max: 60n, ttlMs: 3_600_000 },
        { type: 'add', key: 'acme', delta: 30n, max: 100n, ttlMs: 3_600_000 },
      ]);
      failures.push(failedIndex);
    }
    expect(failures).toEqual([undefined, undefined, 0, undefined, 1]);
    const keys = ['ada', 'bob', 'acme'];
    expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual([60n, 30n, 90n]);
  });

  it('fence off the holder of a lock that has paused', async () => {
    const paused = await client.lock('report', { ttlMs: 1_000, renew: false });
    const next = await client.lock('report');
    expect(next.fence).toBeGreaterThan(paused.fence);
    expect([await paused.release(), await next.release()]).toEqual([false, true]);
  });
});

describe('client.blockAllocator', () => {
  it('starts a new block in each client', async () => {
    for (const first of [1n, 101n]) {
      await using other = connect({ servers: cluster.conf, timeoutMs: 60_000 });
      const numbers = other.blockAllocator('orders', { blockSize: 100 });
      expect([await numbers.next(), await numbers.next()]).toEqual([first, first + 1n]);
    }
  });

  it('gives concurrent callers of several allocators different numbers', async () => {
    const allocators = [1, 7, 100].map((blockSize) =>
      client.blockAllocator('shared', { blockSize }),
    );
    const calls = allocators.flatMap((each) => Array.from({ length: 200 }, () => each.next()));
    expect(new Set(await Promise.all(calls)).size).toBe(600);
  });

  it('does not start again after its counter was deleted', async () => {
    const allocator = client.blockAllocator('deleted', { blockSize: 1 });
    await allocator.next();
    await client.delete('deleted');
    await expect(allocator.next()).rejects.toThrow('holds 0, but must hold at least 1');
  });
});
