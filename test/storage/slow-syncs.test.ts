import { expect, it } from '@jest/globals';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../server/raft/index.ts';
import { SegmentedLog } from '../../server/raft/storage/log/segmented-log.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { entryAt } from '../support/raft/core-cluster.ts';

it('lets the write that follows a slow sync share the next one with those that have waited', async () => {
  const disk = new SimulatedDisk();
  const open = disk.open.bind(disk);
  let syncMs = 0;
  disk.open = async (path, mode) => {
    const file = await open(path, mode);
    const sync = file.sync.bind(file);
    file.sync = () => sleep(syncMs).then(sync);
    return file;
  };
  const options = { segmentBytesMax: 4_096, sync: true, clock: systemClock };
  await using log = await SegmentedLog.open(disk, '/log', options);
  const append = (index: number): Promise<void> => log.write({ entries: [entryAt(index, 2)] });
  await append(1);
  await nextTurn();
  syncMs = 400;
  const first = append(2);
  await sleep(200);
  const waiting = append(3);
  await first;
  // This timer is due before the end of the pause, however busy the machine is.
  await sleep(1);
  const next = append(4);
  await waiting;
  expect(log.durableIndex()).toBe(4);
  await next;
});
