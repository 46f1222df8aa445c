// `atomic copy` with a real Kvrocks and a real Envoy, which are too large to install for every commit.
import { expect } from '@jest/globals';
import { Connection } from '../../server/cli/copy/connection.ts';
import { endpointOf } from '../../server/cli/copy/endpoint.ts';
import { KvrocksStore } from '../../server/cli/copy/kvrocks-store.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { requires } from '../support/requires.ts';
import { copy, sideAt, startGroup, startRedis } from '../support/resp/copy-sides.ts';
import { EnvoyProxy } from '../support/resp/envoy-proxy.ts';
import { startKvrocks } from '../support/resp/kvrocks-server.ts';
import { PausingProxy } from '../support/resp/pausing-proxy.ts';

const it = requires('kvrocks', 'valkey', 'envoy');
const NUMBERS = Array.from({ length: 1_500 }, (_, n) => n);
const WRITES = NUMBERS.map((n) => `SET key:${n} ${n} EX 86400`);
const READ = `MGET ${NUMBERS.map((n) => `key:${n}`).join(' ')}`;

it('copies all keys from Kvrocks, which reports none, and back', async () => {
  await using resources = new AsyncDisposableStack();
  const [old, group] = [await startKvrocks(resources), await startGroup(resources)];
  await old.call(...WRITES, 'HSET hash a 1 b 2', 'SET text abc', 'SELECT 3', 'SET third 3');
  await old.call('SETBIT bitmap 9 1', `HSET large a ${'x'.repeat(2_000)}`);
  expect(await old.call('INFO keyspace')).toContain('db0:keys=0,');
  expect(await copy(3, old.url, group.url)).toContain('its type is bitmap');
  const output = await copy(0, old.url, group.url, '--skip-unsupported');
  expect(output).toContain('1503 copied, 2 skipped, 1503 verified');
  expect(output).toContain('all keys go to database 0');
  expect(await group.call('INFO keyspace')).toContain('db0:keys=1503,expires=1500');
  expect(await group.call(READ)).toBe(NUMBERS.join(' '));

  expect(await copy(0, `${old.url}/3`, group.url, '--match=th*')).not.toContain('warning');
  expect(await group.call('SELECT 3', 'GET third')).toBe('3');

  await old.call('FLUSHALL');
  expect(await copy(3, group.url, old.url)).toContain('has only one database');
  expect(await copy(0, `${group.url}/0`, old.url)).not.toContain('warning');
  expect(await old.call(READ)).toBe(NUMBERS.join(' '));
  expect(await old.call('HGETALL hash')).toBe('a 1 b 2');
});

it('copies the namespace of the password, and names the others', async () => {
  await using resources = new AsyncDisposableStack();
  const old = await startKvrocks(resources, 'requirepass secret1');
  const group = await startGroup(resources);
  await old.call('AUTH secret1', 'SET a 1', 'NAMESPACE ADD shop secret2');
  await old.call('AUTH secret2', 'SET b 2');
  const output = await copy(0, old.url.replace('//', '//:secret1@'), group.url);
  expect(output).toContain('the namespace shop is not copied');
  expect(output).not.toMatch(/secret|__namespace/);
  await copy(0, old.url.replace('//', '//:secret2@'), group.url);
  expect(await group.call('MGET a b')).toBe('1 2');
});

// Valkey stands in for a Kvrocks with `redis-databases`, which conda-forge does not have yet.
it('finds every database of a server that does not ignore SELECT', async () => {
  await using resources = new AsyncDisposableStack();
  const { url } = await startRedis(resources, ['--databases', '3']);
  const endpoint = endpointOf('from', url, undefined, undefined);
  const limits = { timeoutMs: 60_000, signal: new AbortController().signal };
  using node = new Connection(endpoint, limits);
  const store = new KvrocksStore(endpoint, undefined, () => node);
  expect(await store.databases(node)).toEqual([0, 1, 2]);
});

it('copies all primaries of a Kvrocks cluster, unless its slots move', async () => {
  await using resources = new AsyncDisposableStack();
  const start = () => startKvrocks(resources, 'cluster-enabled yes');
  const [first, second, group] = [await start(), await start(), await startGroup(resources)];
  const [firstId, secondId] = ['a'.repeat(40), 'b'.repeat(40)];
  const topology = [
    `${firstId} 127.0.0.1 ${first.port} master - 0-8000`,
    `${secondId} 127.0.0.1 ${second.port} master - 8001-16383`,
  ].join(String.raw`\n`);
  for (const node of [first, second])
    await node.call(`CLUSTERX SETNODES "${topology}" 1`, 'SET other 1', ...WRITES);
  expect(await copy(0, first.url, group.url, '--match=key:*')).toContain('1500 verified');
  expect(await group.call(READ)).toBe(NUMBERS.join(' '));

  await first.call('CONFIG SET migrate-type redis-command', 'CONFIG SET migrate-speed 1');
  await first.call(`CLUSTERX MIGRATE 0-8000 ${secondId}`);
  expect(await copy(3, first.url, group.url)).toContain('are moving');
});

it('rejects a Kvrocks that has a writer, may have restarted, or is a replica', async () => {
  await using resources = new AsyncDisposableStack();
  const [old, group] = [await startKvrocks(resources), await startGroup(resources)];
  using proxy = await PausingProxy.start(group.port);
  await old.call('SET a 1');
  proxy.before('SET', () => old.call('SET b 1'));
  expect(await copy(4, old.url, proxy.url)).toContain('source changed');
  proxy.before('SET', () => old.call('CLIENT KILL TYPE normal'));
  expect(await copy(4, old.url, proxy.url)).toContain('may have restarted');
  await old.call(`SLAVEOF 127.0.0.1 ${leasePort()}`);
  expect(await copy(3, old.url, group.url)).toContain('is a replica');
});

for (const [name, start] of [
  ['Kvrocks', startKvrocks],
  ['Valkey', startRedis],
  ['Atomicraft', startGroup],
] as const) {
  it(`rejects Envoy in front of two servers of ${name}`, async () => {
    await using resources = new AsyncDisposableStack();
    const [first, second] = [await start(resources), await start(resources)];
    const group = await startGroup(resources);
    await first.call('SET a 1');
    await second.call('SET b 1');
    const { port, url } = sideAt(leasePort());
    const backendPorts = [first.port, second.port] as const;
    const without = 'auth_username: { inline_string: limiter }';
    resources.use(await EnvoyProxy.start({ port, backendPorts, password: '', without }));
    for (const from of [url, `${url}/0`])
      expect(await copy(3, from, group.url)).toContain('may be a proxy');
  });
}
