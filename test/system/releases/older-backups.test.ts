// A destination whose newest backup has a format that this version does not read.
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, afterEach, expect } from '@jest/globals';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { env } from 'node:process';
import { connect } from '../../../client/index.ts';
import { jobResultSchema, type JobResult } from '../../../common/backup/job-result.ts';
import { OlderFormatError } from '../../../common/files/older-format.ts';
import { sealedJson } from '../../../common/files/sealed-json.ts';
import { openLocation } from '../../../server/backup/location.ts';
import { saveSample } from '../../support/backup/backup-samples.ts';
import { S3Server } from '../../support/backup/s3-server.ts';
import { ClusterProcess, runProgram } from '../../support/processes/cluster-process.ts';
import { MIGRATED_FIXTURES } from '../../support/releases/fixtures.ts';
import { requires } from '../../support/requires.ts';

const Bucket = 'backups';
const FIXTURE = MIGRATED_FIXTURES[1].backup;
/** The cluster ID and the time are those in the fixture's manifest. */
const OLDER = 'fixture/20270108T074207Z-older';
const SOURCE = {
  clusterId: 'fixture',
  group: 'Atomic',
  lastIncludedTerm: 1,
};
const RANGE_END = 5_000;
const timeoutMs = 60_000;

let starting: Promise<S3Server> | undefined;
let resources = new AsyncDisposableStack();
let s3: S3;
let prefix = '';
let destination = '';
let tests = 0;

/** Gives a test its own destination, with the older backup, a readable one before it, and a range. */
function it(name: string, test: () => Promise<void>): void {
  requires('weed')(name, async () => {
    Object.assign(env, (await (starting ??= S3Server.start())).env);
    s3 = new S3({ forcePathStyle: true });
    resources.defer(() => {
      s3.destroy();
    });
    prefix = `older-${++tests}`;
    destination = `s3://${Bucket}/${prefix}`;
    using location = await openLocation(destination, {});
    await saveSample(location.folder.child('fixture'), '2026-12-01', SOURCE);
    for (const file of ['counters.bin', 'manifest.json']) {
      await put(`${OLDER}/${file}`, readFileSync(join(FIXTURE, file)));
    }
    const ends = [{ keyspace: 'default', prefix: 'orders', to: String(RANGE_END), token: 'a' }];
    await put('sequences/default/000000000001.json', sealedJson({ format: 1, ends }));
    await test();
  });
}

afterEach(async () => {
  await resources.disposeAsync();
  resources = new AsyncDisposableStack();
});

afterAll(async () => (await starting)?.stop());

async function put(key: string, Body: Uint8Array): Promise<void> {
  await s3.putObject({ Bucket, Key: `${prefix}/${key}`, Body });
}

async function storedKeys(): Promise<string[]> {
  const { Contents = [] } = await s3.listObjectsV2({ Bucket, Prefix: prefix });
  return Contents.map(({ Key = '' }) => Key);
}

function newCluster(clusterId: string, ...more: string[]) {
  const flags = [`--cluster_id=${clusterId}`, ...more];
  const cluster = new ClusterProcess({ size: 1, electionTimeoutMs: 500, flags });
  resources.defer(() => cluster.stop());
  const dataPath = join(cluster.folder, '0');
  /** Runs an admin command as a Job does. */
  const job = async (args: readonly string[]): Promise<JobResult> => {
    const log = join(cluster.folder, 'termination-log');
    await runProgram('server/cli/main.ts', ['admin', ...args, `--termination-log=${log}`]);
    return jobResultSchema.parse(JSON.parse(readFileSync(log, 'utf8')));
  };
  const ids = [`--restore-id=${clusterId}`, `--cluster-id=${clusterId}`];
  const restore = ['restore', `--from=${destination}`, `--data-path=${dataPath}`, ...ids];
  const backup = ['backup', `--conf=${cluster.conf}`, `--into=${destination}`];
  return { cluster, dataPath, job, restore, backup };
}

it('refuses to restore it, selects no other backup and changes nothing', async () => {
  const { dataPath, job, restore } = newCluster('new');
  const before = await storedKeys();
  const raise = ['--raise=[{"keyspace":"default","prefix":"","amount":1}]', '--owner=shop/new'];
  const find = ['find_backup', `--from=${destination}`];
  for (const args of [
    restore,
    [...restore, '--if-present', '--owner=shop/new'],
    [...restore, ...raise, `--into=${destination}`],
    [...restore, ...raise, `--into=${destination}-other`],
    [...find, '--if-present'],
    [...find, '--select=2027-01-09T00:00:00Z'],
  ]) {
    const { message } = new OlderFormatError(`the backup ${destination}/${OLDER}`);
    expect({ args, ...(await job(args)) }).toEqual({ args, ok: false, reason: 'Failed', message });
    expect({ args, keys: await storedKeys() }).toEqual({ args, keys: before });
    expect(existsSync(dataPath)).toBe(false);
  }
  expect(await job(['check_destination', `--from=${destination}`])).toMatchObject({
    reason: 'TargetNotEmpty',
    newest: `${destination}/${OLDER}`,
  });
});

it('is reported as corrupt if it was altered', async () => {
  const { job, restore } = newCluster('new');
  await put(`${OLDER}/counters.bin`, readFileSync(join(FIXTURE, 'counters.bin')).subarray(0, -1));
  expect(await job(restore)).toMatchObject({ reason: 'Corrupt' });
});

it('keeps its ranges for a group that starts empty', async () => {
  const rules = '--sequences=[{"keyspace":"default","prefix":"orders","step":100}]';
  const { cluster, job } = newCluster('new', rules);
  await cluster.start();
  await using client = connect({ servers: cluster.conf, timeoutMs });
  await client.add('other');
  await cluster.until('the rule has a range', async () => {
    const taken = await job(['take_ranges', `--conf=${cluster.conf}`, `--into=${destination}`]);
    return taken.ok && taken.warnings.length === 0;
  });
  expect((await client.add('orders')).value).toBeGreaterThan(BigInt(RANGE_END));
});

it('blocks no new backup of its cluster, and counts as a backup for retention', async () => {
  const { cluster, job, backup } = newCluster('fixture');
  await cluster.start();
  const before = await storedKeys();
  expect(await job([...backup, '--keep=1'])).toMatchObject({
    ok: true,
    warnings: [expect.stringContaining(`retention keeps ${destination}/${OLDER}`)],
  });
  expect(await storedKeys()).toEqual(expect.arrayContaining(before));
});
