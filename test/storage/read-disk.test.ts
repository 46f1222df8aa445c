import { beforeAll, describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { sealedJson } from '../../common/files/sealed-json.ts';
import type { LogEntry } from '../../server/raft/core/entry.ts';
import { Lineage, LogIndex, Term } from '../../common/model/ids.ts';
import type { ConfigurationRecord } from '../../server/raft/core/membership.ts';
import { createPrng } from '../../server/raft/core/prng.ts';
import { RaftError } from '../../common/model/error.ts';
import type { DiskContent } from '../../server/raft/storage/disk-content.ts';
import { openStorage, type OpenStorage } from '../../server/raft/storage/open-storage.ts';
import { hasLostDurableMark } from '../../server/raft/storage/lost-mark.ts';
import { readDisk } from '../../server/raft/storage/read-disk.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const LAST = 40;
const SNAPSHOT = 12;
/** Number of bits flipped in each file. */
const FLIPS = 25;
const READING = ['open', 'list', 'stat', 'read'];

const CONFIGURATION: ConfigurationRecord = {
  configuration: {
    voters: new Set([peer('a'), peer('b')]),
    learners: new Set(),
    incarnations: new Map(),
  },
  fence: 3,
  operations: [],
  formatVersion: 1,
};

function entry(index: number): LogEntry {
  const id = { index: LogIndex(index), term: Term(2) };
  if (index === 1) return { kind: 'configuration', id, configuration: CONFIGURATION };
  return { kind: 'data', id, data: new TextEncoder().encode(`entry ${String(index)}`) };
}

const open = (disk: SimulatedDisk): Promise<OpenStorage> =>
  openStorage(disk, {
    dataPath: '/data',
    group: 'Atomic',
    peer: peer('a'),
    clusterId: 'cluster',
    generateIncarnation: () => 'disk',
    segmentBytesMax: 300,
  });

/** Returns a disk with a snapshot, several closed segments and an open one. */
async function usedDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const storage = await open(disk);
  await storage.identity.update({ joined: true, lineage: Lineage('root') });
  await storage.meta.save({ term: Term(3), votedFor: peer('b'), votedIncarnation: undefined });
  for (let index = 1; index <= LAST; index++) await storage.log.write({ entries: [entry(index)] });
  const meta = {
    lastIncluded: { index: LogIndex(SNAPSHOT), term: Term(2) },
    configuration: CONFIGURATION,
    configurationIndex: LogIndex(1),
  };
  await storage.snapshots.save(meta, async (writer) => {
    const file = await disk.open(`${writer.path}/data`, 'create');
    file.writeNow(new Uint8Array(500).fill(7), 0);
    await file.close();
    writer.addFile('data');
  });
  await storage.log.truncatePrefix(LogIndex(SNAPSHOT - 4));
  await storage.close();
  return disk;
}

/** Returns the error with which a server fails to start from this disk, or '' if it starts. */
async function startupErrorOf(disk: SimulatedDisk): Promise<string> {
  try {
    await (await open(disk)).close();
    return '';
  } catch (error) {
    if (error instanceof RaftError) return error.message;
    throw error;
  }
}

describe('a lost durable mark', () => {
  const MARK = '/data/log/durable';

  async function reportsAtStart(disk: SimulatedDisk): Promise<boolean> {
    let isReported = false;
    const storage = await openStorage(disk, {
      dataPath: '/data',
      group: 'Atomic',
      peer: peer('a'),
      generateIncarnation: () => 'disk',
      onLostDurableMark: () => (isReported = true),
    });
    await storage.close();
    return isReported;
  }

  it.each(['deleted', 'overwritten'])('is reported once if it was %s', async (fault) => {
    const disk = await usedDisk();
    await disk.remove(MARK);
    if (fault === 'overwritten') {
      const file = await disk.open(MARK, 'create');
      file.writeNow(new Uint8Array(44).fill(7), 0);
      await file.close();
    }
    expect(await hasLostDurableMark(disk, '/data')).toBe(true);
    expect(await reportsAtStart(disk)).toBe(true);
    expect(await reportsAtStart(disk)).toBe(false);
  });

  it('is not reported for a new directory or an empty log', async () => {
    const disk = new SimulatedDisk();
    expect(await reportsAtStart(disk)).toBe(false);
    expect(await reportsAtStart(disk)).toBe(false);
  });

  it("is not reported for a directory without an identity, such as braft's", async () => {
    const disk = await usedDisk();
    await disk.remove(MARK);
    await disk.remove('/data/identity.json');
    expect(await hasLostDurableMark(disk, '/data')).toBe(false);
  });
});

describe('readDisk', () => {
  let disk: SimulatedDisk;
  let intact: DiskContent;

  beforeAll(async () => {
    disk = await usedDisk();
    intact = await readDisk(disk, '/data');
  });

  it('returns the state that a server would recover', async () => {
    const storage = await open(disk.durableCopy());
    expect(intact).toEqual({
      identity: storage.identity.current(),
      hardState: storage.meta.recovered,
      log: storage.log.recovered,
      snapshot: storage.snapshots.recovered,
      committedIndex: SNAPSHOT,
      corruption: '',
    });
    expect(intact.log.lastIndex).toBe(LAST);
    expect(intact.snapshot?.lastIncluded.index).toBe(SNAPSHOT);
  });

  it('never writes to the disk', async () => {
    const readOnly = disk.durableCopy();
    readOnly.fault = ({ type }) => (READING.includes(type) ? undefined : 'EROFS');
    expect(await readDisk(readOnly, '/data')).toEqual(intact);
  });

  it('reports the same error as a server for a bit flip in any file', async () => {
    const prng = createPrng(1);
    let rejected = 0;
    for (const path of disk.paths()) {
      const bits = disk.contents(path).length * 8;
      for (let flip = 0; flip < FLIPS; flip++) {
        const copy = disk.durableCopy();
        copy.flipBit(path, Math.floor(prng.next() * bits));
        const { corruption } = await readDisk(copy, '/data');
        const startupError = await startupErrorOf(copy);
        expect(corruption).toBe(startupError);
        if (startupError !== '') rejected++;
      }
    }
    expect(rejected).toBeGreaterThan(5 * FLIPS);
  });

  it('reports the file and offset of a corrupt entry, and the entries before it', async () => {
    const closed = disk.paths().filter((path) => /log_\d{20}_\d{20}$/.test(path));
    const corruptPath = closed[2] ?? '';
    const first = Number(/log_(\d{20})/.exec(corruptPath)?.[1]);
    const copy = disk.durableCopy();
    copy.flipBit(corruptPath, 8 * 30);
    const { corruption, log, identity, hardState } = await readDisk(copy, '/data');
    expect(corruption).toContain(`${corruptPath} is corrupt at offset 0: the payload checksum`);
    expect(log.lastIndex).toBe(first - 1);
    expect({ identity, hardState }).toEqual({
      identity: intact.identity,
      hardState: intact.hardState,
    });
  });

  it('reports the last index of a log whose log_meta is missing', async () => {
    const copy = disk.durableCopy();
    await copy.remove('/data/log/log_meta');
    const { corruption, log } = await readDisk(copy, '/data');
    expect(corruption).toContain('/data/log/log_meta is missing although the log was in use');
    expect(log.lastIndex).toBe(LAST);
  });

  it.each(['/data/raft_meta/raft_meta', '/data/log'])(
    'reports the same error as a server when %s is missing',
    async (path) => {
      const copy = disk.durableCopy();
      await copy.remove(path);
      const { corruption } = await readDisk(copy, '/data');
      expect(corruption).toContain(path);
      expect(corruption).toBe(await startupErrorOf(copy));
    },
  );

  it('returns the metadata of a corrupt snapshot', async () => {
    const copy = disk.durableCopy();
    const path = disk.paths().find((one) => one.endsWith('/data')) ?? '';
    copy.flipBit(path, 8 * 100);
    const { corruption, snapshot } = await readDisk(copy, '/data');
    expect(corruption).toContain(`${path} is corrupt: its checksum does not match`);
    expect(snapshot).toEqual(intact.snapshot);
  });

  it('still reads the log when the identity is corrupt', async () => {
    const copy = disk.durableCopy();
    copy.flipBit('/data/identity.json', 8 * 40);
    const { corruption, identity, log } = await readDisk(copy, '/data');
    expect(corruption).toContain('/data/identity.json is corrupt');
    expect(identity).toMatchObject({ group: '', peer: '', incarnation: '', joined: true });
    expect(log).toEqual(intact.log);
  });

  it('reports no corruption on an empty disk', async () => {
    const { corruption, log, hardState } = await readDisk(new SimulatedDisk(), '/data');
    expect(corruption).toBe('');
    expect([log.lastIndex, hardState.term]).toEqual([0, 1]);
  });

  it('rejects a newer format version', async () => {
    const copy = disk.durableCopy();
    copy.plant('/data/identity.json', sealedJson({ formatVersion: 99 }));
    await expect(readDisk(copy, '/data')).rejects.toThrow(/format version 99.* upgrade it/);
  });

  it('reads a directory written by braft, which has no identity', async () => {
    const braft = new SimulatedDisk();
    const files = [
      'log/log_meta',
      'raft_meta/raft_meta',
      'log/log_inprogress_00000000000000000001',
    ];
    for (const file of files) {
      braft.plant(`/data/${file}`, readFileSync(`test/fixtures/braft-data/log-only/${file}`));
    }
    const { corruption, identity, log } = await readDisk(braft, '/data');
    expect(corruption).toBe('');
    expect(identity).toMatchObject({ incarnation: '', joined: true });
    expect(log.configurations[0]?.configuration.voters.size).toBe(3);
  });
});
