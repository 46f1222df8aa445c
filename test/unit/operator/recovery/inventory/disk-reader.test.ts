import { expect, it } from '@jest/globals';
import { GetReplicaResponse } from '../../../../../proto/gen/raft/v1/cli.ts';
import { DiskReader } from '../../../../../operator/recovery/inventory/disk-reader.ts';

const CLUSTER = { namespace: 'demo', name: 'c' };

/** A fake server that counts how often its disk is verified. */
class FakeServer {
  corruption = '';
  index = 7;
  verifications = 0;

  replica({ verify }: { readonly verify: boolean }): Promise<GetReplicaResponse> {
    if (verify) this.verifications++;
    const corruption = verify ? this.corruption : '';
    const lastLog = { term: 1, index: this.index };
    return Promise.resolve(
      GetReplicaResponse.fromPartial({ corruption, verified: verify, lastLog }),
    );
  }
}

it('verifies an intact disk once, until it changes or the cache is cleared', async () => {
  const reader = new DiskReader(CLUSTER);
  const disk = new FakeServer();
  for (let attempt = 0; attempt < 3; attempt++) await reader.read(0, disk);
  expect(disk.verifications).toBe(1);
  disk.index++;
  await reader.read(0, disk);
  expect(disk.verifications).toBe(2);
  disk.corruption = 'a bit has flipped';
  expect(await reader.read(0, disk)).toMatchObject({ corruption: '', verified: true });
  reader.clearCache();
  expect(await reader.read(0, disk)).toMatchObject({ corruption: 'a bit has flipped' });
});

it('reports a corrupt disk as intact after it is repaired', async () => {
  const reader = new DiskReader(CLUSTER);
  const disk = new FakeServer();
  disk.corruption = 'a bit has flipped';
  expect(await reader.read(0, disk)).toMatchObject({ corruption: 'a bit has flipped' });
  disk.corruption = '';
  expect(await reader.read(0, disk)).toMatchObject({ corruption: '', verified: true });
});
