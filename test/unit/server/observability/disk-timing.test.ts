import { describe, expect, it } from '@jest/globals';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { timedFileSystem } from '../../../../server/observability/disk-timing.ts';

describe('a timed file system', () => {
  it('withIoMetric: times only the syncs of files opened for writing in its directory', async () => {
    const root = await mkdtemp(join(tmpdir(), 'atomicraft-timing-'));
    const syncs: number[] = [];
    const fileSystem = timedFileSystem({
      directory: `${root}/log`,
      onSync: (durationMs) => syncs.push(durationMs),
    });
    for (const folder of ['log', 'logs']) {
      await fileSystem.makeDirectory(`${root}/${folder}`);
    }
    const sync = async (path: string, mode: 'create' | 'write'): Promise<void> => {
      const file = await fileSystem.open(path, mode);
      file.writeNow(new Uint8Array([1]), 0);
      await file.sync();
      await file.close();
    };
    await sync(`${root}/log/segment`, 'create');
    await sync(`${root}/logs/segment`, 'create');
    await sync(`${root}/logs/segment`, 'write');
    expect(syncs).toEqual([]);
    await sync(`${root}/log/segment`, 'write');
    expect(syncs).toEqual([expect.any(Number)]);
    expect([...(await fileSystem.readFile(`${root}/log/segment`))]).toEqual([1]);
    await fileSystem.remove(root);
  });
});
