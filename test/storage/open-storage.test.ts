import { expect, it } from '@jest/globals';
import { openStorage } from '../../server/raft/storage/open-storage.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { settled } from '../support/manual-clock.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

it('keeps the directory locked until a pending identity update is durable', async () => {
  const disk = new SimulatedDisk();
  let isLocked = true;
  const unlock = (): Promise<void> => {
    isLocked = false;
    return Promise.resolve();
  };
  const storage = await openStorage(disk, {
    dataPath: '/data',
    group: 'Test',
    peer: peer('a'),
    generateIncarnation: () => 'disk',
    lock: () => Promise.resolve(unlock),
  });
  const slowWrite = Promise.withResolvers<undefined>();
  disk.delay = ({ path }) => (path.includes('identity') ? slowWrite.promise : Promise.resolve());

  const updated = storage.identity.update({ joined: true });
  const closed = storage.close();
  await settled();
  expect(isLocked).toBe(true);

  slowWrite.resolve(undefined);
  await Promise.all([updated, closed]);
  expect(isLocked).toBe(false);
});
