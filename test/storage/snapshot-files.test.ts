import { beforeEach, describe, expect, it } from '@jest/globals';
import { LocalSnapshotPbMeta } from '../../proto/gen/braft/storage.ts';
import { assert } from '../../server/raft/core/assert.ts';
import { LogIndex, Term } from '../../common/model/ids.ts';
import { loadMetaFile, saveMetaFile } from '../../server/raft/storage/meta/meta-file.ts';
import { SnapshotDirectory } from '../../server/raft/storage/snapshot/snapshot-directory.ts';
import { CoreCluster } from '../support/raft/core-cluster.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const FOLDER = '/s/snapshot_00000000000000000007';
const META = `${FOLDER}/__raft_snapshot_meta`;

let disk: SimulatedDisk;
let snapshots: SnapshotDirectory;

/** Saves a snapshot with one file for each of `names`. */
async function save(...names: readonly string[]): Promise<void> {
  const { index: configurationIndex, ...configuration } = new CoreCluster('a')
    .state('a')
    .configurations.latest();
  const lastIncluded = { index: LogIndex(7), term: Term(2) };
  await snapshots.save({ lastIncluded, configuration, configurationIndex }, async (writer) => {
    for (const name of names) {
      writer.addFile(name);
      const file = await disk.open(`${writer.path}/${name}`, 'create');
      file.writeNow(Uint8Array.of(1, 2, 3), 0);
    }
  });
}

/** Modifies the snapshot metadata and saves it with a valid checksum. */
async function rewrite(change: (meta: LocalSnapshotPbMeta) => object): Promise<void> {
  const meta = await loadMetaFile(disk, META, LocalSnapshotPbMeta);
  assert(meta !== undefined, 'the snapshot has no meta');
  await saveMetaFile(disk, META, LocalSnapshotPbMeta.encode({ ...meta, ...change(meta) }).finish());
}

beforeEach(async () => {
  disk = new SimulatedDisk();
  snapshots = await SnapshotDirectory.open(disk, '/s');
});

describe('the files of a snapshot', () => {
  it.each(['', '.', '..', '../secret', 'a/b', 'a\0', '__raft_snapshot_meta', 'x'.repeat(256)])(
    'cannot have an unsafe or reserved name: %j',
    async (name) => {
      await expect(save(name)).rejects.toMatchObject({ code: 'EINVAL' });
      expect(await disk.list('/s')).toEqual([]);
    },
  );

  it('must have distinct names', async () => {
    await expect(save('data', 'data')).rejects.toMatchObject({ code: 'EEXIST' });
  });

  it('are the only files that a reader can access', async () => {
    await save('data');
    const reader = await snapshots.open();
    expect(await reader?.read('data', 1, 9)).toEqual(Uint8Array.of(2, 3));
    await expect(reader?.read('../snapshot', 0, 9)).rejects.toMatchObject({ code: 'EPERM' });
    // A second close must not release the directory's own reference to the newest snapshot.
    for (let times = 0; times < 2; times++) await reader?.close();
    expect(await disk.list(FOLDER)).toContain('data');
  });

  it("are accepted in braft's format, without sizes and checksums", async () => {
    await save('data');
    await rewrite(({ files }) => ({ files: files.map(({ name }) => ({ name, meta: undefined })) }));
    const reader = await (await SnapshotDirectory.open(disk, '/s')).open();
    expect(reader?.files).toEqual([{ name: 'data', size: 3, checksum: '' }]);
  });
});

it.each<[string, () => Promise<void> | void, RegExp]>([
  ['its metadata file is missing', () => disk.remove(META), /__raft_snapshot_meta is missing/],
  ['a file is missing', () => disk.remove(`${FOLDER}/data`), /data is missing/],
  [
    'a file is truncated',
    () => {
      disk.plant(`${FOLDER}/data`, Uint8Array.of(1, 2));
    },
    /data is corrupt: its size differs/,
  ],
  [
    'its index and term are missing',
    () => rewrite(() => ({ meta: undefined })),
    /the snapshot metadata is missing/,
  ],
  [
    'a file has no name',
    () => rewrite(() => ({ files: [{ name: undefined, meta: undefined }] })),
    /"" is not a valid snapshot file name/,
  ],
])('rejects a snapshot when %s', async (_, corrupt, problem) => {
  await save('data');
  await corrupt();
  await expect(SnapshotDirectory.open(disk, '/s')).rejects.toThrow(problem);
});
