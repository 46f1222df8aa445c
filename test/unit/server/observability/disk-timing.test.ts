import { describe, expect, it } from '@jest/globals';
import { timedFileSystem } from '../../../../server/observability/disk-timing.ts';
import { SimulatedDisk } from '../../../support/simulated-disk.ts';

describe('a timed file system', () => {
  it('withIoMetric: times only the syncs of files opened for writing in its directory', async () => {
    const disk = new SimulatedDisk();
    const syncs: number[] = [];
    const fileSystem = timedFileSystem(disk, {
      directory: '/data/log',
      onSync: (durationMs) => syncs.push(durationMs),
    });
    for (const folder of ['/data', '/data/log', '/data/logs']) {
      await fileSystem.makeDirectory(folder);
    }
    const sync = async (path: string, mode: 'create' | 'write'): Promise<void> => {
      const file = await fileSystem.open(path, mode);
      file.writeNow(new Uint8Array([1]), 0);
      await file.sync();
      await file.close();
    };
    await sync('/data/log/segment', 'create');
    await sync('/data/logs/segment', 'create');
    await sync('/data/logs/segment', 'write');
    expect(syncs).toEqual([]);
    await sync('/data/log/segment', 'write');
    expect(syncs).toEqual([expect.any(Number)]);
    expect(await disk.readFile('/data/log/segment')).toEqual(new Uint8Array([1]));
  });
});
