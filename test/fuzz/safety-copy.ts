import { isDeepStrictEqual } from 'node:util';
import { RaftError } from '../../common/model/error.ts';
import { openIdentity } from '../../server/raft/storage/meta/identity-file.ts';
import { readDisk } from '../../server/raft/storage/read-disk.ts';
import { makeSafetyCopy, restoreSafetyCopy } from '../../server/raft/storage/safety-copy.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { usedDisk } from '../support/disk/used-disk.ts';
import type { Decoder } from './decoder.ts';
import { mutated } from './random-bytes.ts';

const DATA = '/data';
const PLAN_HASH = 'c0ffee03';
const COPY = `${DATA}/safety/${PLAN_HASH}`;
const LIST = `${COPY}/complete.json`;
const OWNER = {
  group: 'Test',
  peer: peer('a'),
  clusterId: '',
  hasData: true,
  generateIncarnation: () => 'another',
};

/**
 * Fuzzes the manifest of a safety copy whose log was already restored by an interrupted rollback.
 */
export async function safetyCopyDecoder(): Promise<Decoder> {
  const disk = await usedDisk();
  const right = await readDisk(disk, DATA);
  await makeSafetyCopy(disk, DATA, PLAN_HASH);
  await disk.remove(`${COPY}/log`);
  await disk.syncDirectory(COPY);
  return {
    name: 'safety copy manifest',
    inputs: mutated([disk.contents(LIST)]),
    decode: async (bytes) => {
      const corrupted = disk.durableCopy();
      corrupted.plant(LIST, bytes);
      const identify = (directory: string) => openIdentity(corrupted, directory, OWNER);
      await restoreSafetyCopy(corrupted, DATA, { planHash: PLAN_HASH, identify });
      const found = await readDisk(corrupted, DATA);
      if (!isDeepStrictEqual(found, right)) throw new Error('the restored state is wrong');
    },
    rejection: RaftError,
  };
}
