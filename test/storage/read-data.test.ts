import { describe, expect, it } from '@jest/globals';
import { LogIndex } from '../../common/model/ids.ts';
import { recordsOf } from '../../server/raft/encoding/record.ts';
import { openName } from '../../server/raft/storage/log/segment.ts';
import { openStoredSnapshot, readStoredEntries } from '../../server/raft/storage/read-data.ts';
import { readDisk } from '../../server/raft/storage/read-disk.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { usedDisk } from '../support/disk/used-disk.ts';
import { entryAt } from '../support/raft/core-cluster.ts';

const DATA = '/data';

/** Returns the indexes that were read, and the error that ended the reading. */
async function read(disk: SimulatedDisk, from: number, to: number) {
  const indexes: number[] = [];
  try {
    const range = { from: LogIndex(from), to: LogIndex(to) };
    for await (const entries of readStoredEntries(disk, DATA, range)) {
      indexes.push(...entries.map(({ id }) => id.index));
    }
    return { indexes, error: undefined };
  } catch (error) {
    return { indexes, error };
  }
}

const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from + 1 }, (_, offset) => from + offset);

const segmentsOf = (disk: SimulatedDisk): string[] =>
  disk
    .paths()
    .filter((path) => /log_\d+_\d+$/.test(path))
    .sort();

describe('reading the data of a stopped member', () => {
  it('finds nothing in an empty directory', async () => {
    const disk = new SimulatedDisk();
    expect(await openStoredSnapshot(disk, DATA)).toBeUndefined();
    expect((await read(disk, 1, 1)).error).toMatchObject({ code: 'EIO' });
  });

  it('opens the snapshot and yields every range of the log', async () => {
    const disk = await usedDisk();
    const { log, snapshot } = await readDisk(disk, DATA);
    const stored = await openStoredSnapshot(disk, DATA);
    expect(stored?.meta.lastIncluded).toEqual(snapshot?.lastIncluded);
    await stored?.close();
    for (const index of range(1, log.lastIndex)) {
      expect(await read(disk, 1, index)).toEqual({ indexes: range(1, index) });
      const tail = await read(disk, index, log.lastIndex);
      expect(tail).toEqual({ indexes: range(index, log.lastIndex) });
    }
  });

  it('decodes a large segment in parts, to keep the heap small', async () => {
    const disk = new SimulatedDisk();
    const entries = range(1, 3_000).map((index) => entryAt(index, 1));
    disk.plant(`${DATA}/log/${openName(LogIndex(1))}`, recordsOf(entries));
    const wanted = { from: LogIndex(1_500), to: LogIndex(3_000) };
    const batches: number[][] = [];
    for await (const batch of readStoredEntries(disk, DATA, wanted)) {
      batches.push(batch.map(({ id }) => id.index));
    }
    expect(batches).toEqual([range(1_500, 2_000), range(2_001, 3_000)]);
  });

  it.each(['corrupt', 'missing'])('stops before a %s entry and names it', async (fault) => {
    const disk = await usedDisk();
    const { log } = await readDisk(disk, DATA);
    const path = segmentsOf(disk).at(-1) ?? '';
    if (fault === 'missing') await disk.remove(path);
    else disk.plant(path, disk.contents(path).with(100, (disk.contents(path)[100] ?? 0) ^ 1));
    const { indexes, error } = await read(disk, 1, log.lastIndex);
    expect(indexes).toEqual(range(1, indexes.length));
    expect(error).toMatchObject({
      code: 'EIO',
      message: expect.stringContaining(`entry ${indexes.length + 1} `),
    });
  });
});
