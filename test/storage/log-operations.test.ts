import { beforeEach, describe, expect, it } from '@jest/globals';
import { LogIndex } from '../../common/model/ids.ts';
import { SegmentedLog } from '../../server/raft/storage/log/segmented-log.ts';
import { entryAt } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { until } from '../../scripts/until.ts';

const OPTIONS = { segmentBytesMax: 200, sync: true };

let disk: SimulatedDisk;

beforeEach(() => {
  disk = new SimulatedDisk();
});

const open = (options: Partial<typeof OPTIONS> = {}): Promise<SegmentedLog> =>
  SegmentedLog.open(disk, '/log', { ...OPTIONS, ...options });

async function append(log: SegmentedLog, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index++) await log.write({ entries: [entryAt(index, 2)] });
}

async function boundsAfter(log: SegmentedLog): Promise<readonly number[]> {
  await log.close();
  const reopened = await open();
  await reopened.close();
  return [reopened.recovered.firstIndex, reopened.recovered.lastIndex];
}

describe('a log with a truncated prefix', () => {
  it('starts at the new first index, which never moves back', async () => {
    const log = await open();
    await append(log, 1, 20);
    await log.truncatePrefix(LogIndex(12));
    await log.truncatePrefix(LogIndex(5));
    const read = { to: LogIndex(20), bytesMax: 1 };
    expect(await log.read({ ...read, from: LogIndex(11) })).toBeUndefined();
    expect(await log.read({ ...read, from: LogIndex(12) })).toMatchObject([{ id: { index: 12 } }]);
    expect(await boundsAfter(log)).toEqual([12, 20]);
  });

  it('is empty if truncated beyond its end, and continues from there', async () => {
    const log = await open();
    await append(log, 1, 3);
    await log.truncatePrefix(LogIndex(9));
    await append(log, 9, 10);
    expect(await boundsAfter(log)).toEqual([9, 10]);
  });
});

describe('a log without syncs (raft_sync=false)', () => {
  it('does not sync when it appends, closes a segment or truncates', async () => {
    const log = await open({ sync: false });
    const synced: string[] = [];
    disk.fault = ({ type, path }) => {
      // Spare segments are preallocated and synced in the background.
      if (type === 'sync' && path.includes('log_inprogress')) synced.push(path);
      return undefined;
    };
    await append(log, 1, 20);
    await log.write({ truncateFrom: LogIndex(11), entries: [] });
    expect(synced).toEqual([]);
    expect(await boundsAfter(log)).toEqual([1, 10]);
  });

  it('continues after the snapshot if a crash lost the entries that it covers', async () => {
    const log = await open({ sync: false, segmentBytesMax: 10_000 });
    await append(log, 1, 9);
    await log.truncatePrefix(LogIndex(6));
    disk.crashLosingAll();
    const reopened = await open();
    expect(reopened.recovered).toMatchObject({ firstIndex: 6, lastIndex: 5 });
    await append(reopened, 6, 7);
    expect(await boundsAfter(reopened)).toEqual([6, 7]);
  });
});

it('fails to read an entry that was corrupted after it was written', async () => {
  const log = await open();
  await append(log, 1, 2);
  disk.flipBit('/log/log_inprogress_00000000000000000001', 8 * 26);
  const read = log.read({ from: LogIndex(1), to: LogIndex(2), bytesMax: 1_000 });
  await expect(read).rejects.toMatchObject({ code: 'EIO' });
});

it('does not mistake an externally truncated segment for the end of the log', async () => {
  const log = await open();
  await append(log, 1, 2);
  await disk.open('/log/log_inprogress_00000000000000000001', 'create');
  const read = log.read({ from: LogIndex(1), to: LogIndex(2), bytesMax: 1_000 });
  await expect(read).rejects.toThrow(/cannot read entries 1 to 2: the segment changed/);
});

it('reports a full disk, and notices when space is free again', async () => {
  const log = await open();
  disk.capacityBytes = 0;
  let acknowledged = 0;
  const fill = async (): Promise<void> => {
    for (; acknowledged < 20; acknowledged++) await append(log, acknowledged + 1, acknowledged + 1);
  };
  await expect(fill()).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(log.hasSpace()).toBe(false);
  disk.capacityBytes = 1_000_000;
  log.checkSpace();
  await until(() => log.hasSpace());
  expect(await boundsAfter(log)).toEqual([1, acknowledged]);
});
