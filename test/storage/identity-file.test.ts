import { describe, expect, it } from '@jest/globals';
import { Incarnation, Lineage, LogIndex, Term } from '../../proto/model/ids.ts';
import { RaftError } from '../../proto/model/error.ts';
import { openIdentity } from '../../server/raft/storage/meta/identity-file.ts';
import type { Identity } from '../../server/raft/storage/meta/identity-storage.ts';
import { peer } from '../support/core-cluster.ts';
import { SimulatedDisk } from '../support/simulated-disk.ts';

const PATH = '/d/identity.json';
const IDENTITY: Identity = {
  clusterId: 'c1',
  group: 'Atomic',
  peer: 'a:1:0:0',
  incarnation: Incarnation('disk-1'),
  lineage: Lineage('first'),
  bound: true,
  joined: true,
  reset: undefined,
  supersededBy: undefined,
  prepared: undefined,
  formatVersion: 1,
};

/** A planned reset as it was saved before there were phases. */
const GOAL = { voters: ['a:1:0:0'], term: 7 };
const PLANNED = { planHash: 'h', from: 'first', lastLog: { term: 6, index: 9 } };

async function open(disk: SimulatedDisk): Promise<Identity> {
  const { group, peer } = IDENTITY;
  const opened = await openIdentity(disk, '/d', {
    group,
    peer,
    clusterId: '',
    generateIncarnation: () => 'disk-1',
    hasData: false,
  });
  return opened.current();
}

/** A disk that holds `IDENTITY` as this program writes it. */
async function written(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  await disk.makeDirectory('/d');
  const { group, peer, clusterId, lineage } = IDENTITY;
  const storage = await openIdentity(disk, '/d', {
    group,
    peer,
    clusterId,
    generateIncarnation: () => 'disk-1',
    hasData: false,
  });
  await storage.update({ lineage, bound: true, joined: true });
  await disk.syncDirectory('/d');
  return disk;
}

function planted(content: object): SimulatedDisk {
  const disk = new SimulatedDisk();
  disk.plant(PATH, new TextEncoder().encode(JSON.stringify(content)));
  return disk;
}

describe('the identity of a disk', () => {
  it('comes back as it was saved', async () => {
    expect(await open(await written())).toEqual(IDENTITY);
  });

  it('remembers a reset of the peers, in a format that older programs refuse', async () => {
    const disk = await written();
    const { group, peer: own } = IDENTITY;
    const storage = await openIdentity(disk, '/d', {
      group,
      peer: own,
      clusterId: '',
      generateIncarnation: () => 'x',
      hasData: false,
    });
    const goal = { voters: [peer('a'), peer('b')], term: Term(7) };
    const lastLog = { term: Term(6), index: LogIndex(9) };
    const prepared = { ...goal, planHash: 'h', lineage: Lineage('second'), lastLog };
    await storage.update({ prepared });
    expect(await open(disk)).toEqual({ ...IDENTITY, prepared, formatVersion: 2 });
    const reset = {
      ...goal,
      planned: { planHash: 'h', from: Lineage('first'), lastLog, phase: 'committed' as const },
    };
    await storage.update({ reset, prepared: undefined });
    expect(await open(disk)).toEqual({ ...IDENTITY, reset, formatVersion: 2 });
  });

  it.each([
    ['no list', { voters: 'a:1:0:0', term: 7 }],
    ['no peer', { voters: ['a'], term: 7 }],
    ['no term', { voters: ['a:1:0:0'] }],
    ['a term that is none', { voters: ['a:1:0:0'], term: -1 }],
    ['half a plan', { voters: ['a:1:0:0'], term: 7, planned: { planHash: 'h' } }],
    ['no end of the log', { ...GOAL, planned: { ...PLANNED, lastLog: { term: 6 } } }],
    ['an unknown phase', { ...GOAL, planned: { ...PLANNED, phase: 'half' } }],
  ])('with a reset that has %s is refused', async (_, reset) => {
    await expect(open(planted({ ...IDENTITY, reset }))).rejects.toThrow(
      '"reset" is missing or invalid',
    );
  });

  it('of before there were phases has a reset that is committed', async () => {
    const { reset } = await open(planted({ ...IDENTITY, reset: { ...GOAL, planned: PLANNED } }));
    expect(reset).toEqual({ ...GOAL, planned: { ...PLANNED, phase: 'committed' } });
  });

  it('remembers that its history was superseded, whatever happens to it later', async () => {
    const supersededBy = Lineage('second');
    expect(await open(planted({ ...IDENTITY, supersededBy }))).toEqual({
      ...IDENTITY,
      supersededBy,
    });
  });

  it.each([
    ['group Atomic, not Other', { group: 'Other' }],
    ['peer a:1:0:0, not b:1:0:0', { peer: 'b:1:0:0' }],
    ['cluster c1, not c2', { clusterId: 'c2' }],
  ])('keeps a directory for its owner: it belongs to %s', async (owner, change) => {
    const { group, peer, clusterId } = IDENTITY;
    const disk = await written();
    const before = disk.contents(PATH);
    const opened = openIdentity(disk, '/d', {
      group,
      peer,
      clusterId,
      generateIncarnation: () => 'disk-2',
      hasData: true,
      ...change,
    });
    await expect(opened).rejects.toMatchObject({ code: 'EINVAL' });
    await expect(opened).rejects.toThrow(`the data directory /d belongs to ${owner}; use another`);
    expect(disk.contents(PATH)).toEqual(before);
  });

  it('is never another one after a flipped bit', async () => {
    const disk = await written();
    const bits = disk.contents(PATH).length * 8;
    for (let bit = 0; bit < bits; bit++) {
      disk.flipBit(PATH, bit);
      const found = await open(disk).catch((error: unknown) => error);
      if (found instanceof RaftError) expect(found.code).toBe('EIO');
      else expect(found).toEqual(IDENTITY);
      disk.flipBit(PATH, bit);
    }
  });

  it('that is damaged is refused with file, problem and remedy', async () => {
    const disk = planted({ ...IDENTITY, crc32c: '00000000' });
    await expect(open(disk)).rejects.toThrow(
      '/d/identity.json is corrupt: its checksum does not match; ' +
        'remove this member from the group, wipe its disk and add it again',
    );
  });

  it('of an older layout, without a checksum, is accepted', async () => {
    expect(await open(planted(IDENTITY))).toEqual(IDENTITY);
    expect(await open(planted({ ...IDENTITY, lineage: undefined }))).toEqual({
      ...IDENTITY,
      lineage: undefined,
    });
  });

  it.each([
    ['a field that is missing', { bound: undefined }, /"bound" is missing/],
    ['a field of another type', { joined: 'yes' }, /"joined" is missing or invalid/],
    ['a text of another type', { group: 7 }, /"group" is missing or invalid/],
    ['no format', { formatVersion: undefined }, /"formatVersion" is missing or invalid/],
    ['half an order', { prepared: {} }, /"prepared" is missing or invalid/],
    ['a field that was never there', { crc32d: '00000000' }, /"crc32d" is an unknown field/],
    ['a newer format', { formatVersion: 3 }, /format version 3, which this program cannot read/],
  ])('without a checksum and with %s is refused', async (_, change, message) => {
    await expect(open(planted({ ...IDENTITY, ...change }))).rejects.toThrow(message);
  });
});
