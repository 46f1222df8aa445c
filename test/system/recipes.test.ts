import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { rateLimit } from 'express-rate-limit';
import { connect } from '../../client/index.ts';
import { AtomicraftStore } from '../../examples/rate-limit/store.ts';
import { ClusterProcess } from '../support/cluster-process.ts';
import {
  FIRST_OUTPUTS,
  runRecipe,
  SHARED_LIMIT,
  statusesOfTwoInstances,
} from '../support/recipes.ts';

const HOUR_MS = 3_600_000;

const cluster = new ClusterProcess({ size: 3, firstPort: 29_640 });
const client = connect({ servers: cluster.conf, timeoutMs: 60_000 });

beforeAll(() => cluster.start());

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

const commandOf = (name: string) => [process.execPath, 'scripts/example.ts', name] as const;
const run = (name: string): Promise<string> => runRecipe(commandOf(name), cluster.conf);

describe('the recipes', () => {
  it('issue order numbers from a new block in each process', async () => {
    expect(await run('order-numbers')).toBe(FIRST_OUTPUTS['order-numbers']);
    expect(await run('order-numbers')).toMatch(/^order 101: book\n/);
  });

  it('neither oversell stock nor refill it', async () => {
    expect(await run('stock')).toBe(FIRST_OUTPUTS.stock);
    expect(await run('stock')).toBe('sold 0, left 0\n');
  });

  it('charge both quotas or neither', async () => {
    expect(await run('quota')).toBe(FIRST_OUTPUTS.quota);
    const keys = ['quota:user:ada', 'quota:user:bob', 'quota:tenant:acme'];
    expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual([60n, 30n, 90n]);
  });

  it('charge the real cost to both token budgets', async () => {
    expect(await run('token-budget')).toBe(FIRST_OUTPUTS['token-budget']);
    const tenants = await Array.fromAsync(client.list({ prefix: 'tokens:tenant:' }));
    expect(tenants).toMatchObject([{ value: 7_500n, ttlMs: expect.any(Number) }]);
  });

  it('run two jobs at once, and return their slots', async () => {
    expect(await run('concurrency-limit')).toBe(FIRST_OUTPUTS['concurrency-limit']);
    expect(await client.lookup('running:exports')).toMatchObject({ exists: false });
  });

  it('share one rate limit between two web servers', async () => {
    const statuses = await statusesOfTwoInstances(commandOf('rate-limit'), cluster.conf);
    expect(statuses).toEqual(SHARED_LIMIT);
  });
});

describe('client.sequence', () => {
  it('gives concurrent callers of several sequences different numbers', async () => {
    const sequences = [1, 7, 100].map((blockSize) => client.sequence('shared', { blockSize }));
    const calls = sequences.flatMap((each) => Array.from({ length: 200 }, () => each.next()));
    expect(new Set(await Promise.all(calls)).size).toBe(600);
  });

  it('does not start again after its counter was deleted', async () => {
    const sequence = client.sequence('deleted', { blockSize: 1 });
    await sequence.next();
    await client.delete('deleted');
    await expect(sequence.next()).rejects.toThrow('holds 0, but must hold at least 1');
  });
});

describe('the store for express-rate-limit', () => {
  function storeOf(prefix: string, windowMs = HOUR_MS): AtomicraftStore {
    const store = new AtomicraftStore(client, prefix);
    rateLimit({ windowMs, store });
    return store;
  }

  it('counts hits within the window of its limiter, and does not extend the window', async () => {
    const store = storeOf('window:');
    expect(await store.get('ada')).toBeUndefined();
    const { resetTime } = await store.increment('ada');
    expect(resetTime?.getTime()).toBeGreaterThan(Date.now() + HOUR_MS / 2);
    await client.expire('window:ada', HOUR_MS / 4);
    expect(await store.increment('ada')).toMatchObject({ totalHits: 2 });
    const info = await store.get('ada');
    expect(info?.totalHits).toBe(2);
    expect(info?.resetTime?.getTime()).toBeLessThan(Date.now() + HOUR_MS / 2);
  });

  it('starts again after the window, and creates no key for a late decrement', async () => {
    const store = storeOf('short:', 50);
    await store.increment('ada');
    await cluster.until('the window ends', async () => (await store.get('ada')) === undefined);
    await store.decrement('ada');
    expect(await client.lookup('short:ada')).toMatchObject({ exists: false });
    expect(await store.increment('ada')).toMatchObject({ totalHits: 1 });
  });

  it('decrements to zero at most, and keeps the window', async () => {
    const store = storeOf('refund:');
    await store.increment('ada');
    await Promise.all([store.decrement('ada'), store.decrement('ada')]);
    expect(await store.get('ada')).toEqual({ totalHits: 0, resetTime: expect.any(Date) });
  });

  it('resets one key, or all keys with its prefix', async () => {
    const [store, other] = [storeOf('mine:'), storeOf('other:')];
    await Promise.all([store.increment('ada'), store.increment('bob'), other.increment('bob')]);
    await store.resetKey('ada');
    expect(await store.get('ada')).toBeUndefined();
    expect(await store.get('bob')).toMatchObject({ totalHits: 1 });
    await store.resetAll();
    expect(await store.get('bob')).toBeUndefined();
    expect(await other.get('bob')).toMatchObject({ totalHits: 1 });
  });
});
