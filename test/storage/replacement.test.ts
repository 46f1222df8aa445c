// safety-copy.test.ts covers the installation of staged data.
import { expect, it } from '@jest/globals';
import { LogIndex, Term } from '../../common/model/ids.ts';
import { openStorage } from '../../server/raft/storage/open-storage.ts';
import { stagedPath } from '../../server/raft/storage/replacement.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { peer } from '../support/raft/core-cluster.ts';

const PLAN_HASH = 'c0ffee03';
const STAGED = stagedPath('/data', PLAN_HASH);

/** Opens an empty member that has staged data. Each directory has its own incarnation. */
async function openMember(resources: AsyncDisposableStack) {
  const disk = new SimulatedDisk();
  const open = (dataPath: string, incarnation: string) =>
    openStorage(disk, {
      dataPath,
      group: 'Test',
      peer: peer('a'),
      generateIncarnation: () => incarnation,
      segmentBytesMax: 1_024,
    });
  const storage = resources.adopt(await open('/data', 'own'), (one) => one.close());
  await (await open(STAGED, 'staged')).close();
  return { disk, ...storage };
}

it('accepts staged data until it is discarded, which can be repeated', async () => {
  await using resources = new AsyncDisposableStack();
  const { disk, replacement } = await openMember(resources);
  await replacement.check(PLAN_HASH);
  await replacement.discard(PLAN_HASH);
  expect(await disk.stat(STAGED)).toBeUndefined();
  await replacement.discard(PLAN_HASH);
  await expect(replacement.check(PLAN_HASH)).rejects.toMatchObject({ code: 'ENOENT' });
});

it('does not replace entries that have appeared at a member without a lineage', async () => {
  await using resources = new AsyncDisposableStack();
  const { log, replacement } = await openMember(resources);
  const id = { index: LogIndex(1), term: Term(1) };
  await log.write({ entries: [{ kind: 'data', id, data: Uint8Array.of(1) }] });
  await expect(replacement.prepare(PLAN_HASH)).rejects.toMatchObject({ code: 'ESTALE' });
});

it('does not replace an identity that another program has written', async () => {
  await using resources = new AsyncDisposableStack();
  const { disk, replacement } = await openMember(resources);
  disk.plant('/data/identity.json', await disk.readFile(`${STAGED}/identity.json`));
  await expect(replacement.prepare(PLAN_HASH)).rejects.toMatchObject({ code: 'ESTALE' });
});
