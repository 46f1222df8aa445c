import { describe, expect, it } from '@jest/globals';
import { Incarnation, Lineage, LogIndex, Term } from '../../common/model/ids.ts';
import { RaftError } from '../../common/model/error.ts';
import { sealedJson } from '../../common/files/sealed-json.ts';
import { openIdentity } from '../../server/raft/storage/meta/identity-file.ts';
import type { Identity } from '../../server/raft/storage/meta/identity-storage.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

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
};

const GOAL = { voters: ['a:1:0:0'], term: 7 };
const PLANNED = {
  planHash: 'h',
  from: 'first',
  lastLog: { term: 6, index: 9 },
  phase: 'committed',
};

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

/** Returns a disk that holds `IDENTITY` in the current format. */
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
  disk.plant(PATH, sealedJson({ formatVersion: 3, ...content }));
  return disk;
}

describe('the identity file', () => {
  it('reads back what was saved', async () => {
    expect(await open(await written())).toEqual(IDENTITY);
  });

  it('stores a peer reset', async () => {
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
    expect(await open(disk)).toEqual({ ...IDENTITY, prepared });
    const reset = {
      ...goal,
      planned: { planHash: 'h', from: Lineage('first'), lastLog, phase: 'committed' as const },
    };
    await storage.update({ reset, prepared: undefined });
    expect(await open(disk)).toEqual({ ...IDENTITY, reset });
  });

  it.each([
    ['voters that are not a list', { voters: 'a:1:0:0', term: 7 }],
    ['an invalid peer', { voters: ['a'], term: 7 }],
    ['no term', { voters: ['a:1:0:0'] }],
    ['an invalid term', { voters: ['a:1:0:0'], term: -1 }],
    ['an incomplete plan', { voters: ['a:1:0:0'], term: 7, planned: { planHash: 'h' } }],
    ['an incomplete last log id', { ...GOAL, planned: { ...PLANNED, lastLog: { term: 6 } } }],
    ['an unknown phase', { ...GOAL, planned: { ...PLANNED, phase: 'half' } }],
  ])('is rejected if its reset has %s', async (_, reset) => {
    await expect(open(planted({ ...IDENTITY, reset }))).rejects.toThrow(
      '"reset" is missing or invalid',
    );
  });

  it('keeps the lineage that superseded it', async () => {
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
  ])('rejects another owner: the directory belongs to %s', async (owner, change) => {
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

  it('never yields a different identity after a bit flip', async () => {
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

  it('reports corruption with the file, the cause and the remedy', async () => {
    const disk = new SimulatedDisk();
    disk.plant(PATH, new TextEncoder().encode(JSON.stringify({ ...IDENTITY, formatVersion: 3 })));
    await expect(open(disk)).rejects.toThrow(
      /^\/d\/identity.json is corrupt: the checksum does not match; keep this disk.*; if the other members have a leader.*another, empty directory/,
    );
  });

  it.each([
    ['a missing field', { bound: undefined }, /"bound" is missing/],
    ['a boolean of the wrong type', { joined: 'yes' }, /"joined" is missing or invalid/],
    ['a string of the wrong type', { group: 7 }, /"group" is missing or invalid/],
    ['no format version', { formatVersion: undefined }, /"formatVersion" is missing or invalid/],
    ['an incomplete prepared reset', { prepared: {} }, /"prepared" is missing or invalid/],
    ['a format of 0.1.0', { formatVersion: 2 }, /npm run migrate/],
    ['a newer format', { formatVersion: 4 }, /format version 4, .* cannot read; upgrade it/],
  ])('is rejected if it has %s', async (_, change, message) => {
    await expect(open(planted({ ...IDENTITY, ...change }))).rejects.toThrow(message);
  });
});
