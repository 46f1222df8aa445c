import { describe, expect, it } from '@jest/globals';
import { StablePBMeta } from '../../proto/gen/braft/storage.ts';
import { RaftError } from '../../common/model/error.ts';
import { Term } from '../../common/model/ids.ts';
import { loadMetaFile, saveMetaFile } from '../../server/raft/storage/meta/meta-file.ts';
import { openRaftMeta } from '../../server/raft/storage/meta/raft-meta-file.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const MESSAGE = { term: 1, votedfor: 'abc' };
const ENCODED = StablePBMeta.encode(StablePBMeta.fromPartial(MESSAGE)).finish();
const NEW_DISK = { lastLogTerm: 0, mayHaveVoted: false, acceptLostVote: false };

describe('a metadata file of the log, the vote or a snapshot', () => {
  it('protobufFile: reads back what was saved', async () => {
    const disk = new SimulatedDisk();
    await disk.makeDirectory('/d');
    await saveMetaFile(disk, '/d/meta', ENCODED);
    expect(await loadMetaFile(disk, '/d/meta', StablePBMeta)).toEqual(MESSAGE);
  });

  it("is read in braft's format if it has no checksum", async () => {
    const disk = new SimulatedDisk();
    disk.plant('/d/meta', Uint8Array.of(0, 0, 0, ENCODED.length, ...ENCODED));
    expect(await loadMetaFile(disk, '/d/meta', StablePBMeta)).toEqual(MESSAGE);
  });

  it('is rejected if corruption spans both the message and the checksum marker', async () => {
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

  it("is rejected if it is in braft's format and has an unknown field", async () => {
    const disk = new SimulatedDisk();
    const unknown = [0x78, 1];
    const length = ENCODED.length + unknown.length;
    disk.plant('/d/meta', Uint8Array.of(0, 0, 0, length, ...ENCODED, ...unknown));
    await expect(loadMetaFile(disk, '/d/meta', StablePBMeta)).rejects.toThrow(
      'it has unknown fields',
    );
  });

  it('singleStableStorage: starts at term 1 without a vote, and recovers the last save', async () => {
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
    ['a vote for an invalid peer id', { term: 7, votedfor: 'x' }, '"x" is not a peer id'],
  ])('is rejected if its checksum is valid but it holds %s', async (_, fields, problem) => {
    const disk = new SimulatedDisk();
    await disk.makeDirectory('/d');
    const nothing = { term: undefined, votedfor: undefined, votedIncarnation: undefined };
    const message = StablePBMeta.encode({ ...nothing, ...fields }).finish();
    await saveMetaFile(disk, '/d/raft_meta', message);
    const opened = openRaftMeta(disk, '/d', { ...NEW_DISK, acceptLostVote: true });
    await expect(opened).rejects.toThrow(`/d/raft_meta is corrupt: ${problem}`);
  });

  it('never yields a different term or vote after a bit flip', async () => {
    const disk = new SimulatedDisk();
    const meta = await openRaftMeta(disk, '/d', NEW_DISK);
    const saved = { term: Term(7), votedFor: peer('a'), votedIncarnation: undefined };
    await meta.save(saved);
    const bits = disk.contents('/d/raft_meta').length * 8;
    let rejected = 0;
    for (let bit = 0; bit < bits; bit++) {
      const copy = disk.durableCopy();
      copy.flipBit('/d/raft_meta', bit);
      try {
        expect((await openRaftMeta(copy, '/d', NEW_DISK)).recovered).toEqual(saved);
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        rejected++;
      }
    }
    expect(rejected).toBe(bits);
  });
});
