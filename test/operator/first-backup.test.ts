import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import type { AtomicClusterStatus } from '../../operator/api/cluster/cluster-status.ts';
import { dueBackup } from '../../operator/backup/due-backup.ts';
import { BackupRig, BUCKET } from '../support/operator/backup-rig.ts';
import { flagOf, variableOf } from '../support/operator/fake-backup-jobs.ts';

let rig: BackupRig;

beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});

afterEach(() => rig.stop());

const phases = () => Object.values(rig.phases());

async function succeed(...changes: Parameters<BackupRig['jobs']['succeed']>): Promise<void> {
  rig.jobs.succeed(...changes);
  await rig.poll();
}

describe('the first backup', () => {
  it.each([{}, { schedule: '0 0 1 6 *' }])(
    'starts at once with %j, and only once',
    async (policy) => {
      await rig.createReady(policy);
      await rig.poll();
      expect(rig.backedUp()).toMatch(/^NoBackup: .*c0-first-\w+ is not finished/);
      expect(flagOf(rig.jobs.only, '--keep')).toBeUndefined();
      await succeed();
      await rig.until('00:11');
      expect(phases()).toEqual(['Complete']);
      const { backup, lineage } = rig.kubernetes.cluster(0)?.status ?? {};
      expect(backup?.lastComplete).toMatchObject({ lineage: lineage?.id });
    },
  );

  it('waits while backups are suspended', async () => {
    await rig.createReady({ suspend: true });
    await rig.poll();
    expect(phases()).toEqual([]);
    rig.configure();
    await rig.poll();
    expect(phases()).toEqual(['Running']);
  });

  it('is tried every five minutes, and leaves three failures', async () => {
    await rig.createReady();
    for (const time of ['00:01', '00:06', '00:11', '00:16', '00:21']) {
      await rig.until(time);
      rig.jobs.fail({ reason: 'AccessDenied', message: 'wrong key' });
      await rig.poll();
      expect(rig.jobs.active).toEqual([]);
    }
    expect(phases()).toEqual(['Failed', 'Failed', 'Failed']);
  });

  it('is repeated in another destination, but not for other settings', async () => {
    await rig.create();
    rig.configure({ destination: { s3: { url: 's3://bucket/daily/', secretName: 'other' } } });
    await rig.poll();
    expect(phases()).toEqual([]);
    rig.configure({ destination: { s3: { url: 's3://bucket' } } });
    await rig.poll();
    expect(flagOf(rig.jobs.only, '--into')).toBe('s3://bucket');
  });

  it('is repeated after an upgrade, so that a backup has the new format', async () => {
    await rig.create({}, { version: '1.0.0' });
    await rig.poll();
    expect(phases()).toEqual([]);
    await rig.createReady({}, { version: '1.1.0' });
    await rig.poll();
    expect(JSON.stringify(rig.jobs.only)).toContain('atomicraft:1.1.0');
    expect(flagOf(rig.jobs.only, '--keep')).toBeUndefined();
    await succeed();
    await rig.until('00:11');
    expect(phases()).toEqual(['Complete']);
  });

  it.each([
    ['a reopened cluster', 'x', 'x.1', 'True', true],
    ['a read-only recovery', 'x', 'x.1', 'False', false],
    ['a lineage with a backup', 'x.1', 'x.1', 'True', false],
    ['a backup from before a rollback', undefined, 'x', 'True', true],
  ] as const)('of %s', (...[, lineage, id, available, isDue]) => {
    const location = { s3: { url: 's3://bucket/daily/id/name' } };
    const condition = { reason: '', message: '', lastTransitionTime: '' };
    const status: AtomicClusterStatus = {
      clusterID: 'id',
      lineage: { id, sequence: id === 'x' ? 0 : 1 },
      conditions: [{ type: 'Available', status: available, ...condition }],
      backup: {
        lastComplete: { name: 'b', location, index: 1, counters: 1, startedAt: '', lineage },
      },
    };
    const spec = atomicClusterSpecSchema.parse({ backup: { destination: BUCKET } });
    const cluster = { metadata: { name: 'c0' }, spec, status };
    expect(dueBackup({ cluster, backups: [], nowMs: 0 }).backup !== undefined).toBe(isDue);
  });
});

describe('a running cluster', () => {
  it('reports that its destination has another owner, until it takes over', async () => {
    await rig.createReady();
    await rig.poll();
    expect(variableOf(rig.jobs.only, 'ATOMIC_OWNER')).toBe('demo/c0');
    rig.jobs.fail({ reason: 'DestinationOwned', message: 'the choices' });
    await rig.poll();
    expect(rig.backedUp()).toMatch(/^BackupDestinationOwned: .*the choices/);
    expect(rig.kubernetes.events('BackupDestinationOwned')).toMatchObject([{ type: 'Warning' }]);
    rig.configure({ takeOverFrom: 'shop/c0@0123abcd' });
    await rig.poll();
    expect(variableOf(rig.jobs.only, 'ATOMIC_TAKE_OVER_FROM')).toBe('shop/c0@0123abcd');
    await succeed();
    expect(rig.backedUp()).toMatch(/^Complete/);
  });

  it('reports a shared destination until a backup there finds no other writer', async () => {
    await rig.create();
    await rig.request('shared');
    const uid = rig.kubernetes.cluster(0)?.metadata.uid;
    expect(variableOf(rig.jobs.only, 'ATOMIC_WRITER_ID')).toBe(uid);
    await succeed({ destinationShared: true, warnings: ['move s3://rival'] });
    await rig.request('elsewhere', { destination: { s3: { url: 's3://other' } } });
    await succeed();
    expect(rig.backedUp()).toMatch(/^BackupDestinationShared.*warning: move s3:\/\/rival/);
    expect(rig.kubernetes.events('BackupDestinationShared')).toMatchObject([{ type: 'Warning' }]);
    await rig.request('alone');
    await succeed();
    expect(rig.backedUp()).toMatch(/^Complete/);
  });
});
