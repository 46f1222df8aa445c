// Bad input and faults during backups and restores.
import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { describe, expect } from '@jest/globals';
import type { BackupLocation } from '../../../../operator/api/cluster/backup-spec.ts';
import {
  applyCredentials,
  createNamespace,
  it,
  MINUTES,
  s3Location,
  setUpBackupTests,
  storage,
  storedKeys,
} from '../../support/backup-fixture.ts';
import { BackupsUnderTest } from '../../support/backups-under-test.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { killOperator } from '../../support/installed-operator.ts';
import { killContainers } from '../../support/kill-containers.ts';
import { kubectlError } from '../../support/kubectl.ts';
import { Workload } from '../../support/workload.ts';

const NAMESPACE = 'backup-faults';
const DATA = { created: 3_000, total: 0 };
/** A backup reads its data back after the upload and before it writes the manifest. */
const READ_DATA = /^GET \S+\/counters\.bin/;
const WRONG_CREDENTIALS = { AWS_ACCESS_KEY_ID: 'admin', AWS_SECRET_ACCESS_KEY: 'wrong' };

const cluster = new ClusterUnderTest(NAMESPACE);
const backups = new BackupsUnderTest(cluster);
const workload = new Workload(NAMESPACE);

setUpBackupTests(async () => {
  await createNamespace(cluster);
  await workload.start();
  await cluster.apply({ replicas: 3 });
  await cluster.ready(3);
  await workload.fill(cluster, DATA.created);
}, NAMESPACE);

/** Runs `start`, and then `fault` while a Job waits for the response to a request. */
async function interrupt(
  request: RegExp,
  start: () => Promise<void>,
  fault: () => Promise<void>,
): Promise<void> {
  const hold = storage().gateway.hold(request);
  try {
    await start();
    await cluster.eventually(`a Job sends ${String(request)}`, () => {
      return Promise.resolve(hold.isReached());
    });
    await fault();
  } finally {
    hold.release();
  }
}

const killJob = (): Promise<void> => killContainers(NAMESPACE, 'batch.kubernetes.io/job-name');

async function manifestsIn(prefix: string): Promise<readonly string[]> {
  return (await storedKeys(prefix)).filter((key) => key.endsWith('/manifest.json'));
}

const withSecret = ({ s3 }: ReturnType<typeof s3Location>, secretName: string): BackupLocation => ({
  s3: { ...s3, secretName },
});

describe('a backup', () => {
  it(
    'fails with the cause if the credentials are wrong',
    async () => {
      await applyCredentials(NAMESPACE, 'wrong', WRONG_CREDENTIALS);
      await backups.create('denied', withSecret(s3Location('denied'), 'wrong'));
      await backups.waitForReport('denied', /^AccessDenied: .*AWS_SECRET_ACCESS_KEY/);
      await backups.waitForPhase('denied', 'Failed');
    },
    10 * MINUTES,
  );

  it(
    'fails with the cause if the bucket does not exist, and does not create it',
    async () => {
      await backups.create('mistyped', s3Location('daily', 'bakcups'));
      await backups.waitForReport('mistyped', /^NotFound: .*bakcups/);
      await backups.waitForPhase('mistyped', 'Failed');
    },
    10 * MINUTES,
  );

  it(
    'names a missing Secret, and continues when it is created',
    async () => {
      await backups.create('late', withSecret(s3Location('late'), 'late'));
      await backups.waitForReport('late', /secret "late" not found/);
      await applyCredentials(NAMESPACE, 'late', storage().server.credentials);
      await backups.waitForPhase('late', 'Complete');
    },
    10 * MINUTES,
  );

  it(
    'is repeated if its Job is killed, and the first attempt does not look complete',
    async () => {
      const destination = s3Location('killed');
      await interrupt(
        READ_DATA,
        () => backups.create('killed', destination),
        async () => {
          expect(await storedKeys('killed')).toEqual([expect.stringMatching(/counters\.bin$/)]);
          await killJob();
        },
      );
      const { location } = await backups.waitForPhase('killed', 'Complete');
      const manifests = await manifestsIn('killed');
      expect(manifests.map((key) => `s3://backups/${key}`)).toEqual([
        `${location?.s3?.url ?? ''}/manifest.json`,
      ]);
    },
    10 * MINUTES,
  );

  it(
    'completes once if the operator is killed',
    async () => {
      await interrupt(
        READ_DATA,
        () => backups.create('orphan', s3Location('orphan')),
        () => killOperator(NAMESPACE),
      );
      await backups.waitForPhase('orphan', 'Complete');
      expect(await manifestsIn('orphan')).toHaveLength(1);
    },
    10 * MINUTES,
  );

  it(
    'completes if the leader stops responding',
    async () => {
      const leader = await cluster.leader();
      await cluster.kill(leader, 'STOP');
      try {
        const { counters } = await backups.take('failover', s3Location('failover'));
        expect(counters).toBe(DATA.created);
      } finally {
        await cluster.kill(leader, 'KILL');
      }
      await cluster.ready(3);
    },
    10 * MINUTES,
  );

  it(
    'stays in the bucket when its AtomicBackup is deleted',
    async () => {
      await backups.take('deleted', s3Location('deleted'));
      await cluster.kubectl('delete', 'atomicbackup', 'deleted', '--cascade=foreground');
      expect(await manifestsIn('deleted')).toHaveLength(1);
    },
    10 * MINUTES,
  );
});

describe('an invalid schedule', () => {
  it(
    'stalls the cluster, which keeps serving',
    async () => {
      const backup = { destination: s3Location('never'), schedule: '61 * * * *', suspend: true };
      await cluster.patch({ backup });
      await cluster.hasProblem('BackupSettingsInvalid');
      expect(await cluster.problem('BackupSettingsInvalid')).toContain('61');
      expect(await cluster.condition('Stalled')).toBe('True/SettingNotApplied');
      expect(await cluster.condition('Available')).toBe('True/Leader');
      await cluster.patch({ backup: null });
      await cluster.ready(3);
    },
    10 * MINUTES,
  );
});

describe('a restore', () => {
  const restore = (target: ClusterUnderTest, location: BackupLocation): Promise<void> =>
    target.apply({ replicas: 1, bootstrap: { restoreFrom: { location } } });

  async function expectStalled(target: ClusterUnderTest, reason: string): Promise<void> {
    await target.restoreIs(reason);
    expect(await target.condition('Stalled')).toBe('True/RestoreFailed');
    expect(await target.condition('Ready')).toMatch(/^False/);
    expect(await target.pod(0)).toBeUndefined();
    process.stderr.write(`${reason}: ${await target.problem('RestoreFailed')}\n`);
  }

  async function expectRestored(target: ClusterUnderTest): Promise<void> {
    await target.ready(1);
    await workload.expectData(target, DATA);
    await target.kubectl('delete', 'ac', target.name);
  }

  /** Takes a backup and replaces its data. */
  async function takeAltered(name: string, alter: (data: Uint8Array) => Uint8Array): Promise<void> {
    await backups.take(name, s3Location(name));
    const { client, bucket } = storage().server;
    const key = (await storedKeys(name)).find((one) => one.endsWith('/counters.bin'));
    const object = { Bucket: bucket, Key: key };
    const { Body } = await client.send(new GetObjectCommand(object));
    const data = (await Body?.transformToByteArray()) ?? new Uint8Array();
    await client.send(new PutObjectCommand({ ...object, Body: alter(data) }));
  }

  it(
    'starts no member from a truncated, altered or missing backup',
    async () => {
      await takeAltered('truncated', (data) => data.subarray(0, data.length - 100));
      await takeAltered('altered', (data) => data.map((byte, at) => (at === 999 ? ~byte : byte)));
      const reasons = { truncated: 'Corrupt', altered: 'Corrupt', missing: 'NotFound' };
      for (const [name, reason] of Object.entries(reasons)) {
        const target = new ClusterUnderTest(NAMESPACE, name);
        await restore(target, s3Location(name));
        await expectStalled(target, reason);
        await target.kubectl('delete', 'ac', name);
      }
    },
    10 * MINUTES,
  );

  it(
    'reports wrong credentials, and continues when they are corrected',
    async () => {
      const target = new ClusterUnderTest(NAMESPACE, 'corrected');
      await backups.take('corrected', s3Location('corrected'));
      await applyCredentials(NAMESPACE, 'corrected', WRONG_CREDENTIALS);
      await restore(target, withSecret(s3Location('corrected'), 'corrected'));
      await expectStalled(target, 'AccessDenied');
      await applyCredentials(NAMESPACE, 'corrected', storage().server.readOnlyCredentials);
      await expectRestored(target);
    },
    10 * MINUTES,
  );

  it(
    'completes if its Job and the operator are killed',
    async () => {
      const target = new ClusterUnderTest(NAMESPACE, 'interrupted');
      const location = s3Location('interrupted');
      await backups.take('interrupted', location);
      await interrupt(
        READ_DATA,
        () => restore(target, location),
        async () => {
          await killJob();
          await killOperator(NAMESPACE);
        },
      );
      await expectRestored(target);
    },
    10 * MINUTES,
  );

  it(
    'cannot be requested for an existing cluster',
    async () => {
      const spec = { bootstrap: { restoreFrom: { backupName: 'late' } } };
      const patch = ['patch', 'ac', cluster.name, '--type=merge', '-p', JSON.stringify({ spec })];
      expect(await kubectlError({}, '-n', NAMESPACE, ...patch)).toContain('a new AtomicCluster');
    },
    10 * MINUTES,
  );
});
