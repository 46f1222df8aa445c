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

  it('fence off the holder of a lock that has paused', async () => {
    expect(await run('lock')).toBe(FIRST_OUTPUTS.lock);
    expect(await run('lock')).toContain('bob: write 4 accepted\n');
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
