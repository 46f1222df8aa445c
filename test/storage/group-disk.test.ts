import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { mkdir, mkdtemp, readdir, rename, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openGroupDisk, type GroupDisk } from '../../server/data-dir/group-disk.ts';
import { silentLogger } from '../../server/raft/index.ts';
import { openStorage } from '../../server/raft/storage/open-storage.ts';
import { entryAt, peer } from '../support/core-cluster.ts';
import { requires } from '../support/requires.ts';

let folder = '';
const open = (...names: readonly [string, ...string[]]): Promise<GroupDisk> => {
  const [first, ...others] = names.map((name) => ({ name, dataPath: join(folder, name) }));
  if (first === undefined) throw new RangeError('no group');
  return openGroupDisk({ groups: [first, ...others], raftSync: true }, silentLogger);
};

/** Writes entries to the log of a group and closes it. */
async function writeLog({ fileSystem }: GroupDisk, group: string, entries: number): Promise<void> {
  const storage = await openStorage(fileSystem, {
    dataPath: join(folder, group),
    group,
    peer: peer('a'),
    segmentBytesMax: 4_096,
    drawIncarnation: () => `disk-${group}`,
  });
  const next = storage.log.recovered.lastIndex + 1;
  for (let at = 0; at < entries; at++) {
    await storage.log.write({ entries: [entryAt(next + at, 2)] });
  }
  await storage.close();
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'atomicraft-groups-'));
});

afterEach(async () => {
  await rm(folder, { recursive: true });
});

describe('the disk of a server', () => {
  it('of one group has nothing beside the folder of that group', async () => {
    const disk = await open('Red');
    await writeLog(disk, 'Red', 3);
    expect(await readdir(folder)).toEqual(['Red']);
    await disk.close();
  });

  it('of several groups leaves each of them whole by itself when it is closed', async () => {
    const disk = await open('Red', 'Blue');
    await writeLog(disk, 'Red', 3);
    await writeLog(disk, 'Blue', 3);
    await disk.close();
    await rename(join(folder, 'Red'), join(folder, 'Moved'));
    await rm(join(folder, '.journal'), { recursive: true });
    const moved = await open('Moved');
    expect(await readdir(join(folder, 'Moved'))).not.toContain('journal_id');
    await moved.close();
  });

  it('refuses a group whose journal is gone, and says what to do', async () => {
    const disk = await open('Red', 'Blue');
    await writeLog(disk, 'Red', 3);
    await rm(join(folder, '.journal/journal'));
    await expect(open('Red')).rejects.toThrow('bring the folder back to where that is');
  });

  it('is kept by one server at a time', async () => {
    const disk = await open('Red', 'Blue');
    await expect(open('Green', 'Black')).rejects.toMatchObject({ code: 'EBUSY' });
    await disk.close();
    await (await open('Green', 'Black')).close();
  });

  requires('linux')('has no journal where a group has a disk of its own', async () => {
    const memory = await mkdtemp('/dev/shm/atomicraft-groups-');
    try {
      await mkdir(join(folder, 'Red'));
      await symlink(memory, join(folder, 'Blue'));
      await writeLog(await open('Red', 'Blue'), 'Blue', 3);
      expect((await readdir(folder)).sort()).toEqual(['Blue', 'Red']);
    } finally {
      await rm(memory, { recursive: true });
    }
  });
});
