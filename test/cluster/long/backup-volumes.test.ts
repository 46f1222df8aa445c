// Backups to a claim, restores from copied volumes, and the plugin's commands.
import { describe, expect } from '@jest/globals';
import { readdirSync } from 'node:fs';
import { TestAuthority } from '../../../scripts/certificate-authority.ts';
import {
  createNamespace,
  deleteNamespace,
  it,
  MINUTES,
  plugin,
  s3Location,
  setUpBackupTests,
  workload,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { copyClaim, volumeFolder } from '../support/disks.ts';
import { apply } from '../support/kubectl.ts';

const DATA = { created: 3_000, total: 0 };

setUpBackupTests();

async function createFilled(cluster: ClusterUnderTest, spec: { replicas: number }): Promise<void> {
  await createNamespace(cluster);
  await cluster.apply(spec);
  await cluster.ready(spec.replicas);
  await workload.fill(cluster, DATA.created);
}

describe('a claim as the destination', () => {
  it(
    'keeps the newest backups, which restore under another name and size',
    async () => {
      const source = new ClusterUnderTest('backup-claim');
      const restored = new ClusterUnderTest(source.namespace, 'restored');
      const backups = new BackupsUnderTest(source);
      await createFilled(source, { replicas: 1 });
      await apply({
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        metadata: { name: 'backups', namespace: source.namespace },
        spec: {
          storageClassName: 'network',
          accessModes: ['ReadWriteOnce'],
          resources: { requests: { storage: '1Gi' } },
        },
      });
      const destination = { volume: { claimName: 'backups', path: 'daily' } };
      await source.patch({ backup: { destination, retention: { count: 1 }, suspend: true } });
      await backups.take('first');
      await source.operation('counters-0', 'add', 'total', '7');
      const { location, counters } = await backups.take('second');
      expect(location?.volume?.path).toMatch(/^daily\/[^/]+\/[^/]+$/);
      expect(counters).toBe(DATA.created + 1);
      // Retention keeps the newest eight backups on demand.
      for (let more = 3; more <= 9; more++) await backups.take(`number-${String(more)}`);
      await backups.waitForPhase('first', 'Expired');

      await restored.apply({ replicas: 3, bootstrap: { restoreFrom: { backupName: 'second' } } });
      await restored.ready(3);
      await workload.expectData(restored, { ...DATA, total: 7 });
      await deleteNamespace(source);
    },
    10 * MINUTES,
  );
});

describe('volumes that were copied into another namespace', () => {
  it(
    'are reported with the remedy, and restore under the same name and under another',
    async () => {
      const source = new ClusterUnderTest('copy-source');
      const sameName = new ClusterUnderTest('copy-target');
      const otherName = new ClusterUnderTest(sameName.namespace, 'renamed');
      await createFilled(source, { replicas: 3 });
      await createNamespace(sameName);
      // The first copy is older than the others.
      await copyClaim(source, 0, sameName.namespace);
      await source.operation('counters-0', 'add', 'total', '7');
      await copyClaim(source, 1, sameName.namespace);
      await copyClaim(source, 2, sameName.namespace);
      const { lineage } = await source.status();
      await deleteNamespace(source);

      await sameName.apply({ replicas: 3 });
      await sameName.conditionIs('Stalled', 'True/CopiedVolumes');
      expect(await sameName.message('Stalled')).toContain('spec.bootstrap.restoreFrom.volumes');
      expect(await sameName.kubectl('get', 'pods', '-o=name')).toBe('');
      await sameName.kubectl('delete', 'ac', sameName.name, '--cascade=foreground');

      const volumes = { clusterName: source.name };
      await otherName.apply({ replicas: 1, bootstrap: { restoreFrom: { volumes } } });
      await otherName.ready(1);
      await workload.expectData(otherName, { ...DATA, total: 7 });

      await sameName.apply({ replicas: 3, bootstrap: { restoreFrom: { volumes: {} } } });
      await sameName.ready(3);
      await workload.expectData(sameName, { ...DATA, total: 7 });
      expect((await sameName.status()).lineage?.id).not.toBe(lineage?.id);
      for (const ordinal of [0, 1, 2]) {
        const names = readdirSync(await volumeFolder(sameName, ordinal));
        expect(names).toContainEqual(expect.stringMatching(/^atomic\.before-/));
      }
      await deleteNamespace(sameName);
    },
    15 * MINUTES,
  );
});

describe('kubectl atomic', () => {
  it(
    'backs up a cluster that requires TLS, and restores it',
    async () => {
      const source = new ClusterUnderTest('backup-plugin');
      const restored = new ClusterUnderTest(source.namespace, 'restored');
      const { namespace } = source;
      await createNamespace(source);
      const authority = await TestAuthority.create('test cluster CA');
      const { cert, key } = await authority.issue({ names: [`*.counters-peer.${namespace}.svc`] });
      await apply({
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: 'members', namespace },
        stringData: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert },
      });
      const backup = { destination: s3Location('plugin'), suspend: true };
      await source.apply({ replicas: 1, tls: { secretName: 'members' }, backup });
      await source.ready(1);
      await source.operation('counters-0', 'add', 'orders', '7');

      process.stderr.write(`${await plugin(source, 'backup', source.name)}\n`);
      const [taken] = await new BackupsUnderTest(source).list();
      expect(taken?.status).toMatchObject({ phase: 'Complete', counters: 1 });
      const from = `--backup=${taken?.metadata.name ?? ''}`;
      process.stderr.write(`${await plugin(source, 'restore', restored.name, from)}\n`);
      expect(await restored.condition('Ready')).toMatch(/^True/);
      await restored.certificateIsActive();
      expect(await restored.operation('restored-0', 'get', 'orders')).toBe('7');
    },
    10 * MINUTES,
  );
});
