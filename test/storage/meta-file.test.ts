import { describe, expect, it } from '@jest/globals';
import { StablePBMeta } from '../../proto/gen/braft/storage.ts';
import { RaftError } from '../../proto/model/error.ts';
import { Term } from '../../proto/model/ids.ts';
import { loadMetaFile, saveMetaFile } from '../../server/raft/storage/meta/meta-file.ts';
import { openRaftMeta } from '../../server/raft/storage/meta/raft-meta-file.ts';
import { peer } from '../support/core-cluster.ts';
import { SimulatedDisk } from '../support/simulated-disk.ts';

const MESSAGE = { term: 1, votedfor: 'abc' };
const ENCODED = StablePBMeta.encode(StablePBMeta.fromPartial(MESSAGE)).finish();
const NEW_DISK = { lastLogTerm: 0, mayHaveVoted: false, acceptLostVote: false };

describe('a small file of the log, the vote or a snapshot', () => {
  it('protobufFile: comes back as it was saved', async () => {
    const disk = new SimulatedDisk();
    await disk.makeDirectory('/d');
    await saveMetaFile(disk, '/d/meta', ENCODED);
    expect(await loadMetaFile(disk, '/d/meta', StablePBMeta)).toEqual(MESSAGE);
  });

  it("without our checksum is read as braft's", async () => {
    const disk = new SimulatedDisk();
    disk.plant('/d/meta', Uint8Array.of(0, 0, 0, ENCODED.length, ...ENCODED));
    expect(await loadMetaFile(disk, '/d/meta', StablePBMeta)).toEqual(MESSAGE);
  });

  it('is refused when damage reaches from the message into the mark of the checksum', async () => {
    const disk = new SimulatedDisk();
    await disk.makeDirectory('/d');
    await saveMetaFile(disk, '/d/meta', ENCODED);
    const bytes = disk.contents('/d/meta');
    bytes.fill(0, bytes.length - 8, bytes.length - 4);
    disk.plant('/d/meta', bytes);
    await expect(loadMetaFile(disk, '/d/meta', StablePBMeta)).rejects.toThrow(
      '/d/meta is corrupt: it has unknown fields or a corrupt checksum',
    );
  });

  it("is refused when it is braft's and has a field that is not known here", async () => {
    const disk = new SimulatedDisk();
    const unknown = [0x78, 1];
    const length = ENCODED.length + unknown.length;
    disk.plant('/d/meta', Uint8Array.of(0, 0, 0, length, ...ENCODED, ...unknown));
    await expect(loadMetaFile(disk, '/d/meta', StablePBMeta)).rejects.toThrow(
      'it has unknown fields',
    );
  });

  it('singleStableStorage: a new disk has term 1 and no vote; what was saved last comes back', async () => {
    const disk = new SimulatedDisk();
    const meta = await openRaftMeta(disk, '/d', NEW_DISK);
    expect(meta.recovered).toEqual({ term: 1 });
    await meta.save({ term: Term(10), votedFor: peer('a'), votedIncarnation: undefined });
    const last = { term: Term(11), votedFor: peer('b'), votedIncarnation: undefined };
    await meta.save(last);
    disk.crashLosingAll();
    expect((await openRaftMeta(disk, '/d', NEW_DISK)).recovered).toEqual(last);
  });

  it.each([
    ['no term', { votedfor: peer('a') }, 'term or vote is missing'],
    ['no vote', { term: 7 }, 'term or vote is missing'],
    ['a vote for nobody known', { term: 7, votedfor: 'x' }, '"x" is not a peer id'],
  ])('that is whole but holds %s is refused: it may have voted', async (_, fields, problem) => {
    const disk = new SimulatedDisk();
    await disk.makeDirectory('/d');
    const nothing = { term: undefined, votedfor: undefined, votedIncarnation: undefined };
    const message = StablePBMeta.encode({ ...nothing, ...fields }).finish();
    await saveMetaFile(disk, '/d/raft_meta', message);
    const opened = openRaftMeta(disk, '/d', { ...NEW_DISK, acceptLostVote: true });
    await expect(opened).rejects.toThrow(`/d/raft_meta is corrupt: ${problem}`);
  });

  it('never gives another term or vote after a flipped bit', async () => {
    const disk = new SimulatedDisk();
    const meta = await openRaftMeta(disk, '/d', NEW_DISK);
    const saved = { term: Term(7), votedFor: peer('a'), votedIncarnation: undefined };
    await meta.save(saved);
    const bits = disk.contents('/d/raft_meta').length * 8;
    let refused = 0;
    for (let bit = 0; bit < bits; bit++) {
      const copy = disk.durableCopy();
      copy.flipBit('/d/raft_meta', bit);
      try {
        expect((await openRaftMeta(copy, '/d', NEW_DISK)).recovered).toEqual(saved);
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        refused++;
      }
    }
    expect(refused).toBe(bits);
  });
});
