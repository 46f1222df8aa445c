import { expect, it } from '@jest/globals';
import { GetReplicaResponse } from '../../../../../proto/gen/raft/v1/cli.ts';
import { DiskReader } from '../../../../../operator/recovery/inventory/disk-reader.ts';

const CLUSTER = { namespace: 'demo', name: 'c' };

/** A fake server that counts how often its disk is verified. */
class ShownDisk {
  damage = '';
  index = 7;
  readThrough = 0;

  replica({ verify }: { readonly verify: boolean }): Promise<GetReplicaResponse> {
    if (verify) this.readThrough++;
    const corruption = verify ? this.damage : '';
    const lastLog = { term: 1, index: this.index };
    return Promise.resolve(
      GetReplicaResponse.fromPartial({ corruption, verified: verify, lastLog }),
    );
  }
}

it('verifies an intact disk once, until it changes or the cache is cleared', async () => {
  const reader = new DiskReader(CLUSTER);
  const disk = new ShownDisk();
  for (let look = 0; look < 3; look++) await reader.read(0, disk);
  expect(disk.readThrough).toBe(1);
  disk.index++;
  await reader.read(0, disk);
  expect(disk.readThrough).toBe(2);
  disk.damage = 'a bit has flipped';
  expect(await reader.read(0, disk)).toMatchObject({ damage: '', verified: true });
  reader.forget();
  expect(await reader.read(0, disk)).toMatchObject({ damage: 'a bit has flipped' });
});

it('reports a corrupt disk as intact after it is repaired', async () => {
  const reader = new DiskReader(CLUSTER);
  const disk = new ShownDisk();
  disk.damage = 'a bit has flipped';
  expect(await reader.read(0, disk)).toMatchObject({ damage: 'a bit has flipped' });
  disk.damage = '';
  expect(await reader.read(0, disk)).toMatchObject({ damage: '', verified: true });
});
