import { afterAll, describe, expect, it } from '@jest/globals';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { nodeFileSystem } from '../../server/raft/storage/fs/node-file-system.ts';

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-files-'));

afterAll(() => {
  rmSync(folder, { recursive: true });
});

describe('nodeFileSystem', () => {
  it.each(['read', 'write', 'create'] as const)(
    'does not follow symbolic links (%s)',
    async (mode) => {
      const target = join(folder, 'secret');
      const link = join(folder, `link to ${mode}`);
      writeFileSync(target, 'foreign content');
      symlinkSync(target, link);
      await expect(nodeFileSystem.open(link, mode)).rejects.toThrow(/ELOOP/);
      expect(readFileSync(target, 'utf8')).toBe('foreign content');
    },
  );

  it('does not report an inaccessible path as a missing file', async () => {
    const file = join(folder, 'a file');
    writeFileSync(file, '');
    await expect(nodeFileSystem.stat(join(file, 'below'))).rejects.toThrow(/ENOTDIR/);
  });
});

it.each([
  ['this machine', nodeFileSystem],
  ['the simulator', new SimulatedDisk()],
])('the disk of %s behaves as the storage layer expects', async (_, disk) => {
  const path = join(folder, 'd');
  await disk.makeDirectory(folder);
  await disk.makeDirectory(path);
  await disk.makeDirectory(path);
  const file = await disk.open(join(path, 'b'), 'create');
  file.writeNow(Uint8Array.of(1, 2, 3, 4), 0);
  await file.truncate(3);
  await file.sync();
  const target = new Uint8Array(5);
  // A read past the end of the file returns fewer bytes.
  expect([await file.read(target, 1), file.readNow(target, 2), await file.size()]).toEqual([
    2, 1, 3,
  ]);
  expect(target).toEqual(Uint8Array.of(3, 3, 0, 0, 0));
  await file.close();
  await (await disk.open(join(path, 'a'), 'create')).close();
  expect(await disk.list(path)).toEqual(['a', 'b']);
  await disk.rename(join(path, 'b'), join(path, 'a'));
  await disk.syncDirectory(path);
  expect(await disk.readFile(join(path, 'a'))).toHaveLength(3);
  expect(await disk.stat(path)).toMatchObject({ directory: true });
  for (let times = 0; times < 2; times++) await disk.remove(path);
  expect(await disk.stat(path)).toBeUndefined();
});
