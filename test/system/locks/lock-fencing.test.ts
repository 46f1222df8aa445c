// Fencing numbers rise across every loss of their counter, because they follow the clock.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { cpSync, rmSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { MembershipClient } from '../../../client/admin/index.ts';
import { connect } from '../../../client/index.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const SCRIPT = "return tostring(redis.call('ATOMIC.LOCK', ARGV[1], ARGV[1], 600000))";

let cluster: ClusterProcess;
let names = 0;
let highest = 0;

beforeEach(async () => {
  cluster = new ClusterProcess({ size: 1, resp: true });
  await cluster.start();
  highest = 0;
});
afterEach(() => cluster.stop());

/** Takes a new lock, and checks that its number is above all earlier ones. */
async function expectRise(way: 'command' | 'wait' | 'script' = 'command'): Promise<void> {
  using redis = await RawClient.connect(cluster.server(0).respPort);
  const name = `lock-${++names}`;
  const lock = ['ATOMIC.LOCK', name, name, '600000'];
  const ways = {
    command: lock,
    wait: [...lock, 'WAIT', '9000'],
    script: ['EVAL', SCRIPT, '0', name],
  };
  let reply = '';
  await cluster.until('it has a result', async () => {
    reply = await redis.call(...ways[way]);
    return !/^-ERR (not applied|outcome unknown)/.test(reply);
  });
  const fence = Number(/(?:^:|\n)(\d+)\r\n$/.exec(reply)?.[1]);
  expect(fence).toBeGreaterThan(highest);
  highest = fence;
}

async function admin(...args: string[]): Promise<void> {
  const { code, stderr } = await cluster.atomic('admin', ...args, `--conf=${cluster.conf}`);
  expect(code === 0 ? '' : stderr).toBe('');
}

/** Restarts the server on what `fill` puts in place of its data. */
async function replaceData(fill: (dataPath: string) => unknown, flags: string[] = []) {
  const server = cluster.server(0);
  await cluster.kill(server);
  rmSync(server.dataPath, { recursive: true });
  await fill(server.dataPath);
  cluster.restart(server, flags);
  await cluster.serving(server);
}

it('continues above an older copy of the volume, a restore and a new empty group', async () => {
  const copy = join(cluster.folder, 'copy');
  await expectRise();
  const backup = join(cluster.folder, 'backup');
  await admin('backup', `--to=${backup}`);
  cluster.server(0).child.kill('SIGSTOP');
  cpSync(cluster.server(0).dataPath, copy, { recursive: true });
  cluster.server(0).child.kill('SIGCONT');
  await expectRise();

  await replaceData((path) => cp(copy, path, { recursive: true }));
  await expectRise('script');
  await replaceData((path) =>
    admin('restore', `--from=${backup}`, `--data-path=${path}`, '--restore-id=r'),
  );
  await expectRise('wait');
  await replaceData(() => undefined, ['--initial-state=new']);
  await expectRise();
});

it('continues in a new group with a rule, also if its first range is granted by hand', async () => {
  await expectRise();
  const rule = { keyspace: 'default', prefix: 'fence:', step: 100 };
  const flags = ['--initial-state=new', `--sequences=${JSON.stringify([rule])}`];
  await replaceData(() => undefined, flags);
  const grant = ['grant_range', '--keyspace=default', '--prefix=fence:', '--from=0'];
  const { stderr } = await cluster.atomic('admin', ...grant, '--to=9', `--conf=${cluster.conf}`);
  const [, suggested = ''] = /follow the clock.*(--to=\d+)/.exec(stderr) ?? [];
  await admin(...grant, suggested);
  await expectRise();
});

it('continues above a deleted keyspace, also with grants that race the deletion', async () => {
  await using group = new MembershipClient({ group: 'Atomic', conf: cluster.conf });
  for (const way of ['command', 'wait', 'script'] as const) {
    await expectRise(way);
    const progress = { isDeleted: false };
    const deleting = group.deleteKeyspace('default').finally(() => (progress.isDeleted = true));
    while (!progress.isDeleted) await expectRise(way);
    await deleting;
    await expectRise(way);
  }
});

it('continues above the grants that reset_peer has lost', async () => {
  await cluster.stop();
  cluster = new ClusterProcess({ size: 3, resp: true });
  await cluster.start();
  const survivor = cluster.server(0);
  await expectRise();
  await cluster.kill(survivor);
  using redis = await RawClient.connect(cluster.server(1).respPort);
  await cluster.until('the others grant a lock', async () => {
    highest = Number((await redis.call('ATOMIC.LOCK', 'lost', 'lost', '600000')).slice(1));
    return highest > 0;
  });
  await Promise.all(cluster.servers.map((server) => cluster.kill(server)));

  cluster.restart(survivor);
  const reset = ['reset_peer', '--group=Atomic', `--peer=${survivor.peer}`];
  await cluster.until(
    'it listens',
    async () => (await cluster.probe(survivor, '/readyz')) !== undefined,
  );
  expect(await cluster.atomic('admin', ...reset, `--new-peers=${survivor.peer}`)).toMatchObject({
    code: 0,
  });
  await cluster.serving(survivor);
  await expectRise();
});

it('fails the first lock as memoryFull if its counter does not fit', async () => {
  await cluster.stop();
  cluster = new ClusterProcess({ size: 1, flags: ['--memory_budget_mib=1'] });
  await cluster.start();
  await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
  for (const length of [500, 0]) {
    const fill = (_: unknown, at: number) => client.add(`fill:${at}`.padEnd(length));
    await Promise.allSettled(Array.from({ length: 2_500 }, fill));
  }
  await expect(client.lock('full')).rejects.toMatchObject({ code: 'memoryFull' });
});
