import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from '../../../server/raft/storage/fs/node-file-system.ts';
import { CounterMember } from '../counters/counter-member.ts';
import { SimulatedDisk } from './simulated-disk.ts';

/**
 * Returns a copy of a data directory that the real server code wrote: three segments and a
 * snapshot, taken a few seconds after the last write and without a clean shutdown.
 */
export async function usedDisk(): Promise<SimulatedDisk> {
  const folder = mkdtempSync(join(tmpdir(), 'atomicraft-flips-'));
  const member = await CounterMember.start(nodeFileSystem, folder);
  const disk = new SimulatedDisk();
  try {
    await member.registerSession();
    for (let value = 1n; value <= 20n; value++) await member.exchange(value % 7n, value);
    await member.snapshot();
    for (let value = 1n; value <= 30n; value++) await member.exchange(value % 7n, value);
    await member.rest();
    for (const entry of globSync('**/*', { cwd: folder, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      if (entry.isFile()) disk.plant(path.replace(folder, '/data'), readFileSync(path));
    }
    return disk;
  } finally {
    await member.close();
    rmSync(folder, { recursive: true });
  }
}
