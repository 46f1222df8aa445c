import { constants } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { makeDurableDirectory } from '../../server/raft/storage/fs/durable-directory.ts';
import { replaceFile } from '../../server/raft/storage/meta/meta-file.ts';
import { keepReserve, settleExchange } from '../../server/raft/storage/meta/reserve.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const PATH = '/data/vote';

const write = (disk: SimulatedDisk, text: string): Promise<void> =>
  replaceFile(disk, PATH, Buffer.from(text));
const read = (disk: SimulatedDisk): string => Buffer.from(disk.contents(PATH)).toString();

/** A disk on which another writer takes every freed byte. */
async function fullDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await makeDurableDirectory(disk, '/data');
  await keepReserve(disk, PATH);
  await write(disk, 'first');
  disk.capacityBytes = 0;
  return disk;
}

describe('a small file with a reserve', () => {
  it('can be replaced repeatedly on a full disk', async () => {
    const disk = await fullDisk();
    for (const text of ['a longer content', 'short', 'again a longer content']) {
      await write(disk, text);
      expect(read(disk.durableCopy())).toBe(text);
    }
  });

  it('keeps a new reserve through a power failure', async () => {
    const disk = new SimulatedDisk();
    await makeDurableDirectory(disk, '/data');
    await write(disk, 'first');
    await keepReserve(disk, PATH);
    disk.crashLosingAll();
    disk.capacityBytes = 0;
    await write(disk, 'second');
    expect(read(disk)).toBe('second');
  });

  it.each(['ENOSPC', 'EDQUOT', `Unknown system error -${constants.errno.EDQUOT}`])(
    'can be replaced while creating a file fails with %s',
    async (code) => {
      const disk = await fullDisk();
      disk.fault = ({ type }) => (type === 'create' ? code : undefined);
      await write(disk, 'second');
      await write(disk, 'third');
      expect(read(disk)).toBe('third');
    },
  );

  it('reports ENOSPC and keeps its content if the disk was too full for the reserve', async () => {
    const disk = await fullDisk();
    await disk.remove(`${PATH}.reserve`);
    await keepReserve(disk, PATH);
    await expect(write(disk, 'second')).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(read(disk)).toBe('first');
  });

  it.each([
    ['with', undefined],
    ['without', 'EPERM'],
  ])('survives a kill at any step %s hard links', async (_, linkError) => {
    const found = new Set<string>();
    for (let steps = 1, isDone = false; !isDone; steps++) {
      const disk = await fullDisk();
      const killAt = disk.operations + steps;
      const killed = Promise.withResolvers<boolean>();
      disk.fault = ({ type, ordinal }) => {
        if (ordinal !== killAt) return type === 'link' ? linkError : undefined;
        disk.killProcess();
        killed.resolve(false);
        return undefined;
      };
      isDone = await Promise.race([killed.promise, write(disk, 'second').then(() => true)]);
      disk.fault = undefined;
      for (const restarted of [disk.durableCopy(), disk]) {
        await settleExchange(restarted, PATH);
        found.add(read(restarted));
      }
      await write(disk, 'third');
      await write(disk, 'fourth');
      expect(read(disk)).toBe('fourth');
    }
    expect([...found]).toEqual(['first', 'second']);
  });
});
