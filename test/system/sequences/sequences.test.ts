// Sequences outside Kubernetes: real servers, the command line and a real S3 server.
import { afterAll, afterEach, expect } from '@jest/globals';
import { credentials, status } from '@grpc/grpc-js';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { env } from 'node:process';
import { MembershipClient, ReplicaClient } from '../../../client/admin/index.ts';
import { connect } from '../../../client/index.ts';
import { fenceFloorAt } from '../../../common/counters/locks.ts';
import { afterPlan } from '../../../common/model/lineage-path.ts';
import { messageOf } from '../../../common/model/error.ts';
import { AddRequest, AtomicServiceClient } from '../../../proto/gen/atomic/v1/atomic.ts';
import { S3Server } from '../../support/backup/s3-server.ts';
import { called } from '../../support/counters/atomic-grpc.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { oldAndNewBuilds } from '../../support/releases/builds.ts';
import { OLDEST_PEER } from '../../support/releases/releases.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';
import { loadLua } from '../../support/resp/retried-calls.ts';

const timeoutMs = 60_000;
const RULES = '--sequences=[{"keyspace":"default","prefix":"orders","step":100}]';
const EXHAUSTED = /^-ERR not applied: the sequence has no numbers left/;

const builds = await oldAndNewBuilds(OLDEST_PEER);
let starting: Promise<S3Server> | undefined;
let resources = new AsyncDisposableStack();

function it(name: string, test: () => Promise<void>): void {
  requires('weed')(name, async () => {
    Object.assign(env, (await (starting ??= S3Server.start())).env);
    await test();
  });
}

afterEach(async () => {
  await resources.disposeAsync();
  resources = new AsyncDisposableStack();
});

afterAll(async () => (await starting)?.stop());

function newCluster(size: number, clusterId: string, rules = RULES): ClusterProcess {
  const flags = [rules, `--cluster_id=${clusterId}`];
  // An election would fail commands that these tests do not repeat.
  const cluster = new ClusterProcess({ size, resp: true, flags, electionTimeoutMs: 3_000 });
  resources.defer(() => cluster.stop());
  return cluster;
}

async function admin(cluster: ClusterProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.atomic('admin', ...args, `--conf=${cluster.conf}`);
  return code === 0 ? stdout : `${String(code)}: ${stderr}`;
}

const take = (cluster: ClusterProcess, path: string): Promise<string> =>
  admin(cluster, 'take_ranges', `--into=s3://backups/${path}`);

async function redisAt(cluster: ClusterProcess, number: number): Promise<RawClient> {
  return resources.use(await RawClient.connect(cluster.server(number).respPort));
}

it('rejects writes with their reasons on both ports, and leaves no trace of them', async () => {
  const cluster = newCluster(3, 'ports');
  await cluster.start();
  const redis = await redisAt(cluster, ((await cluster.leader()).number + 1) % 3);
  await loadLua(redis);
  expect(await redis.call('INCR', 'orders')).toMatch(EXHAUSTED);
  expect(await redis.call('INCR', 'other')).toBe(':1\r\n');
  expect(await admin(cluster, 'take_ranges', '--into=/backups')).toContain('give s3://');
  expect(await take(cluster, 'ports')).toContain('Granted 1 to 100');
  expect(await redis.call('INCRBY', 'orders', '51')).toContain('larger than half of its step');
  expect(await redis.call('EVAL', "return redis.call('INCRBY', 'orders', 50)", '0')).toBe(
    ':50\r\n',
  );
  expect(await redis.call('INCRBY', 'orders', '50')).toBe(':100\r\n');

  const script = "redis.call('INCR', 'other') redis.pcall('INCR', 'orders') return 1";
  expect(await redis.call('EVAL', script, '0')).toMatch(EXHAUSTED);
  for (const command of ['MULTI', 'INCR other', 'INCR orders'])
    await redis.call(...command.split(' '));
  expect(await redis.call('EXEC')).toMatch(/^-EXECABORT .* no numbers left/);
  const rejected = [
    'DEL other orders',
    'MSET other 5 orders 5',
    'RENAME other orders',
    'DECR orders',
    'SET orders:last-export 1798750000000',
  ];
  for (const command of [...rejected, 'EXPIRE orders 9', 'ATOMIC.RESERVE r 9 KEEP orders 1 999']) {
    expect(await redis.call(...command.split(' '))).toMatch(/^-ERR the key is a sequence/);
  }
  expect(await redis.call('GET', 'other')).toBe('$1\r\n1\r\n');

  const options = { servers: cluster.conf, timeoutMs };
  const client = resources.use(connect(options));
  await expect(client.add('orders')).rejects.toMatchObject({
    code: 'rangeExhausted',
    outcome: 'notProposed',
  });
  await expect(client.delete('orders')).rejects.toMatchObject({ reason: 'NOT_FOR_SEQUENCE' });
  const released = resources.use(builds.old.client.connect(options));
  await expect(released.add('orders')).rejects.toMatchObject({ outcome: 'notProposed' });
  const stock = new AtomicServiceClient(
    `127.0.0.1:${cluster.server(0).port}`,
    credentials.createInsecure(),
  );
  resources.defer(() => {
    stock.close();
  });
  await expect(
    called((done) => stock.add(AddRequest.create({ name: 'orders' }), done)),
  ).rejects.toMatchObject({
    code: status.RESOURCE_EXHAUSTED,
  });

  const rule = ['--keyspace=default', '--prefix=orders'];
  expect(await admin(cluster, 'grant_range', ...rule, '--to=500')).toContain('Granted 101 to 500');
  expect((await client.add('orders')).value).toBe(101n);
  expect(await take(cluster, 'ports')).toContain('Granted 501 to 600');
  expect(await take(cluster, 'ports')).toContain('No sequence needs a range');
  const metrics = await (await cluster.http(await cluster.leader(), '/metrics'))?.text();
  expect(metrics).toMatch(/^atomic_sequence_remaining\{.*prefix="orders".*\} 50$/m);
  const set = (value: number) =>
    admin(cluster, 'set_sequence', '--keyspace=default', '--key=orders', `--value=${value}`);
  expect(await set(400)).toContain('continues above 400');
  expect(await redis.call('SETNX', 'orders', '0')).toBe(':0\r\n');
  expect(await set(399)).toContain('already at 400');
  const longest = Array.from({ length: 100 }, (_, n) => ({
    key: `orders:${n}`.padEnd(512, 'x'),
    value: 1n,
  }));
  const members = resources.use(
    new MembershipClient({ group: 'Atomic', conf: cluster.conf, timeoutMs }),
  );
  expect(await members.setSequences('default', longest, 3)).toEqual(
    longest.map(() => ({ outcome: 'raised', value: 1n })),
  );
  await admin(cluster, 'close_sequences');
  expect(await admin(cluster, 'list_sequences')).toMatch(/orders +closed +100 +500 +600 +0/);
  expect(await set(550)).toContain('run take_ranges');
  expect(await admin(cluster, 'grant_range', ...rule, '--to=900')).toContain('give --from');
  expect(
    await admin(cluster, 'delete_sequence', '--keyspace=default', '--key=orders', '--yes'),
  ).toContain('Deleted');
});

it('continues above the ranges of its source when it is restored into another destination', async () => {
  const first = newCluster(1, 'first');
  await first.start();
  await take(first, 'source');
  const [location] = (await admin(first, 'backup', '--into=s3://backups/source')).split(': ');
  await (await redisAt(first, 0)).call('INCRBY', 'orders', '50');
  expect(await take(first, 'source')).toContain('Granted 101 to 200');

  const second = newCluster(1, 'second');
  const target = [`--data-path=${join(second.folder, '0')}`, '--restore-id=r'];
  expect(await admin(second, 'restore', `--from=${location ?? ''}`, ...target)).toContain('ready');
  await second.start();
  const redis = await redisAt(second, 0);
  await loadLua(redis);
  expect(await redis.call('EVAL', "return redis.call('INCR', 'orders')", '0')).toMatch(EXHAUSTED);
  const log = join(second.folder, 'result');
  await admin(second, 'take_ranges', '--into=s3://backups/own', `--termination-log=${log}`);
  expect(JSON.parse(readFileSync(log, 'utf8'))).toMatchObject({
    ok: true,
    warnings: [],
  });
  expect(await redis.call('INCR', 'orders')).toBe(':201\r\n');
});

it('repeats the numbers of a block allocator after a restore, unless its key is a sequence', async () => {
  const nextNumbers = async ({ conf }: ClusterProcess) => {
    await using client = connect({ servers: conf, timeoutMs });
    const next = (key: string) => client.blockAllocator(key, { blockSize: 10 }).next();
    return { plain: await next('invoices'), underRule: await next('orders') };
  };
  const first = newCluster(1, 'first');
  await first.start();
  await take(first, 'blocks');
  const [location] = (await admin(first, 'backup', '--into=s3://backups/blocks')).split(': ');
  expect(await nextNumbers(first)).toEqual({ plain: 1n, underRule: 1n });

  const second = newCluster(1, 'second');
  const target = [`--data-path=${join(second.folder, '0')}`, '--restore-id=r'];
  expect(await admin(second, 'restore', `--from=${location ?? ''}`, ...target)).toContain('ready');
  await second.start();
  await take(second, 'restored-blocks');
  expect(await nextNumbers(second)).toEqual({ plain: 1n, underRule: 101n });
});

it('starts fencing numbers above the clock, raises them across a restore, and renews and releases locks while their rule is closed', async () => {
  const rules = RULES.replace('orders', 'fence:');
  const lock = (redis: RawClient, name: string, token: string): Promise<string> =>
    redis.call('ATOMIC.LOCK', name, token, '600000');
  const first = newCluster(1, 'fenced', rules);
  await first.start();
  const ofClock = fenceFloorAt(Date.now());
  await take(first, 'fences');
  const original = await redisAt(first, 0);
  const granted = await lock(original, 'report', 'ada');
  const firstFence = BigInt(granted.slice(1));
  expect(firstFence).toBeGreaterThan(ofClock);
  const [location] = (await admin(first, 'backup', '--into=s3://backups/fences')).split(': ');
  expect(await lock(original, 'export', 'bob')).toBe(`:${firstFence + 1n}\r\n`);

  const second = newCluster(1, 'restored', rules);
  const target = [`--data-path=${join(second.folder, '0')}`, '--restore-id=r'];
  expect(await admin(second, 'restore', `--from=${location ?? ''}`, ...target)).toContain('ready');
  await second.start();
  const restored = await redisAt(second, 0);
  expect(await lock(restored, 'export', 'eve')).toMatch(EXHAUSTED);
  expect(await lock(restored, 'report', 'ada')).toBe(granted);
  expect(await restored.call('ATOMIC.UNLOCK', 'ada')).toBe(':1\r\n');

  const client = resources.use(connect({ servers: second.conf, timeoutMs }));
  const [{ fence }] = await Promise.all([client.lock('export'), take(second, 'restored-fences')]);
  expect(fence).toBe(firstFence + 100n);
});

it('keeps fencing numbers above the raised counter under a rule that is added later', async () => {
  const rules = RULES.replace('orders', 'fence:');
  const firstFenceOf = async (cluster: ClusterProcess): Promise<bigint> => {
    await using client = connect({ servers: cluster.conf, timeoutMs });
    return await client.withLock('report', ({ fence }) => fence);
  };
  const first = newCluster(1, 'raised', '--sequences=[]');
  await first.start();
  const raised = await firstFenceOf(first);
  await first.kill(first.server(0));
  first.restart(first.server(0), [rules]);
  await first.serving(first.server(0));
  await first.until('the rule has a range', async () =>
    (await take(first, 'raised')).includes('Granted'),
  );

  // No lock was granted under the rule, so only the range can show the earlier numbers.
  const second = newCluster(1, 'raised', rules);
  await second.start();
  await take(second, 'raised');
  expect(await firstFenceOf(second)).toBeGreaterThan(raised);
  expect(await firstFenceOf(first)).toBeGreaterThan(raised);
});

it('keeps fencing numbers above those that a restore has lost, under a rule that it adds', async () => {
  const fenceOf = async (cluster: ClusterProcess, name: string): Promise<number> =>
    Number((await (await redisAt(cluster, 0)).call('ATOMIC.LOCK', name, name, '600000')).slice(1));
  const first = newCluster(1, 'unruled', '--sequences=[]');
  await first.start();
  await fenceOf(first, 'kept');
  const [location] = (await admin(first, 'backup', '--into=s3://backups/unruled')).split(': ');
  const lost = await fenceOf(first, 'lost');

  const second = newCluster(1, 'ruled', RULES.replace('orders', 'fence:'));
  const target = [`--data-path=${join(second.folder, '0')}`, '--restore-id=r'];
  expect(await admin(second, 'restore', `--from=${location ?? ''}`, ...target)).toContain('ready');
  await second.start();
  await take(second, 'unruled');
  expect(await fenceOf(second, 'next')).toBeGreaterThan(lost);
});

it('refuses the first range of a rule that can protect nothing, and serves the other rules', async () => {
  const rules = [
    { keyspace: 'default', prefix: 'bills:*' },
    { keyspace: 'shpo', prefix: 'orders' },
    { keyspace: 'default', prefix: 'orders' },
  ];
  const flag = `--sequences=${JSON.stringify(rules.map((each) => ({ ...each, step: 100 })))}`;
  const cluster = newCluster(1, 'useless', flag);
  await cluster.start();
  const into = '--into=s3://backups/useless';
  const taken = await cluster.atomic('admin', 'take_ranges', into, `--conf=${cluster.conf}`);
  const first = `${String(taken.code)}: ${taken.stderr}`;
  expect(taken.stdout).toMatch(/Granted 1 to \d+ to .*orders/);
  const { stderr: listed } = await cluster.atomic(
    'admin',
    'list_sequences',
    `--conf=${cluster.conf}`,
  );
  const second = await take(cluster, 'useless');
  for (const output of [first, second]) expect(output).toMatch(/^1: /);
  for (const output of [first, second, listed]) {
    expect(output).toContain('remove the *');
    expect(output).toContain('no user has that keyspace');
  }
  expect(await (await redisAt(cluster, 0)).call('INCR', 'orders')).toMatch(/^:\d+/);
});

it('closes a rule that is added after the restore of a backup from before the rule', async () => {
  let rules: string[] = [];
  const clusterOf = (id: string): ClusterProcess => {
    const cluster = new ClusterProcess({
      size: 1,
      resp: true,
      flagsOf: () => [`--cluster_id=${id}`, ...rules],
    });
    resources.defer(() => cluster.stop());
    return cluster;
  };
  const addRule = async (cluster: ClusterProcess): Promise<void> => {
    await cluster.kill(cluster.server(0));
    rules = [RULES];
    cluster.restart(cluster.server(0));
    await cluster.until('the group has the rule', async () =>
      (await admin(cluster, 'list_sequences')).includes('orders'),
    );
    rules = [];
  };
  const first = clusterOf('early');
  await first.start();
  await (await redisAt(first, 0)).call('INCR', 'orders');
  await admin(first, 'backup', '--into=s3://backups/early');
  await addRule(first);
  expect(await take(first, 'early')).toContain('Granted 1 to 101');

  const second = clusterOf('late');
  await admin(
    second,
    'restore',
    '--from=s3://backups/early',
    `--data-path=${join(second.folder, '0')}`,
    '--restore-id=r',
  );
  await second.start();
  expect(await (await redisAt(second, 0)).call('INCR', 'other')).toBe(':1\r\n');
  await addRule(second);
  const redis = await redisAt(second, 0);
  expect(await redis.call('INCR', 'orders')).toMatch(EXHAUSTED);
  await take(second, 'late');
  expect(await redis.call('INCR', 'orders')).toBe(':102\r\n');
});

it('closes its rules after a reset, and raises counters before the first write', async () => {
  const cluster = newCluster(3, 'reset');
  await cluster.start();
  await take(cluster, 'reset');
  const survivor = await cluster.leader();
  const redis = await redisAt(cluster, survivor.number);
  await loadLua(redis);
  const script = "return { redis.call('INCR', 'orders'), redis.call('INCR', 'invoices') }";
  expect(await redis.call('EVAL', script, '0')).toBe('*2\r\n:1\r\n:1\r\n');
  for (const server of cluster.servers) if (server !== survivor) await cluster.kill(server);

  using replica = new ReplicaClient({
    address: `127.0.0.1:${survivor.port}`,
    group: 'Atomic',
    authSecret: () => '',
  });
  await cluster.until('the survivor has stepped down', async () => {
    return (await replica.status({ linearizable: false, timeoutMs })).state !== 'LEADER';
  });
  const { term, lastLog, incarnation, lineage, peerId } = await replica.replica({
    verify: true,
    timeoutMs,
  });
  const step = { peerId, planHash: 'c0ffee0123456789' };
  const next = afterPlan(lineage, step.planHash);
  const expected = {
    expectedIncarnation: incarnation,
    expectedLineage: lineage,
    expectedLastLog: lastLog,
  };
  await replica.prepareReset(
    { ...step, ...expected, lineage: next, newPeers: [peerId], term: term + 100, lastLog },
    timeoutMs,
  );
  await replica.resetStep('commit', step, timeoutMs);
  const members = resources.use(new MembershipClient({ group: 'Atomic', conf: peerId, timeoutMs }));
  const raises = [{ keyspace: 'default', prefix: 'invoices', amount: '1000' }];
  await expect(members.prepareReopening(peerId, { lineage, raises })).rejects.toMatchObject({
    code: 'EINVAL',
  });
  const client = resources.use(
    connect({ servers: `127.0.0.1:${survivor.port}`, timeoutMs: 1_000 }),
  );
  await cluster.until('a write names the cause first', async () => {
    const message = await client.add('invoices').then(String, messageOf);
    return /^writes were rejected until the timeout: .*read-only/.test(message);
  });
  const checked = { lineage: next, raises, requireMatch: true };
  await members.prepareReopening(peerId, checked);
  for (const [keyspace, prefix] of [
    ['default', 'invoces'],
    ['shop', 'invoices'],
  ] as const) {
    const mistyped = [...raises, { keyspace, prefix, amount: '5' }];
    await expect(
      members.prepareReopening(peerId, { ...checked, raises: mistyped }),
    ).rejects.toMatchObject({
      code: 'EINVAL',
      message: expect.stringContaining(
        `no counter of keyspace ${keyspace} starts with "${prefix}"`,
      ),
    });
  }
  await cluster.kill(survivor);
  cluster.restart(survivor);
  await cluster.until('the survivor is reopened', () =>
    replica.resetStep('reopen', step, timeoutMs).then(
      () => true,
      () => false,
    ),
  );
  await cluster.serving(survivor);
  const again = await redisAt(cluster, survivor.number);
  await loadLua(again);
  expect(await again.call('EVAL', script, '0')).toMatch(EXHAUSTED);
  await take(cluster, 'reset');
  expect(await again.call('EVAL', script, '0')).toBe('*2\r\n:101\r\n:1002\r\n');
});

it('gives different ranges to commands that race', async () => {
  const clusters = [newCluster(1, 'one'), newCluster(1, 'other')];
  await Promise.all(clusters.map((cluster) => cluster.start()));
  const outputs = await Promise.all(
    [...clusters, ...clusters].map((cluster) => take(cluster, 'race')),
  );
  const ranges = outputs.flatMap((output) => output.match(/Granted \d+/g) ?? []);
  expect(outputs.filter((output) => /^[1-9]/.test(output))).toEqual([]);
  expect(new Set(ranges).size).toBe(Math.max(2, ranges.length));
});
