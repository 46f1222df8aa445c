import { describe, expect, it } from '@jest/globals';
import { configurationOf, initialRecord } from '../../server/raft/core/configuration.ts';
import type { LogEntry } from '../../server/raft/core/entry.ts';
import { LogIndex, Term } from '../../common/model/ids.ts';
import type { Configuration, ConfigurationRecord } from '../../server/raft/core/membership.ts';
import { SegmentedLog } from '../../server/raft/storage/log/segmented-log.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const textOf = (index: number, term: number): string => `${String(index)} of ${String(term)}`;

function data(index: number, term: number, text = textOf(index, term)): LogEntry {
  const id = { index: LogIndex(index), term: Term(term) };
  return { kind: 'data', id, data: new TextEncoder().encode(text) };
}

const range = (first: number, last: number): readonly number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

const open = (disk: SimulatedDisk, segmentBytesMax: number): Promise<SegmentedLog> =>
  SegmentedLog.open(disk, '/log', { segmentBytesMax, sync: true });

const write = (log: SegmentedLog, term: number, first: number, last: number): Promise<void> =>
  log.write({ entries: range(first, last).map((index) => data(index, term)) });

/** Reads each index separately; undefined marks a missing entry. */
function read(log: SegmentedLog, first: number, last: number): Promise<(string | undefined)[]> {
  return Promise.all(
    range(first, last).map(async (index) => {
      const [found] =
        (await log.read({ from: LogIndex(index), to: LogIndex(index), bytesMax: 1 })) ?? [];
      return found?.kind === 'data' ? new TextDecoder().decode(found.data) : undefined;
    }),
  );
}

const segmentsOn = async (disk: SimulatedDisk): Promise<readonly string[]> =>
  (await disk.list('/log')).filter((name) => /^log_(inprogress_)?\d/.test(name));

describe('the log on disk', () => {
  const expectTruncationToPersist = async (
    segmentBytesMax: number,
    firstFile: RegExp,
  ): Promise<void> => {
    const disk = new SimulatedDisk();
    const log = await open(disk, segmentBytesMax);
    await write(log, 1, 1, 5);
    await write(log, 1, 6, 10);
    expect((await segmentsOn(disk))[0]).toMatch(firstFile);
    await log.write({ truncateFrom: LogIndex(4), entries: [] });
    await write(log, 2, 4, 8);
    const expected = range(0, 9).map((index) =>
      index < 1 || index > 8 ? undefined : textOf(index, index < 4 ? 1 : 2),
    );
    expect(await read(log, 0, 9)).toEqual(expected);
    await log.close();
    expect(await read(await open(disk, segmentBytesMax), 0, 9)).toEqual(expected);
  };

  it('openSegment: reads, truncates and rewrites the open segment, also across a restart', () =>
    expectTruncationToPersist(8_192, /^log_inprogress/));

  it('closedSegment: truncates a closed segment and reopens it for appends', () =>
    expectTruncationToPersist(200, /^log_0/));

  it('multiSegmentAndSegmentLogstorage: deletes a segment with its last entry, at either end', async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 1_000);
    for (let index = 1; index <= 500; index += 5) await write(log, 1, index, index + 4);
    const before = await segmentsOn(disk);
    expect(before.length).toBeGreaterThan(10);
    const endOf = (name = ''): number => Number(name.split('_')[2]);
    const [end, secondEnd] = [endOf(before[0]), endOf(before[1])];
    await log.truncatePrefix(LogIndex(end));
    expect(await segmentsOn(disk)).toEqual(before);
    await log.truncatePrefix(LogIndex(end + 1));
    expect(await segmentsOn(disk)).toEqual(before.slice(1));
    expect(await read(log, end, end + 1)).toEqual([undefined, textOf(end + 1, 1)]);
    await log.write({ truncateFrom: LogIndex(secondEnd + 2), entries: [] });
    expect(await segmentsOn(disk)).toHaveLength(2);
    await log.write({ truncateFrom: LogIndex(secondEnd + 1), entries: [] });
    expect(await segmentsOn(disk)).toHaveLength(1);
    await log.close();
    const { recovered } = await open(disk, 1_000);
    expect(recovered).toMatchObject({ firstIndex: end + 1, lastIndex: secondEnd });
  });

  it('appendCloseLoadAppend: continues appending after a close and reopen', async () => {
    const disk = new SimulatedDisk();
    const first = await open(disk, 1_000);
    for (let index = 1; index <= 100; index += 5) await write(first, 1, index, index + 4);
    await first.close();
    const second = await open(disk, 1_000);
    for (let index = 101; index <= 200; index += 5) await write(second, 2, index, index + 4);
    const expected = range(1, 200).map((index) => textOf(index, index <= 100 ? 1 : 2));
    expect(await read(second, 1, 200)).toEqual(expected);
  });

  it('fullSegmentHasGarbage: rejects a closed segment that is longer than its name says', async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 200);
    for (const index of range(1, 20)) await write(log, 1, index, index);
    await log.close();
    const [name = ''] = await segmentsOn(disk);
    const bytes = disk.contents(`/log/${name}`);
    disk.plant(`/log/${name}`, Uint8Array.of(...bytes, ...bytes.subarray(0, 30)));
    await expect(open(disk, 200)).rejects.toThrow(/is corrupt at offset .* nothing was changed/);
  });

  it('logMetaMissing: rejects a log without log_meta, which braft would delete', async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 200);
    for (const index of range(1, 20)) await write(log, 1, index, index);
    await log.close();
    const before = await segmentsOn(disk);
    await disk.remove('/log/log_meta');
    await expect(open(disk, 200)).rejects.toThrow(
      /log_meta is missing although the log was in use/,
    );
    expect(await segmentsOn(disk)).toEqual(before);
  });

  it('appendReadBadcase: fails with EIO on an unreadable or corrupt segment', async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 4_096);
    await write(log, 1, 1, 5);
    disk.flipBit('/log/log_inprogress_00000000000000000001', 8 * 26);
    await expect(read(log, 1, 1)).rejects.toMatchObject({ code: 'EIO' });
    disk.flipBit('/log/log_inprogress_00000000000000000001', 8 * 26);
    await log.close();
    disk.fault = ({ type, path }) =>
      type === 'open' && path.includes('inprogress') ? 'EACCES' : undefined;
    await expect(open(disk, 4_096)).rejects.toMatchObject({ code: 'EIO' });
    disk.fault = undefined;
    expect(await read(await open(disk, 4_096), 1, 5)).toEqual(range(1, 5).map((i) => textOf(i, 1)));
  });

  const expectConfigurationsToPersist = async (outgoing: Partial<Configuration>): Promise<void> => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 300);
    const recordOf = (letters: string): ConfigurationRecord => {
      const voters = new Set(letters.split('').map(peer));
      return {
        ...initialRecord(new Set()),
        configuration: { ...configurationOf(voters), ...outgoing },
      };
    };
    const [three, two] = [recordOf('abc'), recordOf('ab')];
    const entryOf = (index: number, configuration: ConfigurationRecord): LogEntry => {
      const id = { index: LogIndex(index), term: Term(1) };
      return { kind: 'configuration', id, configuration };
    };
    await log.write({ entries: [entryOf(1, three)] });
    for (const index of range(2, 20)) await write(log, 1, index, index);
    await log.write({ entries: [entryOf(21, two)] });
    await log.close();
    const reopened = await open(disk, 300);
    const found = [
      { ...three, index: 1 },
      { ...two, index: 21 },
    ];
    expect(reopened.recovered.configurations).toEqual(found);
    await reopened.write({ truncateFrom: LogIndex(15), entries: [] });
    await reopened.close();
    expect((await open(disk, 300)).recovered.configurations).toEqual(found.slice(0, 1));
  };

  it('logConfiguration: recovers configurations after a restart and after a truncation', () =>
    expectConfigurationsToPersist({}));

  it('jointConfiguration: recovers both halves of a joint configuration', () =>
    expectConfigurationsToPersist({ outgoing: new Set([peer('a'), peer('z')]) }));

  it('multiReadSingleModifyThreadSafe: reads the right entry or none during concurrent changes', async () => {
    const log = await open(new SimulatedDisk(), 400);
    for (const index of range(1, 100)) await write(log, 1, index, index);
    const changes = [
      log.truncatePrefix(LogIndex(40)),
      write(log, 1, 101, 120),
      log.write({ truncateFrom: LogIndex(90), entries: [data(90, 2)] }),
      log.truncatePrefix(LogIndex(60)),
    ];
    const reads = range(1, 5).map(() => read(log, 1, 89));
    const found = await Promise.all(reads);
    await Promise.all(changes);
    for (const texts of [...found, await read(log, 1, 89)]) {
      for (const [at, text] of texts.entries()) {
        if (at + 1 >= 60) expect(text).toBe(textOf(at + 1, 1));
        else expect([undefined, textOf(at + 1, 1)]).toContain(text);
      }
    }
    expect(await read(log, 89, 91)).toEqual([textOf(89, 1), textOf(90, 2), undefined]);
  });

  it('largeEntry: stores an entry that is larger than a segment', async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 4_096);
    const large = 'x'.repeat(3_000_000);
    await log.write({ entries: [data(1, 1)] });
    await log.write({ entries: [data(2, 1, large)] });
    await log.write({ entries: [data(3, 1)] });
    await log.close();
    const [first, second, third] = await read(await open(disk, 4_096), 1, 3);
    expect([first, third]).toEqual([textOf(1, 1), textOf(3, 1)]);
    expect(second === large).toBe(true);
  });

  it('setSnapshot, truncateSuffixToLastSnapshot, flushAndGetLastId: appends after a reset to a snapshot', async () => {
    const disk = new SimulatedDisk();
    const log = await open(disk, 4_096);
    await write(log, 1, 1, 10);
    await log.reset(LogIndex(1_001));
    expect(log.durableIndex()).toBe(1_000);
    await write(log, 2, 1_001, 1_001);
    await log.write({ truncateFrom: LogIndex(1_001), entries: [data(1_001, 3)] });
    await log.close();
    const reopened = await open(disk, 4_096);
    expect(reopened.recovered).toMatchObject({
      firstIndex: 1_001,
      lastIndex: 1_001,
      termRuns: [{ first: 1_001, term: 3 }],
    });
  });
});
