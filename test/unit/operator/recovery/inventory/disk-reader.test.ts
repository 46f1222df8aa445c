import { expect, it } from '@jest/globals';
import { GetReplicaResponse } from '../../../../../proto/gen/raft/v1/cli.ts';
import { DiskReader } from '../../../../../operator/recovery/inventory/disk-reader.ts';

const CLUSTER = { namespace: 'demo', name: 'c' };

/** A server whose disk can be read through, and how often it was. */
class ShownDisk {
  damage = '';
  index = 7;
  readThrough = 0;

  replica({ verify }: { readonly verify: boolean }): Promise<GetReplicaResponse> {
    if (verify) this.readThrough++;
    const damage = verify ? this.damage : '';
    const lastLog = { term: 1, index: this.index };
    return Promise.resolve(GetReplicaResponse.fromPartial({ damage, verified: verify, lastLog }));
  }
}

it('reads a sound disk through once, until it changes or is to be looked at again', async () => {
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

it('believes a damaged disk that was mended', async () => {
  const reader = new DiskReader(CLUSTER);
  const disk = new ShownDisk();
  disk.damage = 'a bit has flipped';
  expect(await reader.read(0, disk)).toMatchObject({ damage: 'a bit has flipped' });
  disk.damage = '';
  expect(await reader.read(0, disk)).toMatchObject({ damage: '', verified: true });
});
