import { isDeepStrictEqual } from 'node:util';
import { RaftError } from '../../common/model/error.ts';
import type { DiskContent } from '../../server/raft/storage/disk-content.ts';
import { readDisk } from '../../server/raft/storage/read-disk.ts';
import type { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { usedDisk } from '../support/disk/used-disk.ts';
import type { Decoder } from './decoder.ts';
import { mutated } from './random-bytes.ts';

const DATA = '/data';
/** Size of the checksum trailer in our files. braft's files do not have it. */
const SEAL_BYTES = 6;
const LENGTH_BYTES = 4;
const SEALED = /\/(log_meta|raft_meta|__raft_snapshot_meta)$/;

/**
 * Returns a decoder for each file in a data directory, which reads the directory as startup does.
 */
export async function dataFolderDecoders(): Promise<readonly Decoder[]> {
  const disk = await usedDisk();
  const right = await readDisk(disk, DATA);
  const paths = disk.paths();
  return [
    ...paths.map((path) => ourFile(disk, path, right)),
    ...paths.filter((path) => SEALED.test(path)).map((path) => braftFile(disk, path)),
  ];
}

function ourFile(disk: SimulatedDisk, path: string, right: DiskContent): Decoder {
  const contents = disk.contents(path);
  return {
    name: path.slice(DATA.length + 1),
    inputs: mutated([contents]),
    decode: async (bytes) => {
      const found = await readWith(disk, path, bytes);
      if (found.corruption !== '' || hasGap(found)) throw new RaftError('EIO', found.corruption);
      if (!isEquivalent(found, right)) throw new Error('the decoded state is wrong');
    },
    rejection: RaftError,
  };
}

/** The commit record is written without a sync, so an invalid one is ignored. */
function isEquivalent(found: DiskContent, right: DiskContent): boolean {
  const withoutCommitIndex = (content: DiskContent): object => ({
    ...content,
    committedIndex: 0,
    log: { ...content.log, committedIndex: 0 },
  });
  return (
    found.committedIndex <= right.committedIndex &&
    isDeepStrictEqual(withoutCommitIndex(found), withoutCommitIndex(right))
  );
}

/** Returns whether entries are missing between the snapshot and the log, which prevents startup. */
function hasGap({ log, snapshot }: DiskContent): boolean {
  return log.firstIndex > (snapshot?.lastIncluded.index ?? 0) + 1;
}

/**
 * Without a checksum, corruption may be undetectable, so the file only has to be read or rejected.
 */
function braftFile(disk: SimulatedDisk, path: string): Decoder {
  const message = disk.contents(path).slice(LENGTH_BYTES, -SEAL_BYTES);
  return {
    name: `${path.slice(DATA.length + 1)} of braft`,
    inputs: mutated([message]),
    decode: async (bytes) => {
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt32BE(bytes.length);
      const { corruption } = await readWith(disk, path, Buffer.concat([length, bytes]));
      if (corruption !== '') throw new RaftError('EIO', corruption);
    },
    rejection: RaftError,
  };
}

/**
 * Reads the directory with one file replaced. Reading does not modify the disk, so it is reused.
 */
async function readWith(
  disk: SimulatedDisk,
  path: string,
  bytes: Uint8Array,
): Promise<DiskContent> {
  const before = disk.contents(path);
  disk.plant(path, bytes);
  try {
    return await readDisk(disk, DATA);
  } finally {
    disk.plant(path, before);
  }
}
