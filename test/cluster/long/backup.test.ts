// The short form of the backup drill in backup-drill.test.ts.
import { describe, expect } from '@jest/globals';
import {
  createNamespace,
  deleteNamespace,
  it,
  MINUTES,
  s3Location,
  setUpBackupTests,
  storedKeys,
  workload,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';

const COUNTERS = 3_000;

const source = new ClusterUnderTest('backup-source');
const restored = new ClusterUnderTest('backup-target', 'restored');
const backups = new BackupsUnderTest(source);

setUpBackupTests();

describe('after the loss of a namespace with its volumes, the operator', () => {
  it(
    'restores from the bucket every write that was acknowledged before the scheduled backup',
    async () => {
      const destination = s3Location('drill');
      await Promise.all([source, restored].map(createNamespace));
      // The suspension holds back the backups until the workload runs.
      const backup = { destination, schedule: '* * * * *', suspend: true };
      await source.apply({ replicas: 3, backup });
      await source.ready(3);
      await workload.fill(source, COUNTERS);
      const timeline = await workload.underLoad(
        source,
        { first: COUNTERS, callers: 1 },
        async () => {
          await source.patch({ backup: { suspend: false } });
          await source.eventually('a backup is scheduled', async () => {
            // The operator may take a first backup before that of the schedule.
            return (await backups.list()).some(({ metadata }) =>
              /-\d{8}-\d{4}$/.test(metadata.name),
            );
          });
          await source.patch({ backup: { suspend: true } });
          for (const { metadata } of await backups.list()) {
            await backups.waitForPhase(metadata.name, 'Complete');
          }
        },
      );
      const { startedAt = '', counters } = (await backups.list()).at(-1)?.status ?? {};
      const promised = timeline.before(Date.parse(startedAt));
      expect(counters).toBeGreaterThanOrEqual(promised.created);
      const { clusterID, lineage } = await source.status();
      const keys = await storedKeys('drill');

      await deleteNamespace(source);
      expect(await storedKeys('drill')).toEqual(keys);

      await restored.apply({ replicas: 3, bootstrap: { restoreFrom: { location: destination } } });
      await restored.ready(3);
      await workload.expectData(restored, promised);
      const status = await restored.status();
      expect(status.clusterID).not.toBe(clusterID);
      expect(status.lineage?.id).not.toBe(lineage?.id);
      expect(await restored.operation('restored-2', 'add', 'after-the-restore')).toBe('1');
    },
    10 * MINUTES,
  );
});
