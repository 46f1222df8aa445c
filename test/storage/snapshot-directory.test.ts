import { describe, expect, it } from '@jest/globals';
import { LogIndex, Term } from '../../common/model/ids.ts';
import type { SnapshotMeta } from '../../server/raft/core/message.ts';
import { checksumText, crc32c } from '../../common/files/crc32c.ts';
import { SnapshotDirectory } from '../../server/raft/storage/snapshot/snapshot-directory.ts';
import type { SnapshotFile } from '../../server/raft/storage/snapshot/snapshot-storage.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const CONTENT = Uint8Array.from({ length: 600_000 }, (_, at) => at % 251);
const FILE: SnapshotFile = {
  name: 'data',
  size: CONTENT.length,
  checksum: checksumText(crc32c(CONTENT)),
};

function metaAt(index: number): SnapshotMeta {
  return {
    lastIncluded: { index: LogIndex(index), term: Term(2) },
    configuration: {
      configuration: { voters: new Set(), learners: new Set(), incarnations: new Map() },
      fence: 0,
      operations: [],
      formatVersion: 1,
    },
    configurationIndex: LogIndex(0),
  };
}

async function save(snapshots: SnapshotDirectory, disk: SimulatedDisk, index: number) {
  await snapshots.save(metaAt(index), async (writer) => {
    const file = await disk.open(`${writer.path}/data`, 'create');
    file.writeNow(CONTENT, 0);
    await file.close();
    writer.addFile('data');
  });
}

/** Receives the first `bytes` of the file, and finishes the download if that is the whole file. */
async function receive(snapshots: SnapshotDirectory, index: number, bytes = CONTENT.length) {
  const receiver = await snapshots.receive(metaAt(index), [FILE]);
  await receiver.write(FILE, 0, CONTENT.subarray(0, bytes));
  await (bytes === CONTENT.length ? receiver.finish() : receiver.abandon());
}

async function incoming(disk: SimulatedDisk): Promise<readonly string[]> {
  return (await disk.list('/s')).filter((name) => name.startsWith('incoming_'));
}

describe('SnapshotDirectory', () => {
  it('writerAndReader: lists and verifies the checksum of a file of several chunks', async () => {
    const disk = new SimulatedDisk();
    await save(await SnapshotDirectory.open(disk, '/s'), disk, 7);
    const reader = await (await SnapshotDirectory.open(disk, '/s')).open();
    expect(reader?.files).toEqual([FILE]);
    disk.flipBit('/s/snapshot_00000000000000000007/data', 8 * 500_000);
    await expect(SnapshotDirectory.open(disk, '/s')).rejects.toThrow(/its checksum does not match/);
  });

  it('threadSafety: keeps an old snapshot until its last reader is closed', async () => {
    const disk = new SimulatedDisk();
    const snapshots = await SnapshotDirectory.open(disk, '/s');
    await save(snapshots, disk, 7);
    const readers = [await snapshots.open(), await snapshots.open()];
    for (const index of [8, 9]) await save(snapshots, disk, index);
    const found = async (): Promise<readonly string[]> =>
      (await disk.list('/s')).map((name) => name.replace(/^snapshot_0+/, ''));
    expect(await found()).toEqual(['7', '9']);
    for (const reader of readers) {
      expect(await reader?.read(FILE.name, 0, 100)).toEqual(CONTENT.subarray(0, 100));
      await reader?.close();
    }
    expect(await found()).toEqual(['9']);
  });

  it('installs a verified download without reading it again', async () => {
    const disk = new SimulatedDisk();
    const snapshots = await SnapshotDirectory.open(disk, '/s');
    await receive(snapshots, 7);
    let reads = 0;
    disk.fault = ({ type }) => {
      if (type === 'read') reads++;
      return undefined;
    };
    await snapshots.commitReceived(metaAt(7));
    expect(reads).toBe(0);
    expect((await snapshots.open())?.files).toEqual([FILE]);
  });

  it('does not install an unfinished download', async () => {
    const disk = new SimulatedDisk();
    const snapshots = await SnapshotDirectory.open(disk, '/s');
    await receive(snapshots, 7, 100);
    await expect(snapshots.commitReceived(metaAt(7))).rejects.toThrow(/not received completely/);
    await receive(snapshots, 8);
    await expect(snapshots.commitReceived(metaAt(7))).rejects.toThrow(/not received completely/);
    expect(snapshots.lastIndex()).toBe(0);
  });

  it('rejects writes to a finished download', async () => {
    const snapshots = await SnapshotDirectory.open(new SimulatedDisk(), '/s');
    const receiver = await snapshots.receive(metaAt(7), [FILE]);
    await receiver.write(FILE, 0, CONTENT);
    await receiver.finish();
    await expect(receiver.write(FILE, 0, Uint8Array.of(1))).rejects.toThrow(/is already complete/);
  });

  it('downloads a corrupt file again from the start', async () => {
    const snapshots = await SnapshotDirectory.open(new SimulatedDisk(), '/s');
    const receiver = await snapshots.receive(metaAt(7), [FILE]);
    await receiver.write(FILE, 0, CONTENT.with(9, 0xff));
    await expect(receiver.finish()).rejects.toThrow(/was corrupt after the download/);
    expect(await receiver.receivedBytes(FILE)).toBe(0);
    await receiver.abandon();
    await receive(snapshots, 7);
    await snapshots.commitReceived(metaAt(7));
    expect(snapshots.lastIndex()).toBe(7);
  });

  it('accepts only the listed files and deletes leftover ones', async () => {
    const disk = new SimulatedDisk();
    disk.plant('/s/incoming_7_2/other', CONTENT);
    const receiver = await (await SnapshotDirectory.open(disk, '/s')).receive(metaAt(7), [FILE]);
    expect(await disk.list('/s/incoming_7_2')).toEqual([FILE.name]);
    const other = receiver.write({ ...FILE, name: 'other' }, 0, CONTENT);
    await expect(other).rejects.toThrow('other is not a file of this snapshot');
  });

  it('rejects a snapshot that is not newer than the current one', async () => {
    const disk = new SimulatedDisk();
    const snapshots = await SnapshotDirectory.open(disk, '/s');
    await save(snapshots, disk, 9);
    await receive(snapshots, 8);
    await expect(snapshots.commitReceived(metaAt(8))).rejects.toMatchObject({ code: 'ESTALE' });
    await expect(save(snapshots, disk, 9)).rejects.toMatchObject({ code: 'ESTALE' });
    expect(await disk.list('/s')).toEqual(['snapshot_00000000000000000009']);
  });

  it('keeps the newer snapshot when a save and an install race', async () => {
    for (let turns = 0; turns < 80; turns++) {
      const disk = new SimulatedDisk();
      const snapshots = await SnapshotDirectory.open(disk, '/s');
      await receive(snapshots, 9);
      const saving = save(snapshots, disk, 7).catch((error: unknown) => error);
      for (let turn = 0; turn < turns; turn++) await Promise.resolve();
      await snapshots.commitReceived(metaAt(9));
      await saving;
      expect(snapshots.lastIndex()).toBe(9);
      expect((await SnapshotDirectory.open(disk, '/s')).lastIndex()).toBe(9);
    }
  });

  it('deletes an older partial download when a new one starts', async () => {
    const disk = new SimulatedDisk();
    const snapshots = await SnapshotDirectory.open(disk, '/s');
    await receive(snapshots, 7, 100);
    await receive(snapshots, 12, 100);
    expect(await incoming(disk)).toEqual(['incoming_12_2']);
  });

  it('resumes an interrupted download', async () => {
    const snapshots = await SnapshotDirectory.open(new SimulatedDisk(), '/s');
    const interrupted = await snapshots.receive(metaAt(10), [FILE]);
    await interrupted.write(FILE, 0, CONTENT.subarray(0, 100));
    await interrupted.abandon();
    const resumed = await snapshots.receive(metaAt(10), [FILE]);
    expect(await resumed.receivedBytes(FILE)).toBe(100);
  });

  it('deletes uninstalled downloads at startup', async () => {
    const disk = new SimulatedDisk();
    await receive(await SnapshotDirectory.open(disk, '/s'), 8);
    expect(await incoming(disk)).toEqual(['incoming_8_2']);
    await SnapshotDirectory.open(disk, '/s');
    expect(await incoming(disk)).toEqual([]);
  });

  it('reports a disk failure when it cannot sync a download', async () => {
    const disk = new SimulatedDisk();
    const snapshots = await SnapshotDirectory.open(disk, '/s');
    const receiver = await snapshots.receive(metaAt(7), [FILE]);
    await receiver.write(FILE, 0, CONTENT);
    expect(snapshots.receivingFailure()).toBeUndefined();
    disk.fault = ({ type }) => (type === 'sync' ? 'EIO' : undefined);
    await expect(receiver.finish()).rejects.toMatchObject({ code: 'EIO' });
    expect(snapshots.receivingFailure()).toMatchObject({ code: 'EIO' });
  });
});
