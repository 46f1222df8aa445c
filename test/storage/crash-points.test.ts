import { describe, expect, it } from '@jest/globals';
import { createPrng } from '../../server/raft/core/prng.ts';
import { crashes } from '../support/crash-points.ts';
import { DiskUser, type History } from '../support/disk-user.ts';
import { SimulatedDisk } from '../support/simulated-disk.ts';

const repeated = (term: number, count: number): readonly number[] =>
  Array<number>(count).fill(term);

/** A disk that has been in use: 24 entries in three segments, a snapshot at 10, a vote. */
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
  /** Each of them is promised before the next one begins. */
  steps: readonly ((user: DiskUser) => Promise<void>)[],
  /** Kinds of operation that must have been interrupted, or the row tests less than it says. */
  operations: string,
];

const ROWS: readonly Row[] = [
  ['append', [(user) => user.append(2, 2), (user) => user.append(3, 1)], 'write sync'],
  [
    'append of a later term',
    [(user) => user.append(6, 1), (user) => user.overwrite(20, 7, 2)],
    'create write sync rename syncDirectory',
  ],
  [
    'append that closes a segment',
    [(user) => user.appendAtOnce(2, [1, 2, 4]), (user) => user.append(2, 5)],
    'write truncate sync rename syncDirectory create',
  ],
  [
    'overwriting of what another leader wrote',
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
    'saving of a snapshot, and compaction up to the one before',
    [(user) => user.saveSnapshot(20), (user) => user.compact(11)],
    'makeDirectory create write sync rename remove syncDirectory',
  ],
  [
    'installing of a snapshot in place of the log',
    [(user) => user.install({ index: 30, term: 3, resetLog: true }), (user) => user.append(4, 1)],
    'makeDirectory create write sync rename remove syncDirectory',
  ],
  [
    'installing of a snapshot that the log goes beyond',
    [(user) => user.install({ index: 20, term: 2, resetLog: false }), (user) => user.append(2, 1)],
    'makeDirectory create write sync rename remove syncDirectory',
  ],
  [
    'change of the identity',
    [(user) => user.bind(), (user) => user.append(2, 1)],
    'create write sync rename syncDirectory',
  ],
  ['closing', [(user) => user.append(2, 1), (user) => user.close()], 'write sync rename remove'],
];

/**
 * The log is as it was last promised, or on the way to what the step under way makes of it: entries
 * are cut from the end and arrive in order.
 */
function expectOnTheWay(found: History, promised: History, next: History): void {
  const [before, after] = [promised.terms, next.terms];
  const common = before.findIndex((term, at) => term !== after[at]);
  const kept = common === -1 ? Math.min(before.length, after.length) : common;
  expect(found.terms.length).toBeGreaterThanOrEqual(kept);
  const longest = [before, after].find(
    (terms) => found.terms.length <= terms.length && found.terms.every((t, at) => t === terms[at]),
  );
  expect(longest).toBeDefined();
  expect([promised.term, next.term]).toContain(found.term);
  expect([promised.bound, next.bound]).toContain(found.bound);
  expect([promised.snapshot, next.snapshot]).toContain(found.snapshot);
}

/** What is written after a crash is there at the next start, and nothing else has come back. */
async function expectToGoOn(user: DiskUser, disk: SimulatedDisk): Promise<void> {
  await user.vote(9);
  await user.append(9, 1);
  const written = user.history();
  disk.crashLosingAll();
  expect((await DiskUser.start(disk)).history()).toEqual(written);
}

describe('a disk, killed before and after each operation that changes it', () => {
  it('the first start of a disk leaves one that starts, as the same from when it was ready', async () => {
    for await (const { disk, acknowledged } of crashes(new SimulatedDisk(), async (it, tell) => {
      tell.ready();
      await DiskUser.start(it, { incarnation: 'first' });
      tell.promised();
    })) {
      const user = await DiskUser.start(disk, { incarnation: 'second' });
      expect(user.history()).toMatchObject({ terms: [], term: 1, snapshot: 0 });
      if (acknowledged === 1) expect(user.incarnation()).toBe('first');
      await expectToGoOn(user, disk);
    }
  });

  it('a start that finds the work of a crash leaves all that was promised', async () => {
    const used = await usedDisk();
    const before = (await DiskUser.start(used)).history();
    for (let seed = 1; seed <= 3; seed++) {
      const disk = used.durableCopy();
      const user = await DiskUser.start(disk);
      disk.fault = ({ type }) => (type === 'sync' ? 'EIO' : undefined);
      await expect(user.append(2, 9)).rejects.toMatchObject({ code: 'EIO' });
      disk.fault = undefined;
      const prng = createPrng(seed);
      disk.crash(() => prng.next());
      for await (const crashed of crashes(disk, async (it, tell) => {
        tell.ready();
        await DiskUser.start(it);
      })) {
        const found = await DiskUser.start(crashed.disk);
        expectOnTheWay(found.history(), before, { ...before, terms: repeated(2, 33) });
        await expectToGoOn(found, crashed.disk);
      }
    }
  });

  it.each(ROWS)('%s leaves all that was promised', async (_, steps, operations) => {
    const start = await usedDisk();
    const whole = await DiskUser.start(start.durableCopy());
    const histories = [whole.history()];
    for (const step of steps) {
      await step(whole);
      histories.push(whole.history());
    }
    const interrupted = new Set<string>();
    for await (const { disk, acknowledged, before } of crashes(start, async (it, tell) => {
      const user = await DiskUser.start(it);
      tell.ready();
      for (const step of steps) {
        await step(user);
        tell.promised();
      }
    })) {
      interrupted.add(before?.split(' ')[0] ?? 'nothing');
      const promised = histories[acknowledged];
      if (promised === undefined) throw new Error('more was promised than there is');
      const user = await DiskUser.start(disk);
      expectOnTheWay(user.history(), promised, histories[acknowledged + 1] ?? promised);
      await expectToGoOn(user, disk);
    }
    expect([...interrupted]).toEqual(expect.arrayContaining(operations.split(' ')));
  });
});
