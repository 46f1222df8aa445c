// Backups and racing writers on the stores that docs/guides/backup.md#s3-stores lists.
import { afterAll, describe, expect } from '@jest/globals';
import { env } from 'node:process';
import { reasonOf } from '../../server/backup/backup-error.ts';
import { saveBackup, verifyBackup } from '../../server/backup/backup.ts';
import { listEntries, isComplete } from '../../server/backup/catalog.ts';
import { openLocation } from '../../server/backup/location.ts';
import { checkOwner, claimDestination } from '../../server/backup/owner.ts';
import { applyRetention } from '../../server/backup/retention.ts';
import type { BackupFolder } from '../../server/backup/store.ts';
import { bytesOf, sampleSource, saveSample } from '../support/backup/backup-samples.ts';
import {
  startGarage,
  startMinio,
  startOldSeaweed,
  type StartStore,
} from '../support/backup/other-stores.ts';
import { expectSeparateRanges } from '../support/backup/range-races.ts';
import { requires } from '../support/requires.ts';

const it = requires('linux', 'micromamba');
/** Enough for old records to be deleted during the races. */
const ROUNDS = 12;
const WRITERS = ['a', 'b', 'c'];
const STORES: Record<string, StartStore> = {
  'Garage 2.2.0': startGarage,
  'MinIO 2025-01-20': startMinio,
  'MinIO 2025-01-20 with Object Lock': (resources) => startMinio(resources, true),
  'SeaweedFS 4.09': startOldSeaweed,
};

describe.each(Object.entries(STORES))('%s', (_, start) => {
  const resources = new AsyncDisposableStack();
  let starting: ReturnType<StartStore> | undefined;

  afterAll(() => resources.disposeAsync());

  async function open(path: string, pageKeys = 40): Promise<BackupFolder> {
    Object.assign(env, await (starting ??= start(resources)));
    return resources.use(await openLocation(`s3://backups/${path}`, { pageKeys })).folder;
  }

  it('holds backups, and deletes old ones', async () => {
    const writer = await (await open('large')).openWriter();
    await saveBackup(sampleSource(bytesOf('x'.repeat(9 << 20))), writer, () => Promise.resolve(0));
    const cluster = await open('retained/a');
    await saveSample(cluster, '2026-03-01');
    const name = await saveSample(cluster, '2026-03-09');
    expect(await applyRetention(cluster, { name, count: 1 })).toMatchObject({ warnings: [] });
    expect((await listEntries(await open('retained'))).filter(isComplete)).toMatchObject([
      { name },
    ]);
    expect(await verifyBackup(cluster.child(name))).toMatchObject({ counters: 1 });
  });

  it('lists all pages of a nested folder', async () => {
    const folder = await open('paged/a/b', 3);
    const files = Array.from('0123456789', (digit) => `${digit}.json`);
    const folders = Array.from('pqrstuv');
    for (const name of files) await folder.createFile(name, Buffer.from('x'));
    for (const name of folders) await folder.child(name).createFile('data', Buffer.from('x'));
    expect(await folder.list()).toEqual({ files, folders });
  });

  it('gives different ranges to writers that race', async () => {
    const destination = await open('ranges');
    await expectSeparateRanges(destination, WRITERS.length, ROUNDS);
    const { files } = await destination.child('sequences').child('default').list();
    expect(files.filter((name) => name.endsWith('.json'))).toHaveLength(32);
  });

  it('gives a destination to one of the clusters that race', async () => {
    for (let round = 0; round < ROUNDS; round++) {
      const destination = await open(`owned-${round}`);
      const results = await Promise.all(
        WRITERS.map((owner) =>
          claimDestination(destination, { owner }).then(() => owner, reasonOf),
        ),
      );
      const owners = results.filter((result) => result !== 'DestinationOwned');
      expect(owners).toHaveLength(1);
      expect(await checkOwner(destination, { owner: owners[0] })).toBe(false);
    }
  });
});
