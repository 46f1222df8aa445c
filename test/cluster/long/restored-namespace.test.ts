// A namespace is restored with volume snapshots that are older than its last backup. Each test
// continues where the one before it has ended.
import { describe, expect } from '@jest/globals';
import { basename } from 'node:path';
import {
  createNamespace,
  deleteNamespace,
  it,
  plugin,
  s3Location,
  setUpBackupTests,
  storedKeys,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { kubectl } from '../support/kubectl.ts';
import { LOAD_POD, startLoadPod } from '../support/load.ts';
import { saveNamespace } from '../support/namespace-restore.ts';
import { RecoveriesUnderTest } from '../support/recoveries-under-test.ts';
import { stepsOf } from '../support/steps.ts';
import { DATA_LOSS } from '../../../operator/api/conditions/recorded-problems.ts';

const PREFIX = 'restored-namespace';
const CA_FILE = '/tmp/ca.crt';

const cluster = new ClusterUnderTest('restored-namespace');
const backups = new BackupsUnderTest(cluster);
const recoveries = new RecoveriesUnderTest(cluster);
const step = stepsOf(it);

/** The user's Secret from before the restore. */
let secret = { url: '', ca: '' };
/** The stored name of the backup whose writes the restored volumes lack. */
let missing = '';
let lastOrder = 0;

setUpBackupTests();

async function create(): Promise<void> {
  await createNamespace(cluster);
  await cluster.apply({
    replicas: 3,
    allowAnonymous: false,
    tls: {},
    users: [{ name: 'shop' }],
    backup: { destination: s3Location(PREFIX), retention: { count: 1 } },
    bootstrap: { policy: 'RestoreIfPresent' },
    sequences: [{ keyspace: 'shop', prefix: 'orders', step: 1_000_000 }],
  });
  await cluster.ready(3);
  await cluster.usersApplied();
  await cluster.isBackedUp();
}

const asAdmin = (...args: string[]) => cluster.operation('counters-0', ...args, '--keyspace=shop');
const withOldSecret = (...args: string[]) =>
  cluster.operation(LOAD_POD, ...args, `--url=${secret.url}`, `--tls-ca-file=${CA_FILE}`);

/** Checks the stock, and that the sequence continues above all its numbers. */
async function expectData(call: typeof asAdmin, stock: string): Promise<void> {
  let order = NaN;
  // A sequence is closed until its next range.
  await cluster.eventually('an order gets a number', async () => {
    order = Number(await call('add', 'orders', '100').catch(() => NaN));
    return !Number.isNaN(order);
  });
  expect(order - 100).toBeGreaterThanOrEqual(lastOrder);
  lastOrder = order;
  expect(await call('get', 'stock')).toBe(stock);
}

async function storedBackups(): Promise<string[]> {
  const manifests = (await storedKeys(PREFIX)).filter((key) => key.endsWith('/manifest.json'));
  return manifests.map((key) => key.split('/').at(-2) ?? '');
}

/** Snapshots the volumes at a stock of 7, backs up at 3, and restores the namespace. */
async function restoreOlderVolumes(): Promise<void> {
  const url = await cluster.credential('shop', 'grpc-uri');
  secret = { url, ca: await cluster.credential('shop', 'ca.crt') };
  const restore = await saveNamespace(cluster, { volumes: 'snapshot' });
  await asAdmin('exchange', 'stock', '3');
  await expectData(asAdmin, '3');
  missing = basename((await backups.take('at-three')).location?.s3?.url ?? '');
  await restore();

  await cluster.eventually('the conflict names the backup', async () =>
    (await cluster.problem('HistoryConflict')).includes(missing),
  );
  expect(await cluster.problem('HistoryConflict')).not.toBe('');
  expect(await cluster.condition('Stalled')).toBe('True/HistoryConflict');
  const phases = await cluster.kubectl(
    'get',
    'atomicbackups',
    '-o=jsonpath={range .items[*]}{.status.phase}/{.status.conditions[?(@.type=="Complete")].reason} {end}',
  );
  expect(phases).toContain('Complete/Restored');
  expect(phases).not.toContain('Failed/Restored');
  await startLoadPod(cluster);
  const save = `printf %s "$1" >${CA_FILE}`;
  await cluster.kubectl('exec', LOAD_POD, '--', 'sh', '-c', save, 'sh', secret.ca);
  await expectData(withOldSecret, '7');
}

async function expectRebuild(stock: string): Promise<void> {
  await deleteNamespace(cluster);
  await create();
  await expectData(asAdmin, stock);
  expect(await cluster.problem(...DATA_LOSS)).toBe('');
}

describe('a namespace that is restored with older volumes', () => {
  step('names the backup whose writes are missing', async () => {
    await create();
    await asAdmin('exchange', 'stock', '7');
    await expectData(asAdmin, '7');
    await restoreOlderVolumes();
  });

  step('is still backed up, and deletes no backup', async () => {
    const before = await storedBackups();
    expect(await backups.take('undecided')).toMatchObject({ missingBackup: missing });
    expect(await storedBackups()).toEqual(expect.arrayContaining([...before, missing]));
  });

  step('keeps the present data after the command in its status', async () => {
    const message = await cluster.problem('HistoryConflict');
    const [command = ''] = /annotate .*accept-history=\w+/.exec(message) ?? [];
    await kubectl(...command.split(' '));
    await cluster.eventually('a backup has recorded the choice', async () => {
      const last = (await cluster.status()).backup?.lastComplete;
      return last !== undefined && last.missingBackup === undefined;
    });
    await cluster.ready(3);
    await expectData(withOldSecret, '7');
    await backups.take('decided');
    // The abandoned backup, the one with the choice, and the two later ones on demand.
    const stored = await storedBackups();
    expect([stored[0], stored.length]).toEqual([missing, 4]);
  });

  step('is rebuilt with that data', () => expectRebuild('7'));

  step('names the backup after a second restore', restoreOlderVolumes);

  step('takes that backup in a recovery', async () => {
    await plugin(cluster, 'recover', 'plan', cluster.name, '--from-backup', missing);
    const name = await recoveries.waitForActive();
    await recoveries.approve(name, await recoveries.waitForPlan(name));
    await recoveries.waitForState(name, 'ReadOnly');
    await recoveries.patchSpec(name, { resolution: 'Reopen' });
    await recoveries.waitForState(name, 'Completed');
    await cluster.ready(3);
    await expectData(withOldSecret, '3');
    expect(await cluster.problem(...DATA_LOSS)).toBe('');
  });

  step('is rebuilt with the recovered data', () => expectRebuild('3'));
});
