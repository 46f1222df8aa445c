import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Redis, type RedisOptions } from 'ioredis';
import { connect } from '../../../client/index.ts';
import { atomicShell } from '../../support/processes/atomic-shell.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { FIRST_OUTPUTS, functionsOf, runRecipe } from '../../support/documents/recipes.ts';

const cluster = new ClusterProcess({ size: 3, resp: true });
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

  it('admit ten calls to a rolling window', async () => {
    const block = codeBlock("'window:ada'").replace('60_000', '3_600_000');
    const { admit } = await functionsOf<{ admit: () => Promise<number> }>(
      `async function admit() { ${block} return 200; }`,
      { client, tooManyRequests: () => 429 },
    );
    const statuses = await Promise.all(Array.from({ length: 12 }, admit));
    expect(statuses.filter((status) => status === 200)).toHaveLength(10);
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

  it('warn a customer once for each limit, although the calls are concurrent', async () => {
    type Recipe = { chargeAndWarn: (key: string, cost: bigint, max: bigint) => Promise<boolean> };
    const warned: string[] = [];
    const { chargeAndWarn } = await functionsOf<Recipe>(codeBlock('function chargeAndWarn'), {
      client,
      sendWarning: (key: string) => warned.push(key),
    });
    const calls = Array.from({ length: 50 }, () => chargeAndWarn('quota:eve', 30n, 1_000n));
    expect((await Promise.all(calls)).filter(Boolean)).toHaveLength(33);
    expect(warned).toEqual(['quota:eve']);
    await chargeAndWarn('quota:eve', 30n, 1_200n);
    expect(warned).toHaveLength(2);
  });

  it('serve a charged request although its warning fails', async () => {
    type Recipe = { chargeAndWarn: (key: string, cost: bigint, max: bigint) => Promise<boolean> };
    const failure = new Error('the mail server is down');
    const logged: unknown[] = [];
    const { chargeAndWarn } = await functionsOf<Recipe>(codeBlock('function chargeAndWarn'), {
      client,
      console: { error: (...parts: unknown[]) => logged.push(...parts) },
      sendWarning: () => Promise.reject(failure),
    });
    expect(await chargeAndWarn('quota:fay', 900n, 1_000n)).toBe(true);
    expect(logged).toContain(failure);
  });

  it('report what is spent in a month', async () => {
    const usage = { 'quota:2027-01:a': 9n, 'quota:2027-01:b': 10n, 'quota:2026-12:c': 99n };
    for (const [key, value] of Object.entries(usage)) await client.add(key, value);
    await client.reserve([{ key: 'quota:2027-01:a', amount: 50, max: 99 }], { ttlMs: 3_600_000 });
    const { totalOf } = await functionsOf<{ totalOf: (month: string) => Promise<bigint> }>(
      codeBlock('function totalOf'),
      { client },
    );
    expect(await totalOf('2027-01')).toBe(19n);
    const shell = atomicShell(cluster.folder, { ATOMIC_URL: `atomicraft://${cluster.conf}` });
    const listed = await shell('bash', '-c', codeBlock('sort -k2'));
    expect(listed.match(/^\S+/gm)).toEqual(['quota:2027-01:b', 'quota:2027-01:a']);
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

describe('the correction of stock in the guide', () => {
  type Recipe = {
    checkOut: (item: string, lineId: string, units: number) => Promise<boolean>;
    correctStock: (item: string) => Promise<void>;
  };
  const block = codeBlock('function correctStock');
  const fillCart = (id: string, amount: number) =>
    client.reserve([{ key: 'sold:mug', amount, max: 100 }], { id, ttlMs: 3_600_000 });

  it('keeps the units of open carts, and waits for a sale that is not stored yet', async () => {
    let sold = 1;
    const commit = Promise.withResolvers<undefined>();
    const inserting = Promise.withResolvers<undefined>();
    const db = {
      // PostgreSQL's drivers return a sum as text.
      countSoldUnits: () => String(sold),
      async insertOrder(_item: string, _lineId: string, units: number) {
        inserting.resolve(undefined);
        await commit.promise;
        sold += units;
      },
    };
    const { checkOut, correctStock } = await functionsOf<Recipe>(block, { client, db });
    await correctStock('mug');
    expect(await client.get('sold:mug')).toBe(1n);

    await client.add('sold:mug', 30n); // These sales have no orders.
    await Promise.all([fillCart('paying', 2), fillCart('open', 5), fillCart('abandoned', 10)]);
    const paid = checkOut('mug', 'paying', 2);
    await inserting.promise;
    let isCorrected = false;
    const corrected = correctStock('mug').then(() => (isCorrected = true));
    await cluster.until('the correction waits or has ended', async () => {
      const { holderCount, waiterCount } = await client.describe('checkout:mug');
      return isCorrected || (holderCount > 0 && waiterCount > 0);
    });
    commit.resolve(undefined);
    await Promise.all([paid, corrected]);
    expect(await client.describe('sold:mug')).toMatchObject({ value: 18n, held: 15n });

    await client.settle('abandoned', 0);
    expect(await checkOut('mug', 'abandoned', 10)).toBe(false);
    expect(await checkOut('mug', 'open', 5)).toBe(true);
    expect([sold, await client.get('sold:mug')]).toEqual([8, 8n]);
  });
});

describe('the limit of tokens per minute in the guide', () => {
  type Recipe = { askModel: (customer: string, used: number, estimate: number) => Promise<object> };
  // With a longer period, no token returns within the test.
  const block = codeBlock('function askModel').replace('periodMs: 60_000', 'periodMs: 6e10');
  const scope = {
    client,
    callTheModel: (totalTokens: number) => ({ totalTokens }),
    tooManyRequests: (retryAfterMs: number | undefined) => ({ retryAfterMs }),
  };

  it('refunds a high estimate, and rejects calls after a cost that did not fit', async () => {
    const { askModel } = await functionsOf<Recipe>(block, scope);
    expect(await askModel('ada', 1_000, 60_000)).toEqual({ totalTokens: 1_000 });
    expect(await askModel('ada', 50_000, 50_000)).toEqual({ totalTokens: 50_000 });
    expect(await askModel('ada', 20_000, 100)).toEqual({ totalTokens: 20_000 });
    expect(await askModel('ada', 1, 1)).toEqual({ retryAfterMs: expect.any(Number) });
    const { rate } = await client.describe('tokens-per-minute:ada');
    expect(rate?.usedTokens).toBe(71_000n);
  });
});

// This stops the servers, so it comes last.
describe('failing open or closed as in the guides', () => {
  type Recipe = {
    isAllowed: (customer: string, options: { failOpen: boolean }) => Promise<boolean>;
  };
  const connections: Redis[] = [];
  const quiet = { warn: () => undefined };

  function withIoredis(): Promise<Recipe> {
    class TestRedis extends Redis {
      constructor(url: string, options: Omit<RedisOptions, 'replyMapping'>) {
        super(url.replace('6379', String(cluster.server(0).respPort)), options);
        connections.push(this);
      }
    }
    // With a longer period, the key of a command that is applied late does not expire.
    const block = codeBlock('function isAllowed', 'docs/guides/redis.md').replace('60)', '60000)');
    return functionsOf(block, { Redis: TestRedis, console: quiet });
  }

  afterAll(() => {
    for (const each of connections) each.disconnect();
  });

  async function expectFallback(recipes: readonly Recipe[], customer: string): Promise<void> {
    const decisions = recipes.map(({ isAllowed }) =>
      Promise.all([true, false].map((failOpen) => isAllowed(customer, { failOpen }))),
    );
    expect(await Promise.all(decisions)).toEqual(recipes.map(() => [true, false]));
  }

  async function untilServersDecide(recipes: readonly Recipe[]): Promise<void> {
    const rate = { count: 100, periodMs: 60_000, cost: 10_000, allowDebt: true };
    await client.throttle('rate:limited', rate, { timeoutMs: 600_000 });
    await client.set('rate:counter', 1n);
    for (const { isAllowed } of recipes) {
      await cluster.until('the servers decide', async () => {
        const isLimited = !(await isAllowed('limited', { failOpen: true }));
        return isLimited && (await isAllowed('new', { failOpen: false }));
      });
      await cluster.until('a mistake is thrown, and not taken for an outage', () =>
        isAllowed('counter', { failOpen: true }).then(
          () => false,
          () => true,
        ),
      );
    }
  }

  it('decides while the servers are frozen, lack a majority or are stopped, and recovers', async () => {
    const block = codeBlock('function isAllowed', 'docs/guides/clients.md');
    const recipes = [await functionsOf<Recipe>(block, { client, console: quiet })];
    recipes.push(await withIoredis());
    await untilServersDecide(recipes);

    for (const { child } of cluster.servers) child.kill('SIGSTOP');
    await expectFallback(recipes, 'frozen');

    await Promise.all([1, 2].map((number) => cluster.kill(cluster.server(number))));
    cluster.server(0).child.kill('SIGCONT');
    await expectFallback(recipes, 'minority');
    await cluster.until('the last member rejects commands', async () => {
      const reply = await connections[0]?.incr('probe').catch(String);
      return String(reply).includes('not applied');
    });
    await expectFallback(recipes, 'minority');

    await cluster.kill(cluster.server(0));
    recipes.push(await withIoredis()); // An application that starts during the outage.
    await expectFallback(recipes, 'stopped');

    for (const server of cluster.servers) cluster.restart(server);
    await untilServersDecide(recipes);
    // No command was queued during the outage.
    expect(await client.describe('rate:stopped')).toMatchObject({ kind: 'none' });
  });
});
