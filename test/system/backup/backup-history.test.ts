import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { connect } from '../../../client/index.ts';
import { jobResultSchema } from '../../../common/backup/job-result.ts';
import { INT64_MAX } from '../../../common/counters/operation.ts';
import { readManifest } from '../../../server/backup/backup.ts';
import { directoryFolder } from '../../../server/backup/directory-store.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

let cluster: ClusterProcess;

beforeAll(async () => {
  cluster = new ClusterProcess({ size: 1, flags: ['--cluster_id=shop'] });
  await cluster.start();
});

afterAll(() => cluster.stop());

const pathOf = (name: string): string => join(cluster.folder, name);
const findNewest = () => cluster.atomic('admin', 'find_backup', `--from=${pathOf('backups')}`);

async function backUp(...flags: string[]) {
  const paths = [`--into=${pathOf('backups')}`, `--termination-log=${pathOf('result')}`];
  await cluster.atomic('admin', 'backup', `--conf=${cluster.conf}`, ...paths, ...flags);
  const result = jobResultSchema.parse(JSON.parse(readFileSync(pathOf('result'), 'utf8')));
  if (!result.ok) throw new Error(result.message);
  return result;
}

async function write(entries: number): Promise<void> {
  await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
  for (let entry = 1; entry <= entries; entry++) await client.exchange('stock', BigInt(entry));
}

async function copyWhileStopped(from: string, to: string): Promise<void> {
  const server = cluster.server(0);
  await cluster.kill(server, 'SIGTERM');
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true });
  cluster.restart(server);
  await cluster.serving(server);
}

it('names the backup that an older volume lacks, after it has passed that index in the same term', async () => {
  const { dataPath } = cluster.server(0);
  await write(7);
  const common = await backUp();
  await copyWhileStopped(dataPath, pathOf('snapshot'));
  await write(3);
  const lost = await backUp();
  expect(lost.warnings).toEqual([]);

  await copyWhileStopped(pathOf('snapshot'), dataPath);
  await write(lost.index);
  const disputed = await backUp('--keep=1');
  expect(disputed.index).toBeGreaterThan(lost.index);
  expect(disputed.missingBackup).toBe(basename(lost.location));
  const remaining = () => [common, lost, disputed].filter(({ location }) => existsSync(location));
  expect(remaining()).toHaveLength(3);
  expect(await findNewest()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('diverged'),
  });

  const abandon = `--abandon=${basename(lost.location)}`;
  expect(disputed.warnings[0]?.split(' ').at(-1)).toBe(abandon);
  const chosen = await backUp('--keep=1', abandon);
  expect(chosen.warnings).toEqual([]);
  expect(remaining()).toEqual([lost]);
  expect((await findNewest()).stdout.trim()).toBe(chosen.location);
});

it('keeps backups on demand, which their manifests or the operator identify', async () => {
  const into = `--into=${pathOf('on-demand')}`;
  const taken = [await backUp(into, '--on-demand'), await backUp(into), await backUp(into)];
  const unmarked = basename(taken[1]?.location ?? '');
  await backUp(into, '--keep=1', `--on-demand-names=other,${unmarked}`);
  expect(taken.map(({ location }) => existsSync(location))).toEqual([true, true, false]);
});

it('starts a new cluster with a takeover code only from a destination that has an owner', async () => {
  const [moved, typo] = [pathOf('moved'), pathOf('movde')];
  await backUp(`--into=${moved}`, '--owner=old/shop');
  const { stdout } = await cluster.atomic('admin', 'get_owner', `--from=${moved}`);
  const takeover = ['--owner=new/shop', `--take-over-from=${/\S+@\w+/.exec(stdout)?.[0] ?? ''}`];
  const restore = ['restore', '--if-present', `--data-path=${pathOf('new')}`, '--restore-id=a'];
  const raise = ['--raise=[{"keyspace":"a","prefix":"","amount":1}]', '--cluster-id=new'];
  for (const args of [
    ['check_destination', `--from=${typo}`],
    [...restore, `--from=${typo}`],
    [...restore, ...raise, `--from=${moved}`, `--into=${typo}`],
    [...restore, ...raise, `--from=${typo}`, `--into=${moved}`],
  ]) {
    expect(await cluster.atomic('admin', ...args, ...takeover)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`${typo} has no owner`),
    });
  }
  expect(existsSync(typo)).toBe(false);
  const unknownKeyspace = [...restore, ...raise, `--from=${moved}`, `--into=${moved}`, ...takeover];
  expect((await cluster.atomic('admin', ...unknownKeyspace)).stderr).toContain(
    'keyspaces: default',
  );
  expect((await cluster.atomic('admin', 'get_owner', `--from=${moved}`)).stdout).toBe(stdout);
  expect(await cluster.atomic('admin', ...restore, `--from=${moved}`, ...takeover)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('ready to start'),
  });

  // A running cluster keeps the code when it gets another destination, and so may its rebuild.
  const into = ['backup', `--conf=${cluster.conf}`, `--into=${pathOf('later')}`, ...takeover];
  expect((await cluster.atomic('admin', ...into)).stderr).toContain('had no owner');
  const { location } = await backUp(`--into=${pathOf('later')}`, ...takeover);
  const rebuild = [...restore, `--from=${pathOf('later')}`, `--data-path=${pathOf('again')}`];
  expect((await cluster.atomic('admin', ...rebuild, ...takeover)).stdout).toContain(location);
});

it('restores the pending raises of the backup that records a choice', async () => {
  {
    await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    await client.exchange('stock', 7n);
    await client.exchange('stock-max', INT64_MAX - 1n);
  }
  const { lineage = '' } = await readManifest(directoryFolder((await backUp()).location));
  const raises = JSON.stringify([{ keyspace: 'default', prefix: 'stock', amount: 100 }]);
  await backUp(`--choose-lineage=${lineage}`, `--pending-raises=${raises}`);

  const paths = [`--from=${pathOf('backups')}`, `--data-path=${pathOf('rebuilt')}`];
  await cluster.atomic('admin', 'restore', ...paths, '--restore-id=rebuilt');
  await copyWhileStopped(pathOf('rebuilt'), cluster.server(0).dataPath);
  await using rebuilt = connect({ servers: cluster.conf, timeoutMs: 60_000 });
  expect([await rebuilt.get('stock'), await rebuilt.get('stock-max')]).toEqual([107n, INT64_MAX]);
});
