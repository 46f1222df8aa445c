import { describe, expect, it } from '@jest/globals';
import { createPrng } from '../../server/raft/core/prng.ts';
import { LogIndex } from '../../proto/model/ids.ts';
import { encodeJournalRecord, JOURNAL_ID_BYTES } from '../../server/raft/encoding/journal-frame.ts';
import type { FileHandle } from '../../server/raft/storage/fs/file-system.ts';
import { Journal } from '../../server/raft/storage/journal.ts';
import { journalPath, settleJournal } from '../../server/raft/storage/journal-recovery.ts';
import { journaledFileSystem } from '../../server/raft/storage/journaled-file-system.ts';
import { SegmentedLog } from '../../server/raft/storage/log/segmented-log.ts';
import { entryAt } from '../support/core-cluster.ts';
import { SimulatedDisk } from '../support/simulated-disk.ts';

const JOURNAL = journalPath('');
const HALF_BYTES = 4_096;
const ID = new Uint8Array(JOURNAL_ID_BYTES).fill(7);
const SLOTS = 40;
const logOf = (group: number): string =>
  `/${String(group)}/log/log_inprogress_00000000000000000001`;
const valueOf = (value: number): Uint8Array => Uint8Array.of(value >>> 8, value & 0xff);

/** Two bytes at each of `SLOTS` places. */
function valuesIn(disk: SimulatedDisk, group: number): number[] {
  const bytes = disk.contents(logOf(group));
  return Array.from(
    { length: SLOTS },
    (_, at) => (bytes[2 * at] ?? 0) * 256 + (bytes[2 * at + 1] ?? 0),
  );
}

/** The logs of some groups, empty, on one journal. */
async function openLogs(
  disk: SimulatedDisk,
  groups: number,
  halfBytes = HALF_BYTES,
): Promise<{ readonly journal: Journal; readonly logs: readonly FileHandle[] }> {
  const journal = await Journal.open(disk, '', { id: ID, halfBytes });
  const fileSystem = journaledFileSystem(disk, '', journal);
  const logs: FileHandle[] = [];
  for (let group = 0; group < groups; group++) {
    disk.plant(logOf(group), new Uint8Array(2 * SLOTS));
    logs.push(await fileSystem.open(logOf(group), 'write'));
  }
  return { journal, logs };
}

describe('a journal that several logs share', () => {
  it('makes all of them durable by one sync of its own', async () => {
    const disk = new SimulatedDisk();
    const { logs } = await openLogs(disk, 8, 16 * HALF_BYTES);
    const synced: string[] = [];
    disk.fault = ({ type, path }) => {
      if (type === 'sync') synced.push(path);
      return undefined;
    };
    await Promise.all(
      logs.map((log, group) => {
        log.writeNow(valueOf(group + 1), 0);
        return log.sync();
      }),
    );
    expect(synced).toEqual([JOURNAL]);
    disk.fault = undefined;
    disk.crashLosingAll();
    expect(logs.map((_, group) => valuesIn(disk, group)[0])).toEqual(logs.map(() => 0));
    await settleJournal(disk, '');
    expect(logs.map((_, group) => valuesIn(disk, group)[0])).toEqual(
      logs.map((_, group) => group + 1),
    );
  });

  it('gives back the newest that was synced at each place, after many writes', async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const disk = new SimulatedDisk();
      const prng = createPrng(seed);
      const { logs } = await openLogs(disk, 3);
      const pick = (count: number): number => Math.floor(prng.next() * count);
      const written = logs.map(() => Array<number>(SLOTS).fill(0));
      const synced = logs.map(() => Array<number>(SLOTS).fill(0));
      for (let value = 1; value <= 1_500 + pick(500); value++) {
        const group = pick(logs.length);
        const slot = pick(SLOTS);
        logs[group]?.writeNow(valueOf(value), 2 * slot);
        written[group]?.splice(slot, 1, value);
        if (pick(3) > 0) continue;
        // Sometimes by the journal, sometimes in place: what changes its size is no matter for a journal.
        if (pick(20) === 0) await logs[group]?.truncate(2 * SLOTS);
        await logs[group]?.sync();
        synced[group] = [...(written[group] ?? [])];
      }
      disk.crash(() => prng.next());
      await settleJournal(disk, '');
      for (const [group, promised] of synced.entries()) {
        const found = valuesIn(disk, group);
        const isKept = found.map((value, slot) => value >= (promised[slot] ?? 0));
        expect(isKept).toEqual(promised.map(() => true));
      }
    }
  });

  it('drops a last record that is torn, and refuses a journal that lacks one before it', async () => {
    const disk = new SimulatedDisk();
    const { logs } = await openLogs(disk, 1);
    const ends = [0];
    for (let value = 1; value <= 3; value++) {
      logs[0]?.writeNow(valueOf(value), 0);
      await logs[0]?.sync();
      ends.push(disk.contents(JOURNAL).findLastIndex((byte) => byte !== 0));
    }
    const damagedAt = (record: number): SimulatedDisk => {
      const copy = disk.durableCopy();
      copy.flipBit(JOURNAL, 8 * (ends[record] ?? 0));
      return copy;
    };
    const torn = damagedAt(3);
    await settleJournal(torn, '');
    expect(valuesIn(torn, 0)[0]).toBe(2);
    const damaged = damagedAt(2);
    await expect(settleJournal(damaged, '')).rejects.toMatchObject({ code: 'EIO' });
    expect(valuesIn(damaged, 0)[0]).toBe(0);
    expect(damaged.paths()).toContain(JOURNAL);
  });

  it('keeps what a log could not sync itself, and takes nothing more', async () => {
    const disk = new SimulatedDisk();
    const { journal, logs } = await openLogs(disk, 2);
    const [broken, other] = logs;
    broken?.writeNow(valueOf(7), 0);
    await broken?.sync();
    disk.fault = ({ type, path }) => (type === 'sync' && path === logOf(0) ? 'EIO' : undefined);
    const writeOther = async (): Promise<void> => {
      for (let value = 1; value < 1_000; value++) {
        other?.writeNow(valueOf(value), 0);
        await other?.sync();
      }
    };
    await expect(writeOther()).rejects.toMatchObject({ code: 'EIO' });
    disk.fault = undefined;
    await expect(broken?.close()).rejects.toMatchObject({ code: 'EIO' });
    await expect(other?.close()).rejects.toMatchObject({ code: 'EIO' });
    await journal.close();
    disk.crashLosingAll();
    await settleJournal(disk, '');
    expect(valuesIn(disk, 0)[0]).toBe(7);
  });

  it('is gone once all logs were closed, and forgets groups that were removed', async () => {
    const disk = new SimulatedDisk();
    const first = await openLogs(disk, 2);
    for (const log of first.logs) {
      log.writeNow(valueOf(5), 0);
      await log.sync();
      await log.close();
    }
    await first.journal.close();
    expect(disk.paths()).not.toContain(JOURNAL);
    disk.crashLosingAll();
    expect([0, 1].map((group) => valuesIn(disk, group)[0])).toEqual([5, 5]);
    const second = await openLogs(disk, 2);
    second.logs[0]?.writeNow(valueOf(6), 0);
    await second.logs[0]?.sync();
    disk.endProgram();
    await disk.remove(logOf(0));
    await settleJournal(disk, '');
    expect(disk.paths()).not.toContain(logOf(0));
  });

  it('brings nothing back that was cut, though the sync of the cut had failed', async () => {
    const disk = new SimulatedDisk();
    const journal = await Journal.open(disk, '', { id: ID });
    const options = { segmentBytesMax: 4_096, sync: true };
    const log = await SegmentedLog.open(journaledFileSystem(disk, '', journal), '/1/log', options);
    await log.write({ entries: [1, 2, 3].map((index) => entryAt(index, 2)) });
    disk.fault = ({ type, path }) =>
      type === 'sync' && path.includes('inprogress') ? 'EIO' : undefined;
    const cut = log.write({ truncateFrom: LogIndex(1), entries: [entryAt(1, 3)] });
    await expect(cut).rejects.toMatchObject({ code: 'EIO' });
    disk.fault = undefined;
    disk.crashLosingAll();
    await settleJournal(disk, '');
    const { recovered } = await SegmentedLog.open(disk, '/1/log', options);
    expect(recovered.termRuns).toEqual([{ first: 1, term: 2 }]);
  });

  it('takes nothing for a record that clients have written', async () => {
    const disk = new SimulatedDisk();
    const { logs } = await openLogs(disk, 1);
    const files = [{ path: '0/log/log_meta', settled: false, writes: [] }];
    const forged = encodeJournalRecord(new Uint8Array(JOURNAL_ID_BYTES), {
      sequence: 1_000,
      neededFrom: 1_000,
      files,
    });
    for (let value = 1; value <= 100; value++) {
      logs[0]?.writeNow(forged, 2);
      logs[0]?.writeNow(valueOf(value), 0);
      await logs[0]?.sync();
    }
    disk.crashLosingAll();
    await settleJournal(disk, '');
    expect(valuesIn(disk, 0)[0]).toBe(100);
  });

  it('may be damaged where no group needs it any more', async () => {
    const disk = new SimulatedDisk();
    const { logs } = await openLogs(disk, 1);
    for (let value = 1; value <= 3; value++) {
      logs[0]?.writeNow(valueOf(value), 0);
      await logs[0]?.sync();
    }
    disk.flipBit(JOURNAL, 8 * 100);
    disk.endProgram();
    await expect(settleJournal(disk, '')).rejects.toMatchObject({ code: 'EIO' });
    await disk.remove('/0/journal_id');
    await settleJournal(disk, '');
    expect(disk.paths()).not.toContain(JOURNAL);
  });

  it('leaves nothing behind where there is no room for it', async () => {
    const disk = new SimulatedDisk({ capacityBytes: 10_000 });
    const opened = Journal.open(disk, '', { id: ID, halfBytes: 2 * HALF_BYTES });
    await expect(opened).rejects.toMatchObject({ code: 'ENOSPC' });
    expect(disk.usedBytes).toBe(0);
    expect(disk.openFiles()).toEqual([]);
  });
});
