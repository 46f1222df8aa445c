import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMissingFrom } from '../../../../common/backup/retention.ts';
import { BackupError } from '../../../../server/backup/backup-error.ts';
import { listEntries } from '../../../../server/backup/catalog.ts';
import { directoryFolder } from '../../../../server/backup/directory-store.ts';
import { openLocation } from '../../../../server/backup/location.ts';
import { applyRetention } from '../../../../server/backup/retention.ts';
import { findBackup } from '../../../../server/backup/selection.ts';
import { readText, type BackupFolder } from '../../../../server/backup/store.ts';
import { saveLeftover, saveSample } from '../../../support/backup/backup-samples.ts';

let destination: BackupFolder;
let cluster: BackupFolder;

beforeEach(async () => {
  destination = directoryFolder(await mkdtemp(join(tmpdir(), 'atomicraft-catalog-')));
  cluster = destination.child('a');
});

afterEach(() => rm(destination.location, { recursive: true }));

const day = (number: number): string => `2026-03-0${number}T12:00:00Z`;
const pathOf = (...names: string[]): string => join(cluster.location, ...names);
const remaining = async (): Promise<string[]> => (await readdir(cluster.location)).sort();

/** Returns the cluster's folder with some methods of its children replaced. */
function withChildren(replace: (child: BackupFolder) => Partial<BackupFolder>): BackupFolder {
  return {
    ...cluster,
    child: (name) => ({ ...cluster.child(name), ...replace(cluster.child(name)) }),
  };
}

describe('finding a backup', () => {
  it("selects the newest one in a destination or a cluster's folder, or the named one", async () => {
    const older = await saveSample(cluster, day(1));
    const newer = await saveSample(cluster, day(2));
    const found = async (folder: BackupFolder) => (await findBackup(folder)).folder.location;
    expect(await found(destination)).toBe(pathOf(newer));
    expect(await found(cluster)).toBe(pathOf(newer));
    expect(await found(cluster.child(older))).toBe(pathOf(older));
  });

  it('passes over an unreadable backup of another cluster only if it was given up', async () => {
    const old = await saveSample(destination.child('b'), day(1), { clusterId: 'b' });
    await writeFile(join(destination.location, 'b', old, 'manifest.json'), '{}');
    await saveSample(cluster, day(2));
    await expect(findBackup(destination)).rejects.toMatchObject({ reason: 'Corrupt' });
    const chosen = await saveSample(cluster, day(3), { choice: { abandons: [old], keeps: [] } });
    expect((await findBackup(destination)).folder.location).toBe(pathOf(chosen));
  });

  it('orders the backups of one second by their manifests', async () => {
    const names: string[] = [];
    for (let tenth = 0; tenth < 8; tenth++)
      names.push(await saveSample(cluster, `2026-03-01T12:00:00.${tenth}Z`));
    expect((await listEntries(destination)).map(({ name }) => name)).toEqual(names);
  });

  it('skips a newer backup without a manifest, with a warning', async () => {
    const complete = await saveSample(cluster, day(1));
    const killed = await saveLeftover(cluster, day(2));
    await mkdir(pathOf('20260303T120000Z-empty'));
    expect(await findBackup(destination)).toMatchObject({
      folder: { location: pathOf(complete) },
      warnings: [expect.stringContaining(killed)],
    });
  });

  it('selects by log index, and warns if the clocks disagree', async () => {
    const misdated = await saveSample(cluster, day(9), { lastIncludedIndex: 10 });
    await saveSample(cluster, day(3), { lastIncludedIndex: 20 });
    const furthest = await saveSample(cluster, day(2), { lastIncludedIndex: 30 });
    expect(await findBackup(cluster)).toMatchObject({
      folder: { location: pathOf(furthest) },
      warnings: [expect.stringContaining(misdated)],
    });
  });

  it.each(['data', 'manifest.json'])(
    'fails if the newest %s is corrupt, and names the next older backup',
    async (file) => {
      await saveSample(cluster, day(1));
      const older = await saveSample(cluster, day(2));
      await writeFile(pathOf(await saveSample(cluster, day(3)), file), '1 3\n');
      await expect(findBackup(destination)).rejects.toMatchObject({
        reason: 'Corrupt',
        message: expect.stringContaining(`the next older one is ${pathOf(older)}`),
      });
    },
  );

  it.each(['data', 'manifest.json'])(
    'does not mistake a failed read of %s for a corrupt or missing file',
    async (file) => {
      await saveSample(cluster, day(1));
      const failure = new BackupError('StorageUnavailable', 'no response');
      const failing = withChildren((child) => ({
        read: (name) => {
          if (name === file) throw failure;
          return child.read(name);
        },
      }));
      await expect(findBackup(failing)).rejects.toBe(failure);
    },
  );

  it("rejects a cluster's folder into which another cluster's backup was copied", async () => {
    await saveSample(cluster, day(1));
    await saveSample(cluster, day(2), { clusterId: 'b' });
    await expect(findBackup(cluster)).rejects.toMatchObject({ reason: 'Ambiguous' });
  });

  it('reports a location without a complete backup as not found', async () => {
    const killed = await saveLeftover(cluster, day(1));
    for (const folder of [destination, destination.child('absent'), cluster.child(killed)]) {
      await expect(findBackup(folder)).rejects.toMatchObject({ reason: 'NotFound' });
    }
  });
});

describe('retention', () => {
  it('keeps the newest backups', async () => {
    const names: string[] = [];
    for (const number of [1, 2, 3]) names.push(await saveSample(cluster, day(number)));
    const name = await saveSample(cluster, day(4));
    expect(await applyRetention(cluster, { name, count: 9 })).toMatchObject({
      oldestKept: names[0],
      warnings: [],
    });
    expect(await applyRetention(cluster, { name, count: 2 })).toMatchObject({
      oldestKept: names[2],
      warnings: [],
    });
    expect(await remaining()).toEqual([names[2], name]);
  });

  it('keeps the last backup of each hour and day that has one, and says which remain', async () => {
    const times = ['01T09:00', '02T09:00', '02T23:55', '07T08:55', '08T09:55', '08T10:00'];
    const names: string[] = [];
    for (const time of [...times, '08T10:55', '08T11:00', '08T11:05', '08T11:10']) {
      names.push(await saveSample(cluster, `2026-03-${time}:00Z`));
    }
    const retention = { name: names.at(-1) ?? '', count: 2, hourly: 2, daily: 3 };
    const { kept = { ids: [], until: '' } } = await applyRetention(cluster, retention);
    expect(await remaining()).toEqual([2, 3, 6, 8, 9].map((index) => names[index]));
    expect(names.filter((name) => !isMissingFrom(kept, name))).toEqual(await remaining());
  });

  it.each([
    ['DDDDDDDDDDSSS', 2, '--DDDDDDDD-SS'],
    ['SSSDDD', 2, '-SSDDD'],
    ['DDDDDDDDDD', 9, '-DDDDDDDDD'],
  ])('keeps those on demand apart from the scheduled: %s, %i', async (kinds, count, expected) => {
    const names: string[] = [];
    for (const kind of kinds) {
      const time = `2026-03-01T12:${10 + names.length}:00Z`;
      names.push(await saveSample(cluster, time, { onDemand: kind === 'D' }));
    }
    await applyRetention(cluster, { name: names.at(-1) ?? '', count });
    const kept = await remaining();
    expect(names.map((name, at) => (kept.includes(name) ? kinds[at] : '-')).join('')).toBe(
      expected,
    );
  });

  it('deletes nothing of another cluster or group, nothing unreadable and nothing unknown', async () => {
    const unreadable = await saveSample(cluster, day(1));
    await writeFile(pathOf(unreadable, 'manifest.json'), '{}');
    await saveSample(cluster, day(2), { clusterId: 'b' });
    await saveSample(cluster, day(3), { clusterId: undefined });
    await saveSample(cluster, day(4), { group: 'H' });
    await mkdir(pathOf('notes'));
    const linked = await saveSample(destination.child('elsewhere'), day(5));
    await symlink(join(destination.location, 'elsewhere', linked), pathOf(linked));
    const name = await saveSample(cluster, day(9));
    const before = await readdir(destination.location, { recursive: true });
    expect(await applyRetention(cluster, { name, count: 1 })).toMatchObject({
      oldestKept: name,
      warnings: [expect.stringContaining(unreadable)],
    });
    expect(await readdir(destination.location, { recursive: true })).toEqual(before);
  });

  it('leaves a backup when two commands run at the same time', async () => {
    const names = [await saveSample(cluster, day(1)), await saveSample(cluster, day(2))];
    await Promise.all(names.map((name) => applyRetention(cluster, { name, count: 1 })));
    expect(await remaining()).toEqual([names[1]]);
  });

  it('deletes by log index, whatever the clocks were', async () => {
    await saveSample(cluster, day(9), { lastIncludedIndex: 10 });
    const second = await saveSample(cluster, day(3), { lastIncludedIndex: 20 });
    const name = await saveSample(cluster, day(1), { lastIncludedIndex: 30 });
    expect(await applyRetention(cluster, { name, count: 2 })).toMatchObject({
      oldestKept: name,
      warnings: [],
    });
    expect(await remaining()).toEqual([name, second]);
  });

  it('deletes the backups from before a recovery first, and keeps those of another lineage', async () => {
    await saveSample(cluster, day(1), { lineage: 'x', lastIncludedIndex: 90 });
    const foreign = await saveSample(cluster, day(2), { lineage: 'y' });
    const recovered = await saveSample(cluster, day(3), { lineage: 'x.1' });
    const name = await saveSample(cluster, day(4), { lineage: 'x.1' });
    expect(await applyRetention(cluster, { name, count: 2 })).toMatchObject({
      oldestKept: foreign,
      warnings: [expect.stringContaining(foreign)],
    });
    expect(await remaining()).toEqual([foreign, recovered, name]);
  });

  it('deletes the leftovers of a killed attempt only after a day', async () => {
    await saveLeftover(cluster, '2026-03-01T11:59:00Z');
    const recent = await saveLeftover(cluster, '2026-03-01T12:01:00Z');
    const name = await saveSample(cluster, day(2));
    await applyRetention(cluster, { name, count: 1 });
    expect(await remaining()).toEqual([recent, name]);
  });

  it('deletes nothing if the listing lacks the new backup', async () => {
    const names = [await saveSample(cluster, day(1)), await saveSample(cluster, day(2))];
    const { warnings } = await applyRetention(cluster, { name: '20260309T120000Z-0', count: 1 });
    expect(warnings).toEqual([expect.stringContaining('nothing was deleted')]);
    expect(await remaining()).toEqual(names);
  });

  it.each([
    ['manifest.json', 'complete', 0],
    ['data', 'incomplete', 1],
  ])('warns if it cannot delete %s, and leaves the backup %s', async (file, state, oldest) => {
    const older = await saveSample(cluster, day(1));
    const name = await saveSample(cluster, day(2));
    const failing = withChildren((child) => ({
      deleteFile: (one) =>
        one === file ? Promise.reject(new Error('denied')) : child.deleteFile(one),
    }));
    expect(await applyRetention(failing, { name, count: 1 })).toMatchObject({
      oldestKept: [older, name][oldest],
      warnings: [expect.stringContaining('denied')],
    });
    expect(await listEntries(cluster)).toMatchObject([{ state }, { state: 'complete' }]);
    expect(await readdir(pathOf(older))).toContain('data');
  });
});

it('lets exactly one of several calls create a small file, and leaves no other file', async () => {
  const texts = ['1', '2', '3', '4'];
  const results = await Promise.all(texts.map((one) => cluster.createFile('f', Buffer.from(one))));
  expect(texts.filter((_, index) => results[index])).toEqual([await readText(cluster, 'f')]);
  expect(await remaining()).toEqual(['f']);
});

it.each([
  '',
  's3:/bucket',
  'S3://bucket',
  'gs://bucket',
  's3://',
  's3://bucket//a',
  's3://bucket/../a',
])('rejects the location "%s"', async (text) => {
  await expect(openLocation(text, {})).rejects.toThrow('s3://BUCKET/PREFIX');
});

it('rejects an S3 endpoint with a password without printing it', async () => {
  const opening = openLocation('s3://bucket', { endpoint: 'https://user:hidden@127.0.0.1' });
  await expect(opening).rejects.toThrow(/^the S3 endpoint is invalid(?!.*hidden)/);
});
