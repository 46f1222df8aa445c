// The examples next to a real Valkey.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { leasePort } from '../../support/network/port-lease.ts';
import { runRecipe } from '../../support/documents/recipes.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';
import { ReferenceServer } from '../../support/resp/reference-server.ts';
import { djangoInterpreter } from '../programs.ts';
import { RespGroup } from './group.ts';

const VALKEY_PORT = leasePort();
const VALKEY_URL = `redis://127.0.0.1:${VALKEY_PORT}`;
const HOUR_MS = 3_600_000;

const group = new RespGroup();

beforeAll(() => group.start());
afterAll(() => group[Symbol.asyncDispose]());

function runExample(name: string, targetUrl: string, sourceUrl = VALKEY_URL): Promise<string> {
  const environment = [`SOURCE_URL=${sourceUrl}`, `REDIS_URL=${targetUrl}`];
  return runRecipe(['env', ...environment, process.execPath, `examples/${name}/main.ts`], '');
}

requires('valkey')(
  'the migration copies counters and texts with their TTLs and overwrites none',
  async () => {
    await using valkey = await ReferenceServer.start('valkey', VALKEY_PORT);
    using source = await RawClient.connect(valkey.port);
    const large = 2n ** 63n - 1n;
    await source.call('MSET', 'orders', '41', 'large', String(large));
    await source.call('SET', 'window', '-3', 'PX', String(HOUR_MS));
    await source.call('MSET', 'text', 'x', 'padded', '07', 'too-large', String(large + 1n));
    await source.call('SET', 'too-long', 'x'.repeat(1_025));
    await source.call('EVAL', "redis.call('SET', 'binary', string.char(255, 0))", '0');
    await source.call('HSET', 'hash', 'field', '1');
    const url = `redis://127.0.0.1:${group.cluster.server(0).respPort}`;
    const { counters } = group;

    expect(await runExample('redis-migration', url)).toContain('7 copied, 2 skipped, 0 failed\n');
    using target = await RawClient.connect(group.cluster.server(0).respPort);
    const texts = ['MGET', 'text', 'padded', 'too-large', 'binary'] as const;
    expect(await target.call(...texts)).toBe(await source.call(...texts));
    expect(await counters.get('large')).toBe(large);
    expect((await counters.lookup('orders')).ttlMs).toBeUndefined();
    const { value, ttlMs } = await counters.lookup('window');
    expect(value).toBe(-3n);
    expect(ttlMs).toBeGreaterThan(HOUR_MS / 2);
    expect(ttlMs).toBeLessThanOrEqual(HOUR_MS);

    await counters.add('orders', 1n);
    await expect(runExample('redis-migration', url)).rejects.toThrow('failed orders');
    expect(await counters.get('orders')).toBe(42n);

    // The upgrade guide copies keys to another database in this way.
    expect(await runExample('redis-migration', `${url}/1`, url)).toContain('0 skipped, 0 failed\n');
    await target.call('SELECT', '1');
    expect(await target.call('INCR', 'orders')).toBe(':43\r\n');
    expect(await counters.get('orders')).toBe(42n);
  },
);

requires('valkey', 'python3')('no example writes to another server', async () => {
  await using valkey = await ReferenceServer.start('valkey', VALKEY_PORT);
  using client = await RawClient.connect(valkey.port);
  const message = 'is not an Atomicraft server';
  await expect(runExample('redis', VALKEY_URL)).rejects.toThrow(message);
  await expect(runExample('rate-limit', VALKEY_URL)).rejects.toThrow(message);
  await expect(runExample('redis-migration', VALKEY_URL)).rejects.toThrow(message);
  const django = [await djangoInterpreter(), 'examples/django/main.py'];
  const running = runRecipe(['env', `REDIS_URL=${VALKEY_URL}`, ...django], '');
  await expect(running).rejects.toThrow(message);
  expect(await client.call('DBSIZE')).toBe(':0\r\n');
});
