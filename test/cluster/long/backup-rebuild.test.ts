// A namespace is deleted and its manifest is applied again, as Argo CD or Flux would do.
import { describe, expect } from '@jest/globals';
import {
  createNamespace,
  deleteNamespace,
  it,
  MINUTES,
  plugin,
  s3Location,
  setUpBackupTests,
  storedKeys,
} from '../support/backup-fixture.ts';
import { BackupsUnderTest } from '../support/backups-under-test.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';

const PREFIX = 'rebuild';
const bootstrap = {
  policy: 'RestoreIfPresent',
  raises: [{ keyspace: 'default', prefix: 'orders', amount: 1_000 }],
};

const cluster = new ClusterUnderTest('rebuilt');

setUpBackupTests();

const add = (key: string, amount = '1') => cluster.operation('counters-0', 'add', key, amount);

async function create(spec: object): Promise<void> {
  await createNamespace(cluster);
  // A first backup would race with the writes of the test.
  const backup = { destination: s3Location(PREFIX), suspend: true };
  await cluster.apply({ replicas: 1, backup, ...spec });
}

async function rebuild(spec: object): Promise<void> {
  await deleteNamespace(cluster);
  await create(spec);
}

describe('a namespace that is rebuilt from its manifest', () => {
  it(
    'repeats no number of a sequence, unless an administrator chooses to start empty',
    async () => {
      await create({ bootstrap });
      await cluster.ready(1);
      expect((await cluster.status()).restore).toEqual({
        check: expect.objectContaining({ result: 'Empty' }),
      });
      expect(await add('orders', '565')).toBe('565');
      expect(await add('visits', '7')).toBe('7');
      await new BackupsUnderTest(cluster).take('first');
      expect(await add('orders')).toBe('566');
      const keys = await storedKeys(PREFIX);

      await rebuild({});
      await cluster.conditionIs('Stalled', 'True/DestinationCheckFailed');
      expect(await cluster.message('Stalled')).toMatch(/RestoreIfPresent.*ignoreBackupsFor/);
      expect(await plugin(cluster, 'explain', cluster.name)).toContain('ignoreBackupsFor');
      expect(await cluster.pod(0)).toBeUndefined();
      expect(await storedKeys(PREFIX)).toEqual(keys);

      await cluster.patch({ bootstrap });
      await cluster.ready(1);
      expect(await add('orders')).toBe('1566');

      // No backup was requested in between, so this restores the one of the raised state.
      await rebuild({ bootstrap, replicas: 3 });
      await cluster.ready(3);
      expect((await cluster.status()).restore?.raisedCounters).toBe(1);
      expect(await add('orders')).toBe('2566');
      expect(await add('visits')).toBe('8');

      const earlierUid = (await cluster.get())?.metadata.uid;
      await rebuild({ bootstrap: { ignoreBackupsFor: earlierUid } });
      await cluster.restoreIs('BackupsExist');
      await cluster.patch({ bootstrap: { ignoreBackupsFor: (await cluster.get())?.metadata.uid } });
      await cluster.ready(1);
      expect(await add('orders')).toBe('1');
    },
    15 * MINUTES,
  );
});
