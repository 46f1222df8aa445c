import { describe, expect, it } from '@jest/globals';
import { replaceFile } from '../../server/raft/storage/meta/meta-file.ts';
import { readDisk } from '../../server/raft/storage/read-disk.ts';
import { DiskUser } from '../support/disk-user.ts';
import { SimulatedDisk } from '../support/simulated-disk.ts';

async function journaledDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await (await DiskUser.start(disk)).append(3, 1);
  await replaceFile(disk, '/data/journal_id', new Uint8Array(16));
  return disk;
}

describe('a log that depends on the shared journal of an earlier build', () => {
  it('is rejected at startup with the remedy', async () => {
    await expect(DiskUser.start(await journaledDisk())).rejects.toThrow(
      /depends on a shared journal.*stop it with SIGTERM/,
    );
  });

  it('is not reported as intact by an inspection', async () => {
    const { corruption } = await readDisk(await journaledDisk(), '/data');
    expect(corruption).toContain('depends on a shared journal');
  });
});
