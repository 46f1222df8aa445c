import { expect, it } from '@jest/globals';
import type { LogEntry } from '../../server/raft/core/entry.ts';
import { LogIndex, Term } from '../../common/model/ids.ts';
import { afterPlan } from '../../common/model/lineage-path.ts';
import { openStorage, type OpenStorage } from '../../server/raft/storage/open-storage.ts';
import { stagedPath } from '../../server/raft/storage/replacement.ts';
import { peer } from '../support/raft/core-cluster.ts';
import { crashes } from '../support/disk/crash-points.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const OLD = afterPlan('root', '0ld');
const PLAN_HASH = 'c0ffee03';
const START = { term: Term(0), index: LogIndex(0) };

const open = (disk: SimulatedDisk, dataPath = '/data'): Promise<OpenStorage> =>
  openStorage(disk, {
    dataPath,
    group: 'Test',
    peer: peer('a'),
    generateIncarnation: () => 'disk',
    segmentBytesMax: 1_024,
  });

const entry = (index: number, text: string): LogEntry => ({
  kind: 'data',
  id: { index: LogIndex(index), term: Term(1) },
  data: new TextEncoder().encode(text),
});

/**
 * Commits a planned reset, writes to the new lineage, and requests a rollback at the next start.
 */
async function resetAndRequestRollback(storage: OpenStorage): Promise<void> {
  const { identity, safetyCopy, log } = storage;
  const goal = { voters: [peer('a')], term: Term(2) };
  const lineage = afterPlan(OLD, PLAN_HASH);
  await identity.update({ prepared: { ...goal, planHash: PLAN_HASH, lineage, lastLog: START } });
  await safetyCopy(PLAN_HASH);
  const planned = { planHash: PLAN_HASH, from: OLD, lastLog: START };
  const reset = { ...goal, planned: { ...planned, phase: 'committed' as const } };
  await identity.update({ lineage, reset, prepared: undefined });
  await log.write({ entries: [entry(2, 'of the plan')] });
  await identity.update({ reset: { ...goal, planned: { ...planned, phase: 'undoing' } } });
  await storage.close();
}

/** Opens the storage, first rolling back any reset that a crash interrupted. */
async function openRolledBack(disk: SimulatedDisk): Promise<OpenStorage> {
  const storage = await open(disk);
  const { prepared, reset } = storage.identity.current();
  if (prepared !== undefined) await storage.identity.update({ prepared: undefined });
  if (reset?.planned === undefined) return storage;
  const planned = { ...reset.planned, phase: 'undoing' as const };
  await storage.identity.update({ reset: { ...reset, planned } });
  await storage.close();
  return open(disk);
}

it('restores the old lineage after a crash at any operation, also when the plan is retried', async () => {
  const start = new SimulatedDisk();
  for await (const { disk } of crashes(start, async (disk, report) => {
    const storage = await open(disk);
    await storage.identity.update({ lineage: OLD });
    await storage.log.write({ entries: [entry(1, 'kept')] });
    report.ready();
    await resetAndRequestRollback(storage);
    const back = await open(disk);
    await back.close();
  })) {
    await resetAndRequestRollback(await openRolledBack(disk));
    const { identity, log } = await open(disk);
    expect(identity.current()).toMatchObject({ lineage: OLD, reset: undefined });
    expect(log.recovered).toMatchObject({ firstIndex: 1, lastIndex: 1 });
  }
});

it('keeps only the newest copy', async () => {
  const disk = new SimulatedDisk();
  const storage = await open(disk);
  for (const planHash of ['first', PLAN_HASH, PLAN_HASH]) await storage.safetyCopy(planHash);
  expect(await disk.list('/data/safety')).toEqual([PLAN_HASH]);
  await storage.close();
});

it.each([
  ['gone', undefined, 'cannot roll back the reset: the safety copy is incomplete'],
  ['different JSON', '{}', 'the checksum does not match'],
  ['not JSON', '\0', 'cannot read'],
])('restores and changes nothing if the file list of the copy is %s', async (_, list, text) => {
  const disk = new SimulatedDisk();
  const storage = await open(disk);
  await storage.log.write({ entries: [entry(1, 'kept')] });
  await resetAndRequestRollback(storage);
  const path = `/data/safety/${PLAN_HASH}/complete.json`;
  await disk.remove(path);
  if (list !== undefined) disk.plant(path, new TextEncoder().encode(list));
  const before = disk.paths().map((one) => disk.contents(one));
  await expect(open(disk)).rejects.toThrow(text);
  expect(disk.paths().map((one) => disk.contents(one))).toEqual(before);
});

it('does not restore the copy of an earlier preparation, which lacks a later vote', async () => {
  const disk = new SimulatedDisk();
  const storage = await open(disk);
  await storage.identity.update({ lineage: OLD });
  await storage.log.write({ entries: [entry(1, 'kept')] });
  await storage.meta.save({ term: Term(1), votedFor: undefined, votedIncarnation: undefined });
  await storage.safetyCopy(PLAN_HASH);
  const voted = { term: Term(1), votedFor: peer('b'), votedIncarnation: undefined };
  await storage.meta.save(voted);
  await storage.dropSafetyCopy(PLAN_HASH);
  await resetAndRequestRollback(storage);
  const back = await open(disk);
  expect(back.meta.recovered).toMatchObject(voted);
  await back.close();
});

it('rejects a corrupt file list, which would delete files that are already restored', async () => {
  const disk = new SimulatedDisk();
  const storage = await open(disk);
  await storage.identity.update({ lineage: OLD });
  await storage.log.write({ entries: [entry(1, 'kept')] });
  await resetAndRequestRollback(storage);
  const copy = `/data/safety/${PLAN_HASH}`;
  await disk.remove(`${copy}/log`);
  const list = new TextDecoder().decode(disk.contents(`${copy}/complete.json`));
  disk.plant(`${copy}/complete.json`, new TextEncoder().encode(list.replace('log', 'lag')));
  await expect(open(disk)).rejects.toThrow(/complete\.json.*checksum does not match/);
});

it('replaces all data or none after a crash at any operation, and can roll that back', async () => {
  const lineage = afterPlan(OLD, PLAN_HASH);
  const order = {
    voters: [peer('a')],
    term: Term(2),
    planHash: PLAN_HASH,
    lineage,
    lastLog: START,
  };
  const lineages = new Set<string | undefined>();
  for await (const { disk } of crashes(new SimulatedDisk(), async (disk, report) => {
    const storage = await open(disk);
    await storage.identity.update({ lineage: OLD });
    await storage.log.write({ entries: [entry(1, 'kept')] });
    const staged = await open(disk, stagedPath('/data', PLAN_HASH));
    await staged.log.write({ entries: [entry(1, 'of the'), entry(2, 'backup')] });
    await staged.close();
    report.ready();
    await storage.replacement.prepare(PLAN_HASH);
    await storage.identity.update({ prepared: { ...order, replacement: 'due' } });
    await storage.close();
    await (await open(disk)).close();
  })) {
    const started = await open(disk);
    const found = started.identity.current().lineage;
    lineages.add(found);
    expect(started.log.recovered.lastIndex).toBe(found === OLD ? 1 : 2);
    await started.close();
    const { identity, log } = await openRolledBack(disk);
    expect([identity.current().lineage, log.recovered.lastIndex]).toEqual([OLD, 1]);
  }
  expect(lineages).toEqual(new Set([OLD, lineage]));
});
