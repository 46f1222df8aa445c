// What `atomic copy` copies, reports and rejects. test/long/copy-faults.test.ts disturbs it.
import { expect } from '@jest/globals';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MembershipClient } from '../../../client/admin/index.ts';
import { FENCE_KEY } from '../../../common/model/keyspace.ts';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { requires } from '../../support/requires.ts';
import { copy, startGroup, startRedis } from '../../support/resp/copy-sides.ts';

const it = requires('valkey', 'redis');
const DAY_MS = 86_400_000;
const RULE = { keyspace: 'default', prefix: 'orders', step: 10_000 };

for (const reference of ['valkey', 'redis'] as const) {
  it(`copies every kind of value in every database from ${reference} and back`, async () => {
    await using resources = new AsyncDisposableStack();
    const old = await startRedis(resources, [], reference);
    const back = await startRedis(resources, ['--maxmemory-policy', 'allkeys-lru'], reference);
    const group = await startGroup(resources);
    await old.call(
      `MSET max ${2n ** 63n - 1n} min ${-(2n ** 63n)} beyond ${2n ** 63n} padded 007 minus -0 7 7`,
      String.raw`MSET empty "" binary "\xff\x00" "\xc3\xa4" 1 longest ${'x'.repeat(1_024)}`,
      String.raw`HSET hash __proto__ 1 "\xfe" "\xff" "" ""`,
      `PEXPIRE hash ${DAY_MS}`,
      `SET window 3 PX ${DAY_MS}`,
      'SELECT 1',
      'SET max 41',
      'ACL SETUSER reader on >secret ~* +@read +info +select +time',
    );
    const reader = old.url.replace('//', '//reader:secret@');
    expect(await copy(0, reader, group.url, '--dry-run')).toContain('13 to copy');
    expect(await group.call('DBSIZE')).toBe('0');
    expect(await copy(0, reader, group.url)).toContain('13 copied, 0 skipped, 13 verified');
    expect(await copy(0, group.url, back.url)).toContain('may evict keys');
    expect(await back.call('DEBUG DIGEST')).toBe(await old.call('DEBUG DIGEST'));
    for (const key of ['hash', 'window'])
      expect(Number(await back.call(`PTTL ${key}`)) / DAY_MS).toBeCloseTo(1);
    expect(await group.call('SELECT 1', 'INCR max')).toBe('42');
  });
}

it('replaces a different value only on request, and selects by pattern and database', async () => {
  await using resources = new AsyncDisposableStack();
  const [old, group] = [await startRedis(resources), await startGroup(resources)];
  await old.call(
    'MSET a 1 b 2 other 3',
    `SET c 1 PX ${DAY_MS}`,
    'HSET d f 1',
    'SELECT 2',
    'SET a 9',
  );
  await group.call('SET a 5', `SET c 1 PX ${2 * DAY_MS}`, 'HSET d g 1');
  const selection = [`${old.url}/0`, group.url, '--match=[a-d]'] as const;
  expect(await copy(3, ...selection)).toMatch(/Different at the target: 2.*repeats numbers/s);
  expect(await group.call('MGET a b')).toBe('5 nil');
  expect(await copy(0, ...selection, '--replace')).toContain('lowers 1 of');
  expect(await group.call('MGET a b other')).toBe('1 2 nil');
  expect(await group.call('HGETALL d')).toBe('f 1');
  expect(Number(await group.call('PTTL c')) / DAY_MS).toBeCloseTo(1);

  expect(await copy(3, group.url, group.url)).toContain('are the same');
  await copy(0, `${group.url}/0`, `${group.url}/2`, '--match=?');
  expect(await group.call('SELECT 2', 'GET a')).toBe('1');
});

it('fails before it writes for keys that cannot be copied, unless they are skipped', async () => {
  await using resources = new AsyncDisposableStack();
  const old = await startRedis(resources, ['--databases', '20']);
  const [group, back] = [await startGroup(resources), await startRedis(resources)];
  const names = ['""', String.raw`"\xff"`, `${'n'.repeat(600)}:end`];
  await old.call(
    ...['plain', 'lock', ...names].map((name) => `SET ${name} 1`),
    'RPUSH list 1',
    'SETRANGE huge 50000000 x',
    `HSET wide f ${'x'.repeat(1_020)}`,
    `EVAL "redis.call('HSET', 'deep', 'f', ('x'):rep(5e6))" 0`,
    'HSETEX session EX 9000 FIELDS 1 f 1',
    'SET eternal 1 EX 9000000000',
    'SELECT 17',
    'SET far 1',
  );
  await group.call('ATOMIC.LOCK lock ada 3600000');
  const report = await copy(3, old.url, group.url, '--replace');
  for (const finding of [
    'is list: 1',
    '1024 bytes: 3',
    'has a TTL: 1',
    '100 years: 1',
    'database: 1\n  db17 far',
    'holds it at the target: 1',
  ])
    expect(report).toContain(finding);
  expect(await group.call('GET plain')).toBe('nil');
  expect(await copy(0, old.url, group.url, '--skip-unsupported')).toContain('4 copied, 8 skipped');
  expect(await group.call(`MGET ${names.join(' ')}`)).toBe('1 1 1');
  const sentBytes = /total_net_output_bytes:(\d+)/.exec(await old.call('INFO stats'))?.[1];
  expect(Number(sentBytes)).toBeLessThan(1_000_000);

  await group.call('CL.THROTTLE bucket 9 1 3600', 'ATOMIC.RESERVE r 3600000 RELEASE stock 1 9');
  expect(await copy(3, group.url, back.url, '--match=n*:end')).toContain('it is an alias');
  const skipped = await copy(0, group.url, back.url, '--skip-unsupported');
  for (const finding of ['not stored: 3', 'bucket: 1', 'holds it: 2'])
    expect(skipped).toContain(finding);
  expect((await back.call('KEYS *')).split(' ').sort()).toEqual([FENCE_KEY, 'plain']);

  const fence = Number(await group.call(`GET ${FENCE_KEY}`)) + 70;
  await back.call(`SET ${FENCE_KEY} ${fence}`, 'SET bucket 4');
  await copy(0, back.url, group.url, '--replace');
  expect(await group.call('GET bucket')).toBe('4');
  expect(await group.call('ATOMIC.LOCK next bob 9000')).toBe(String(fence + 1));
});

it('copies from a server that has disabled its administration commands', async () => {
  await using resources = new AsyncDisposableStack();
  const disabled = ['CONFIG', 'MEMORY', 'CLIENT', 'CLUSTER'];
  const flags = disabled.flatMap((name) => ['--rename-command', name, `hidden-${name}`]);
  const [old, group] = [await startRedis(resources, flags), await startGroup(resources)];
  await old.call('HSET small f 1', `EVAL "redis.call('HSET', 'deep', 'f', ('x'):rep(5e6))" 0`);
  expect(await copy(0, old.url, group.url, '--skip-unsupported')).toContain('1 copied, 1 skipped');
  expect(await group.call('HGETALL small')).toBe('f 1');
  const sentBytes = /total_net_output_bytes:(\d+)/.exec(await old.call('INFO stats'))?.[1];
  expect(Number(sentBytes)).toBeLessThan(1_000_000);
});

it('copies a small hash that still has the memory of its deleted fields', async () => {
  await using resources = new AsyncDisposableStack();
  const [old, group] = [await startRedis(resources), await startGroup(resources)];
  const fields = Array.from({ length: 5_000 }, (_, n) => n);
  await old.call(`HSET jobs last 1 ${fields.join(' 1 ')} 1`, `HDEL jobs ${fields.join(' ')}`);
  expect(Number(await old.call('MEMORY USAGE jobs SAMPLES 0'))).toBeGreaterThan(50_000);
  await copy(0, old.url, group.url);
  expect(await group.call('HGETALL jobs')).toBe('last 1');
});

it('copies sequences only as the administrator of their group, and never lowers one', async () => {
  await using resources = new AsyncDisposableStack();
  const flags = [`--sequences=${JSON.stringify([RULE])}`];
  const [group, other] = [await startGroup(resources, flags), await startGroup(resources, flags)];
  const old = await startRedis(resources);
  const { conf } = group.cluster;
  const admin = `--conf=${conf}`;
  const members = resources.use(new MembershipClient({ group: 'Atomic', conf, timeoutMs: 60_000 }));
  const grantRange = async (): Promise<void> => {
    for (const rule of await members.listSequences())
      await members.grantRange({ ...rule, from: rule.ceiling, to: rule.ceiling + 10_000n });
  };
  await old.call(
    'MSET orders 4711 plain 1',
    'SELECT 1',
    ...Array.from({ length: 150 }, (_, n) => `SET orders:${n} 5`),
  );
  expect(await copy(3, old.url, group.url, admin)).toContain('is closed');
  await grantRange();
  expect(await copy(3, old.url, group.url)).toContain("need the administrator's connection");
  expect(await copy(3, old.url, group.url, `--conf=${other.cluster.conf}`)).toContain(
    'another group',
  );
  expect(await group.call('DBSIZE')).toBe('0');
  await copy(0, old.url, group.url, admin);
  expect(await group.call('INCR orders')).toBe('4712');
  expect(await group.call('SELECT 1', 'INCR orders:149')).toBe('6');
  expect(await copy(0, old.url, group.url, admin, '--replace')).toContain(
    'stay higher at the target: 2',
  );

  await members.closeSequences();
  expect(await copy(3, group.url, old.url, admin, '--match=orders:lost')).toContain('is closed');
  await grantRange();
  await old.call('SET orders:lost 3', 'SELECT 1', 'SET orders:0 20000');
  expect(await copy(3, group.url, old.url, '--replace')).toContain("administrator's connection");
  expect(await copy(0, group.url, old.url, admin, '--replace')).toContain('continue above 10000');
  expect(await old.call('MGET orders orders:lost')).toBe('10000 10000');
  expect(await old.call('SELECT 1', 'GET orders:0')).toBe('20000');
});

it('uses TLS and users, prints no password, and checks the memory limit first', async () => {
  await using resources = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'atomicraft-copy-'));
  resources.defer(() => {
    delete process.env['ATOMIC_TO_PASSWORD'];
    rmSync(folder, { recursive: true });
  });
  const tls = join(folder, 'tls');
  const authority = await TestAuthority.create('trusted');
  writeTlsFolder(tls, {
    ...(await authority.issue({ names: ['server.test', '127.0.0.1'] })),
    ca: authority.cert,
  });
  const users = join(folder, 'users.json');
  await writeUsersFile(users, [
    { name: 'shop', password: 'hunter2 ä', limits: { memoryBytes: 1 << 20 } },
  ]);
  const group = await startGroup(resources, [
    `--tls_path=${tls}`,
    '--tls_peer_names=server.test',
    `--users_file=${users}`,
  ]);
  const port = leasePort();
  const old = await startRedis(resources, [
    ...['--tls-port', String(port), '--tls-ca-cert-file', join(tls, 'ca.crt')],
    ...['--tls-cert-file', join(tls, 'tls.crt'), '--tls-key-file', join(tls, 'tls.key')],
  ]);
  await old.call('SET a 1', 'DEBUG POPULATE 1000 big 1000', 'CONFIG SET requirepass hunter2/@');
  const from = `rediss://:hunter2%2F%40@127.0.0.1:${port}`;
  const to = `rediss://shop@127.0.0.1:${group.port}`;
  const trust = [`--from-tls-path=${tls}`, `--to-tls-ca-file=${tls}/ca.crt`];
  process.env['ATOMIC_TO_PASSWORD'] = 'hunter2 ä';
  const outputs = {
    certificate: await copy(3, from, to),
    '--to-tls-ca-file': await copy(3, from, to, `--from-tls-path=${tls}`),
    WRONGPASS: await copy(3, from.replace('%40', ''), to, ...trust),
    'percent-encode': await copy(2, decodeURIComponent(from), to),
    'does not fit': await copy(3, from, to, ...trust),
    'about 68 bytes, which fits': await copy(0, from, to, ...trust, '--match=a'),
  };
  for (const [expected, output] of Object.entries(outputs)) {
    expect(output).toContain(expected);
    expect(output).not.toContain('hunter2');
  }
});
