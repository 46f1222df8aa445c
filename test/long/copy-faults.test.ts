// `atomic copy` with sources that are incomplete or change, and with failures during a run.
import { expect } from '@jest/globals';
import { setTimeout } from 'node:timers/promises';
import { EXPIRY_TOLERANCE_MS } from '../../server/cli/copy/comparison.ts';
import { leasePort } from '../support/network/port-lease.ts';
import type { ClusterProcess } from '../support/processes/cluster-process.ts';
import { requires } from '../support/requires.ts';
import { copy, sideAt, startGroup, startRedis, type Side } from '../support/resp/copy-sides.ts';
import { PausingProxy } from '../support/resp/pausing-proxy.ts';
import type { Reference } from '../support/resp/reference-programs.ts';

const it = requires('valkey');
const KEYS = Array.from({ length: 1_500 }, (_, n) => `key:${n}`);
const EXPIRING = KEYS.map((key) => `SET ${key} 500 EX 86400`);

async function startSides(resources: AsyncDisposableStack, size = 1) {
  const [old, group] = [await startRedis(resources), await startGroup(resources, [], size)];
  return { old, group, proxy: resources.use(await PausingProxy.start(group.port)) };
}

/** An empty cluster of Redis or Valkey, whose files are in the folder of `group`. */
function clusterBeside(
  group: ClusterProcess,
  resources: AsyncDisposableStack,
  reference: Reference,
) {
  const nodes: Side[] = [];
  const addNode = async (slots: string): Promise<Side & { readonly id: string }> => {
    const bus = String(leasePort());
    const node = await startRedis(
      resources,
      [
        ...['--cluster-enabled', 'yes', '--cluster-port', bus],
        ...(reference === 'valkey' ? ['--cluster-databases', '2'] : []),
        ...['--cluster-config-file', `${group.folder}/${bus}.conf`],
        ...['--cluster-require-full-coverage', 'no'],
      ],
      reference,
    );
    await node.call(
      `CLUSTER ADDSLOTSRANGE ${slots}`,
      `CLUSTER SET-CONFIG-EPOCH ${nodes.length + 1}`,
    );
    for (const known of nodes) await known.call(`CLUSTER MEET 127.0.0.1 ${node.port} ${bus}`);
    nodes.push(node);
    return { ...node, id: await node.call('CLUSTER MYID') };
  };
  const onAll = (...commands: string[]) => Promise.all(nodes.map((node) => node.call(...commands)));
  const untilUp = () =>
    group.until('the cluster is up', async () =>
      (await onAll('CLUSTER INFO')).every((info) => /state:ok.*slots_ok:16384/.test(info)),
    );
  return { nodes, addNode, onAll, untilUp };
}

it('copies all primaries and databases of a cluster both ways, unless its slots move or are missing', async () => {
  await using resources = new AsyncDisposableStack();
  const { group, proxy } = await startSides(resources);
  const { addNode, onAll, untilUp } = clusterBeside(group.cluster, resources, 'valkey');
  const [first, second] = [await addNode('0 5000'), await addNode('5001 10000')];
  expect(await copy(3, first.url, group.url)).toContain('slots without a working primary');
  const third = await addNode('10001 16383');
  await untilUp();
  const keys = KEYS.slice(0, 300);
  await onAll(...keys.map((key) => `SET ${key} 500`), 'SELECT 1', String.raw`SET "{\xc3\xa4}b" 7`);
  const digests = await onAll('DEBUG DIGEST');
  expect(await copy(0, first.url, group.url)).toContain('301 verified');
  expect(await group.call(`MGET ${keys.join(' ')}`)).toBe(keys.map(() => '500').join(' '));
  await onAll('FLUSHALL');
  await copy(0, group.url, first.url);
  expect(await onAll('DEBUG DIGEST')).toEqual(digests);

  await second.call(`CLUSTER SETSLOT 5001 MIGRATING ${third.id}`);
  expect(await copy(3, first.url, group.url)).toContain('are moving');
  await second.call('CLUSTER SETSLOT 5001 STABLE');
  await group.call('DEL key:0');
  proxy.before('SET', () => onAll(`CLUSTER SETSLOT 5001 NODE ${third.id}`));
  expect(await copy(4, first.url, proxy.url)).toContain('slots have moved');
});

for (const reference of ['valkey', 'redis'] as const) {
  requires(reference)(
    `rejects a cluster of ${reference} during an atomic slot migration`,
    async () => {
      await using resources = new AsyncDisposableStack();
      const group = await startGroup(resources);
      const { nodes, addNode, untilUp } = clusterBeside(group.cluster, resources, reference);
      const [giver, taker] = [await addNode('0 16382'), await addNode('16383 16383')];
      await untilUp();
      // The migration stays in its snapshot. FLUSHALL ends that child process, which a kill would orphan.
      resources.defer(async () => {
        await giver.call('FLUSHALL');
      });
      await giver.call('SET a 1', 'SET b 1', 'CONFIG SET rdb-key-save-delay 600000000');
      await (reference === 'valkey'
        ? giver.call(`CLUSTER MIGRATESLOTS SLOTSRANGE 0 16000 NODE ${taker.id}`)
        : taker.call('CLUSTER MIGRATION IMPORT 0 16000'));
      await group.call('SET c 1');
      expect(await copy(3, giver.url, group.url)).toContain('are moving');
      expect(await copy(3, group.url, giver.url)).toContain('are moving');

      const cancel = reference === 'valkey' ? 'CANCELSLOTMIGRATIONS' : 'MIGRATION CANCEL ALL';
      for (const node of reference === 'valkey' ? [giver] : nodes.toReversed())
        await node.call(`CLUSTER ${cancel}`);
      expect(await copy(0, giver.url, group.url)).toContain('2 verified');
    },
  );
}

it('rejects a source that may be stale or hide keys', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group } = await startSides(resources);
  await old.call(
    'MSET a 1 b 1',
    'ACL SETUSER some on >p ~a +@all',
    'ACL SETUSER blind on >p ~* +@all -info',
  );
  for (const user of ['some', 'blind'])
    expect(await copy(3, old.url.replace('//', `//${user}:p@`), group.url)).toContain('NOPERM');
  expect(await copy(3, old.url, old.url)).toContain('neither side');
  await old.call(`REPLICAOF 127.0.0.1 ${leasePort()}`);
  expect(await copy(3, old.url, group.url)).toContain('is a replica');
});

it('explains swapped URLs, a wrong port and a wrong scheme', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group } = await startSides(resources);
  await old.call('SET a 1');
  const grpc = `127.0.0.1:${group.cluster.server(0).port}`;
  expect(await copy(3, group.url, old.url)).toContain('no key is selected');
  expect(await copy(3, old.url, `redis://${grpc}`)).toContain('give the Redis port');
  expect(await copy(2, old.url, `atomicraft://${grpc}`)).toContain('is for gRPC');
  expect(await copy(3, old.url, `rediss://127.0.0.1:${group.port}`)).toContain('does not use TLS');
});

it('skips no key because of a wrong database in a URL', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group } = await startSides(resources);
  await old.call('SET a 1');
  await group.call('SET b 1');
  for (const [from, to] of [
    [old, group],
    [group, old],
  ] as const) {
    const output = await copy(3, `${from.url}/0`, `${to.url}/16`, '--skip-unsupported');
    expect(output).toContain('name another database');
  }
});

it('rejects a second pattern or URL, which would replace the first', async () => {
  const url = 'redis://127.0.0.1:1';
  for (const flags of [['--match=*', '--match=b*'], [`--from=${url}/1`], [`--to=${url}/1`]])
    expect(await copy(2, url, url, ...flags)).toContain('is given twice');
});

it('fails if a writer was not stopped', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group, proxy } = await startSides(resources);
  const changes = [
    [old, ['INCR a'], 'source changed'],
    [old, ['DEL b'], 'source changed'],
    [old, ['PEXPIREAT b 4000000000001'], 'source changed'],
    [old, ['SELECT 5', 'SET new 1'], 'source changed'],
    [old, ['RPUSH list 1'], 'verification failed'],
    [group, ['SET a 9'], 'on both sides. The copy is incomplete'],
    [old, ['CONFIG SET maxmemory-policy allkeys-lru maxmemory 1'], 'evicted keys'],
  ] as const;
  for (const [side, commands, message] of changes) {
    await group.call('DEL a b');
    await old.call('FLUSHALL', 'SET a 1', 'SET b 1 PXAT 4000000000000');
    proxy.before('SET', () => side.call(...commands));
    expect(await copy(4, old.url, proxy.url)).toContain(message);
  }
});

it('does not take expiry for a change, in either direction', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group, proxy } = await startSides(resources);
  for (const [from, to] of [
    [old, group],
    [group, old],
  ] as const) {
    const key = (n: number): string => `${from.port}:${n}`;
    await from.call(`SET ${key(-1)} 1`, ...KEYS.map((_, n) => `SET ${key(n)} 1 PX ${1 + 5 * n}`));
    proxy.targetPort = to.port;
    proxy.before('SET', () =>
      group.cluster.until(
        'keys expire',
        async () => (await from.call(`EXISTS ${key(600)}`)) === '0',
      ),
    );
    await copy(0, from.url, proxy.url, `--match=${from.port}:*`);
  }
});

it('accepts keys that keep expiring slightly earlier at the target, as after a failover', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group } = await startSides(resources);
  const expiringFrom = (timeMs: number): string[] =>
    KEYS.map((key, n) => `SET ${key} 1 PXAT ${timeMs + 10 * n}`);
  const now = Date.now();
  await group.call(...expiringFrom(now + 800));
  await old.call(...expiringFrom(now));
  await copy(0, group.url, old.url);
});

it('needs a database in the URL if the source does not list them', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group, proxy } = await startSides(resources);
  await old.call('SET a 1', 'SELECT 1', 'SET b 1');
  proxy.targetPort = old.port;
  proxy.rewrite = (bytes) => bytes.replace('keyspace', 'withheld');
  expect(await copy(3, proxy.url, group.url)).toContain('does not list its databases');
  expect(await copy(0, `${proxy.url}/1`, group.url)).toContain('1 verified');
});

it('completes a copy that was killed', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group, proxy } = await startSides(resources);
  await old.call(...EXPIRING);
  const run = group.cluster.inBackground('copy', '--from', old.url, '--to', proxy.url);
  proxy.afterFirstWrites(() => Promise.resolve(run.child.kill('SIGKILL')));
  await run.ended;
  const written = Number(await group.call('DBSIZE'));
  expect(written).toBeGreaterThan(0);
  expect(written).toBeLessThan(KEYS.length);
  await copy(0, old.url, group.url);
  expect(await group.call('INFO keyspace')).toContain('keys=1500,expires=1500');
});

it('names slow writes as a cause if they keep shifting the TTLs', async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group, proxy } = await startSides(resources);
  await old.call('SET a 1 EX 86400');
  const delay = (): Promise<void> => {
    proxy.before('PEXPIRE', delay);
    return setTimeout(3 * EXPIRY_TOLERANCE_MS);
  };
  proxy.before('SET', delay);
  expect(await copy(4, old.url, proxy.url)).toContain('writes take over 1000 ms');
  await copy(0, old.url, group.url);
});

it("continues through a leader's failure, in either direction", async () => {
  await using resources = new AsyncDisposableStack();
  const { old, group, proxy } = await startSides(resources, 3);
  const { cluster } = group;
  const back = await startRedis(resources);
  await old.call('SELECT 3', ...EXPIRING);
  let kills = 0;
  const killLeader = async (): Promise<void> => {
    const leader = await cluster.leader();
    proxy.targetPort = cluster.server((leader.number + 1) % 3).respPort;
    await cluster.kill(leader);
    cluster.restart(leader);
    kills++;
  };
  proxy.targetPort = (await cluster.leader()).respPort;
  proxy.afterFirstWrites(killLeader);
  await copy(0, old.url, proxy.url);
  expect(await sideAt(proxy.targetPort).call('SELECT 3', 'DBSIZE')).toBe('1500');

  using beforeBack = await PausingProxy.start(back.port);
  beforeBack.before('SET', killLeader);
  await copy(0, proxy.url, beforeBack.url);
  expect([kills, await back.call('DEBUG DIGEST')]).toEqual([2, await old.call('DEBUG DIGEST')]);
});
