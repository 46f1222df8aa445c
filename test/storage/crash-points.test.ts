import { describe, expect, it } from '@jest/globals';
import { createPrng } from '../../server/raft/core/prng.ts';
import { crashes } from '../support/disk/crash-points.ts';
import { DiskUser, type DurableState } from '../support/disk/disk-user.ts';
import { SimulatedDisk } from '../support/disk/simulated-disk.ts';

const repeated = (term: number, count: number): readonly number[] =>
  Array<number>(count).fill(term);

/** Returns a disk with 24 entries in three segments, a snapshot at index 10 and a vote. */
async function usedDisk(): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk();
  const user = await DiskUser.start(disk);
  await user.vote(5);
  for (let i = 0; i < 8; i++) await user.append(2, 3);
  await user.saveSnapshot(10);
  return disk.durableCopy();
}

type Row = readonly [
  name: string,
  /** Each step is acknowledged before the next one begins. */
  steps: readonly ((user: DiskUser) => Promise<void>)[],
  /** Types of disk operation that the row must interrupt, to prove that it covers them. */
  operations: string,
];

const ROWS: readonly Row[] = [
  ['append', [(user) => user.append(2, 2), (user) => user.append(3, 1)], 'write sync'],
  [
    'an append in a later term',
    [(user) => user.append(6, 1), (user) => user.overwrite(20, 7, 2)],
    'create write sync rename syncDirectory',
  ],
  [
    'an append that closes a segment',
    [(user) => user.appendAtOnce(2, [1, 2, 4]), (user) => user.append(2, 5)],
    'write truncate sync rename syncDirectory create',
  ],
  [
    'overwriting the entries of another leader',
    [(user) => user.overwrite(15, 3, 2), (user) => user.append(3, 2)],
    'write sync rename remove syncDirectory',
  ],
  [
    'vote',
    [(user) => user.vote(6), (user) => user.vote(7)],
    'create write sync rename syncDirectory',
  ],
  ['compaction', [(user) => user.compact(10)], 'create write sync rename remove syncDirectory'],
  [
    'saving a snapshot and compacting up to the previous one',
    [(user) => user.saveSnapshot(20), (user) => user.compact(11)],
    'makeDirectory create write sync rename remove syncDirectory',
  ],
  [
    'installing a snapshot that replaces the log',
    [(user) => user.install({ index: 30, term: 3, resetLog: true }), (user) => user.append(4, 1)],
    'makeDirectory create write sync rename remove syncDirectory',
  ],
  [
    'installing a snapshot that covers a prefix of the log',
    [(user) => user.install({ index: 20, term: 2, resetLog: false }), (user) => user.append(2, 1)],
    'makeDirectory create write sync rename remove syncDirectory',
  ],
  [
    'an identity update',
    [(user) => user.bind(), (user) => user.append(2, 1)],
    'create write sync rename syncDirectory',
  ],
  ['closing', [(user) => user.append(2, 1), (user) => user.close()], 'write sync rename'],
];

/**
 * Expects the last acknowledged state, or an intermediate state of the step in progress. Entries
 * are truncated from the end and appended in order.
 */
function expectBetween(
  found: DurableState,
  lastAcknowledged: DurableState,
  next: DurableState,
): void {
  const [before, after] = [lastAcknowledged.terms, next.terms];
  const common = before.findIndex((term, at) => term !== after[at]);
  const kept = common === -1 ? Math.min(before.length, after.length) : common;
  expect(found.terms.length).toBeGreaterThanOrEqual(kept);
  const longest = [before, after].find(
    (terms) => found.terms.length <= terms.length && found.terms.every((t, at) => t === terms[at]),
  );
  expect(longest).toBeDefined();
  expect([lastAcknowledged.term, next.term]).toContain(found.term);
  expect([lastAcknowledged.bound, next.bound]).toContain(found.bound);
  expect([lastAcknowledged.snapshot, next.snapshot]).toContain(found.snapshot);
}

/** Expects a write after the crash to survive the next crash, and no old data to reappear. */
async function expectWritable(user: DiskUser, disk: SimulatedDisk): Promise<void> {
  await user.vote(9);
  await user.append(9, 1);
  const written = user.state();
  disk.crashLosingAll();
  expect((await DiskUser.start(disk)).state()).toEqual(written);
}

describe('a crash before or after each disk modification', () => {
  it('during the first start leaves a usable disk, and keeps an acknowledged incarnation', async () => {
    for await (const { disk, acknowledged } of crashes(new SimulatedDisk(), async (it, report) => {
      report.ready();
      await DiskUser.start(it, { incarnation: 'first' });
      report.acknowledge();
    })) {
      const user = await DiskUser.start(disk, { incarnation: 'second' });
      expect(user.state()).toMatchObject({ terms: [], term: 1, snapshot: 0 });
      if (acknowledged === 1) expect(user.incarnation()).toBe('first');
      await expectWritable(user, disk);
    }
  });

  it('during crash recovery loses nothing that was acknowledged', async () => {
    const used = await usedDisk();
    const before = (await DiskUser.start(used)).state();
    for (let seed = 1; seed <= 3; seed++) {
      const disk = used.durableCopy();
      const user = await DiskUser.start(disk);
      disk.fault = ({ type }) => (type === 'sync' ? 'EIO' : undefined);
      await expect(user.append(2, 9)).rejects.toMatchObject({ code: 'EIO' });
      disk.fault = undefined;
      const prng = createPrng(seed);
      disk.crash(() => prng.next());
      for await (const crashed of crashes(disk, async (it, report) => {
        report.ready();
        await DiskUser.start(it);
      })) {
        const found = await DiskUser.start(crashed.disk);
        expectBetween(found.state(), before, { ...before, terms: repeated(2, 33) });
        await expectWritable(found, crashed.disk);
      }
    }
  });

  it.each(ROWS)('during %s loses nothing that was acknowledged', async (_, steps, operations) => {
    const start = await usedDisk();
    const uninterrupted = await DiskUser.start(start.durableCopy());
    const states = [uninterrupted.state()];
    for (const step of steps) {
      await step(uninterrupted);
      states.push(uninterrupted.state());
    }
    const interrupted = new Set<string>();
    for await (const { disk, acknowledged, before } of crashes(start, async (it, report) => {
      const user = await DiskUser.start(it);
      report.ready();
      for (const step of steps) {
        await step(user);
        report.acknowledge();
      }
    })) {
      interrupted.add(before?.split(' ')[0] ?? 'nothing');
      const lastAcknowledged = states[acknowledged];
      if (lastAcknowledged === undefined)
        throw new Error('more steps were acknowledged than exist');
      const user = await DiskUser.start(disk);
      expectBetween(user.state(), lastAcknowledged, states[acknowledged + 1] ?? lastAcknowledged);
      // A member acts on what it finds, although a killed process may not have synced that.
      expect((await DiskUser.start(disk.durableCopy())).state()).toEqual(user.state());
      await expectWritable(user, disk);
    }
    expect([...interrupted]).toEqual(expect.arrayContaining(operations.split(' ')));
  });
});
