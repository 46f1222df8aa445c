import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { NEWEST_FORMAT, OLDEST_FORMAT } from '../../../../../../common/counters/format.ts';
import { fenceFloorAt } from '../../../../../../common/counters/locks.ts';
import { INT64_MAX, type RowOperation } from '../../../../../../common/counters/operation.ts';
import * as status from '../../../../../../common/counters/results.ts';
import { needsRange, type SequenceRule } from '../../../../../../common/counters/sequences.ts';
import { RaftError } from '../../../../../../common/model/error.ts';
import { FENCE_KEY } from '../../../../../../common/model/keyspace.ts';
import type { SequenceOptions } from '../../../../../../server/atomic/service/sequences/sequence-sync.ts';
import { takeRanges } from '../../../../../../server/backup/ranges/take-ranges.ts';
import { MemoryBucket, STORE_KINDS } from '../../../../../model/sequences/memory-bucket.ts';
import {
  SequenceGroup,
  type SequenceGroupOptions,
} from '../../../../../support/counters/sequence-group.ts';
import { StateLog } from '../../../../../support/counters/state-log.ts';

const keyspace = 'default';
const ORDERS: SequenceRule = { keyspace, prefix: 'orders', step: 100 };
const WALL_TIME_MS = Date.UTC(2027, 0, 1);
const groups: SequenceGroup[] = [];

afterEach(() => {
  for (const group of groups.splice(0)) group.core.close();
});

async function start(options: Partial<SequenceGroupOptions> = {}): Promise<SequenceGroup> {
  const group = await SequenceGroup.start({ lineage: 'first', rules: [ORDERS], ...options });
  groups.push(group);
  return group;
}

async function opened(options: Partial<SequenceGroupOptions> = {}, bucket = new MemoryBucket()) {
  const group = await start(options);
  await takeRanges(group, bucket.folder());
  return group;
}

async function results(group: SequenceGroup, operations: RowOperation[], options = {}) {
  const all = await group.finish(group.write(operations, options));
  if ('reason' in all) throw new Error(all.reason);
  return all;
}

/** Returns the value after an add, or its status if it has failed. */
async function add(group: SequenceGroup, key: string | bigint, delta = 1n, options = {}) {
  const [result] = await results(group, [{ type: 'add', key, delta }], options);
  return result?.status === status.DONE ? result.value : result?.status;
}

async function set(group: SequenceGroup, key: string, value: bigint) {
  return (await results(group, [{ type: 'exchange', key, value }]))[0]?.status;
}

async function get(group: SequenceGroup, key: string) {
  return (await results(group, [{ type: 'get', key }]))[0];
}

describe('a sequence', () => {
  it('waits for its first range, stops at its end, and leaves other keys alone', async () => {
    const bucket = new MemoryBucket();
    const group = await start();
    expect(await add(group, 'orders')).toBe(status.RANGE_EXHAUSTED);
    expect(await add(group, 'order')).toBe(1n);
    await takeRanges(group, bucket.folder());
    expect(await add(group, 'orders', 49n)).toBe(49n);
    expect((await group.listSequences()).some(needsRange)).toBe(false);
    expect(await add(group, 'orders')).toBe(50n);
    expect((await group.listSequences()).some(needsRange)).toBe(true);
    expect(await add(group, 'orders', 50n)).toBe(100n);
    expect(await add(group, 'orders', 1n, { requestId: 'r' })).toBe(status.RANGE_EXHAUSTED);
    await takeRanges(group, bucket.folder());
    expect(await add(group, 'orders', 1n, { requestId: 'r' })).toBe(101n);
    expect(await add(group, 'orders', 1n, { requestId: 'r' })).toBe(101n);
    expect(await add(group, 'orders:2027')).toBe(1n);
  });

  it.each<[string, RowOperation[]]>([
    ['an add of 0', [{ type: 'add', key: 'orders', delta: 0n }]],
    ['a negative add', [{ type: 'add', key: 'orders', delta: -1n }]],
    ['a saturating add', [{ type: 'add', key: 'orders', delta: 1n, saturate: true }]],
    ['an add with a TTL', [{ type: 'add', key: 'orders', delta: 1n, ttlMs: 9 }]],
    ['a value within its range', [{ type: 'exchange', key: 'orders', value: 100n }]],
    ['a value above its range', [{ type: 'exchange', key: 'orders', value: 101n }]],
    ['a value with a TTL', [{ type: 'exchange', key: 'orders', value: 999n, ttlMs: 9 }]],
    ['a comparison', [{ type: 'compareExchange', key: 'orders', expectedValue: 5n, newValue: 6n }]],
    ['its deletion', [{ type: 'delete', key: 'orders' }]],
    ['a TTL', [{ type: 'expire', key: 'orders', ttlMs: 9 }]],
    ['a rate', [{ type: 'throttle', key: 'orders:new', cost: 1n, count: 1n, periodMs: 9 }]],
  ])('rejects %s', async (_, operations) => {
    const group = await opened();
    await add(group, 'orders', 5n);
    expect((await results(group, operations))[0]?.status).toBe(status.NOT_FOR_SEQUENCE);
    expect(await get(group, 'orders')).toMatchObject({ value: 5n, ttlMs: undefined });
  });

  it('rejects an add that no range would be taken for', async () => {
    expect(await add(await opened(), 'orders', 51n)).toBe(status.ADD_TOO_LARGE);
  });

  it('matches a numeric ID by its decimal text', async () => {
    const group = await start({ rules: [{ ...ORDERS, prefix: '12' }] });
    expect([await add(group, 123n), await add(group, 21n)]).toEqual([status.RANGE_EXHAUSTED, 1n]);
  });

  it('can be set above its range by the administrator, and continues there after the next one', async () => {
    const bucket = new MemoryBucket();
    const group = await opened({}, bucket);
    expect(await group.setSequence('orders', 2n ** 53n)).toMatchObject({ outcome: 'raised' });
    expect(await add(group, 'orders')).toBe(status.RANGE_EXHAUSTED);
    await takeRanges(group, bucket.folder());
    expect([await add(group, 'orders'), await add(group, 'orders:b')]).toEqual([
      2n ** 53n + 1n,
      1n,
    ]);
  });

  it('is only raised by the administrator, who sets no other key', async () => {
    const group = await opened();
    expect(await group.setSequence('orders', 7n)).toEqual({ outcome: 'raised', value: 7n });
    expect(await group.setSequence('orders', 6n)).toEqual({ outcome: 'unchanged', value: 7n });
    expect(await group.setSequence('other', 6n)).toEqual({ outcome: 'noRule', value: 0n });
    expect(await group.setSequence('orders', 6n, 'shop')).toEqual({ outcome: 'noRule', value: 0n });
    for (const value of [-1n, 2n ** 53n + 1n])
      await expect(group.setSequence('orders', value)).rejects.toMatchObject({ code: 'EINVAL' });
    expect(await add(group, 'orders')).toBe(8n);
  });

  it('keeps no trace of a transaction that has failed', async () => {
    const group = await opened();
    const before = await group.listSequences();
    const operations: RowOperation[] = [
      { type: 'add', key: 'orders', delta: 50n },
      { type: 'delete', key: 'orders' },
    ];
    await results(group, operations, { transaction: true });
    expect(await group.listSequences()).toEqual(before);
  });

  it('ends at the largest int64', async () => {
    const bucket = new MemoryBucket();
    const group = await start();
    const [{ token } = { token: '' }] = await group.listSequences();
    const range = { from: INT64_MAX - 3n, to: INT64_MAX - 2n, isRecorded: true };
    await group.grantRange({ keyspace, prefix: 'orders', token, ...range });
    await takeRanges(group, bucket.folder());
    expect([await add(group, 'orders', 3n), await add(group, 'orders')]).toEqual([
      INT64_MAX,
      status.OVERFLOW,
    ]);
    expect((await group.listSequences()).some(needsRange)).toBe(false);
  });

  it('can be deleted by the administrator, unlike another key', async () => {
    const group = await opened();
    const remove = (key: string) =>
      group.finish(group.core.sequences.change({ type: 'deleteKey', database: 0, keyspace, key }));
    for (const key of ['orders', 'other']) await add(group, key);
    expect([await remove('orders'), await remove('orders'), await remove('other')]).toEqual([
      true,
      false,
      false,
    ]);
    await expect(remove('')).rejects.toMatchObject({ code: 'EINVAL' });
  });

  it('is part of snapshots and of the state hash', async () => {
    const group = await opened();
    await add(group, 'orders');
    const log = new StateLog(group.machine);
    const hash = log.state.hash();
    await log.restart();
    expect(log.state.scalars().sequences).toEqual(group.machine.state.scalars().sequences);
    expect(log.state.hash()).toBe(hash);
    await group.finish(group.core.sequences.close());
    expect(group.machine.state.hash()).not.toBe(hash);
  });
});

describe('a new lineage', () => {
  it('continues above all ranges, also with a key that it has never seen', async () => {
    const bucket = new MemoryBucket();
    const lost = await opened({}, bucket);
    await add(lost, 'orders', 5n);
    const restored = await start({ lineage: 'second', log: lost.log });
    expect(await restored.setSequence('orders', 101n)).toEqual({ outcome: 'notOpen', value: 5n });
    await takeRanges(restored, bucket.folder());
    expect((await get(restored, 'orders'))?.value).toBe(5n);
    expect(await set(restored, 'orders', 6n)).toBe(status.NOT_FOR_SEQUENCE);
    expect([await add(restored, 'orders'), await add(restored, 'orders:2027')]).toEqual([
      101n,
      101n,
    ]);
  });

  it('raises counters once, before the first write', async () => {
    const lost = await start({ rules: [] });
    await add(lost, 'invoices', 7n);
    await add(lost, 'invoices:last', INT64_MAX - 1n);
    const raises = [{ keyspace, prefix: 'invoices', amount: '1000' }];
    const options = {
      lineage: 'second',
      rules: [],
      sequences: { preparation: () => ({ lineage: 'second', raises }) },
    };
    const reopened = await start({ ...options, log: lost.log });
    expect(await add(reopened, 'invoices')).toBe(1_008n);
    expect((await get(reopened, 'invoices:last'))?.value).toBe(INT64_MAX);
    expect(await add(await start({ ...options, log: reopened.log }), 'invoices')).toBe(1_009n);
  });

  it('starts a newer format before the next write, and neither closes nor raises again', async () => {
    const raises = [{ keyspace, prefix: 'invoices', amount: '1000' }];
    const group = await start({
      sequences: { preparation: () => ({ lineage: 'first', raises }) },
    });
    group.node.formats = { ...group.node.formats, version: OLDEST_FORMAT };
    await takeRanges(group, new MemoryBucket().folder());
    expect([await add(group, 'orders'), await add(group, 'invoices')]).toEqual([1n, 1n]);
    expect(group.machine.state.format).toBe(OLDEST_FORMAT);

    group.node.formats = { ...group.node.formats, version: NEWEST_FORMAT };
    const readOnly = jest
      .spyOn(group.node, 'apply')
      .mockRejectedValue(new RaftError('EREADONLY', 'read-only'));
    expect(await group.listSequences()).toMatchObject([{ state: 'open' }]);
    readOnly.mockRestore();
    expect([await add(group, 'orders'), await add(group, 'invoices')]).toEqual([2n, 2n]);
    expect(group.machine.state.format).toBe(NEWEST_FORMAT);
  });

  it('keeps a rule that its flag lacks closed, until the administrator opens it', async () => {
    const bucket = new MemoryBucket();
    const lost = await opened({}, bucket);
    await add(lost, 'orders');
    const group = await start({ lineage: 'second', log: lost.log, rules: [] });
    expect((await takeRanges(group, bucket.folder())).warnings).toEqual([
      expect.stringContaining('stays closed'),
    ]);
    await group.refresh();
    expect(await add(group, 'orders')).toBe(status.RANGE_EXHAUSTED);
    const [{ token } = { token: '' }] = await group.listSequences();
    await group.grantRange({
      keyspace,
      prefix: 'orders',
      token,
      from: 100n,
      to: 200n,
      isRecorded: false,
    });
    await group.refresh();
    expect(await group.listSequences()).toEqual([]);
    expect(await add(group, 'orders')).toBe(101n);
  });

  it('takes no range from a destination that lacks its last one', async () => {
    const group = await start({ lineage: 'second', log: (await opened()).log });
    await expect(takeRanges(group, new MemoryBucket().folder())).rejects.toThrow('grant_range');
    expect(await add(group, 'orders')).toBe(status.RANGE_EXHAUSTED);
  });

  it('rejects writes with the cause while it cannot be opened', async () => {
    const group = await start({ lineage: 'second', log: (await opened()).log });
    group.node.applyError = new RaftError('EREADONLY', 'the group is read-only');
    await expect(add(group, 'other')).rejects.toThrow('EREADONLY');
    group.node.applyError = undefined;
    expect(await add(group, 'orders')).toBe(status.RANGE_EXHAUSTED);
  });
});

describe('a rule that is added to a running group', () => {
  async function running(): Promise<SequenceGroup> {
    const group = await start({ rules: [] });
    await results(group, [
      { type: 'add', key: 'orders', delta: 5_000n, ttlMs: 60_000 },
      { type: 'reserve', key: 'r', parts: 1n, ttlMs: 60_000 },
      { type: 'hold', key: 'orders', amount: 3n, max: 9_000n },
    ]);
    await group.refresh();
    return group;
  }

  it('keeps its keys working, without their TTLs and holds', async () => {
    const group = await start({ isContinuous: true, log: (await running()).log });
    await group.refresh();
    expect(await group.listSequences()).toMatchObject([{ state: 'pending', highest: 5_003n }]);
    expect(await add(group, 'orders')).toBe(5_004n);
    await group.clock.advance(120_000, 10_000);
    await takeRanges(group, new MemoryBucket().folder());
    expect(await add(group, 'orders')).toBe(5_005n);
  });

  it.each([
    ['fence:', true],
    ['fence:atomic.lock', true],
    ['fence:other', false],
    ['fence', false],
    ['', false],
  ])('with the prefix "%s" starts above the clock: %s', async (prefix, isAbove) => {
    const ofClock = fenceFloorAt(WALL_TIME_MS);
    const options = { rules: [{ ...ORDERS, prefix }], wallTimeMs: () => WALL_TIME_MS };
    const key = FENCE_KEY.startsWith(prefix) ? FENCE_KEY : prefix;
    const first = isAbove ? ofClock + 1n : 1n;
    const added = await start({ ...options, isContinuous: true, log: (await running()).log });
    await added.refresh();
    expect(await added.listSequences()).toMatchObject([{ state: 'pending' }]);
    expect([await add(added, key), await add(await opened(options), key)]).toEqual([first, first]);
  });

  it('starts closed if it has had a range before', async () => {
    const without = await start({ log: (await opened()).log, rules: [] });
    await without.refresh();
    expect(await without.listSequences()).toEqual([]);
    const group = await start({ isContinuous: true, log: without.log });
    await group.refresh();
    expect(await add(group, 'orders')).toBe(status.RANGE_EXHAUSTED);
  });

  it('follows a key that may be a timestamp only once that is increased', async () => {
    const bucket = new MemoryBucket();
    const before = await running();
    await set(before, 'orders:last-export', 1_798_750_000_000n);
    await set(before, 'orders:large', 5_000_000_000n);
    const group = await start({ isContinuous: true, log: before.log });
    await group.refresh();
    await takeRanges(group, bucket.folder());
    const restored = await opened({ lineage: 'second', log: group.log }, bucket);
    expect(await add(restored, 'orders')).toBe(5_104n);
    expect(await add(restored, 'orders:large')).toBe(status.RANGE_EXHAUSTED);
    await takeRanges(restored, bucket.folder());
    expect(await add(restored, 'orders:large')).toBe(5_000_000_001n);
  });

  describe('after a restore without rules', () => {
    const END = { keyspace, prefix: 'orders:', to: '700', token: '' };
    const rules = [{ ...ORDERS, prefix: 'bills' }, ORDERS];

    async function restored(ends: (typeof END)[]): Promise<SequenceGroup> {
      const options = {
        rules: [],
        sequences: { preparation: (lineage: string) => ({ lineage, ends }) },
      };
      const group = await start(options);
      await group.refresh();
      return group;
    }

    it('starts closed if the restore has found its range', async () => {
      const group = await start({
        isContinuous: true,
        log: (await restored([END])).log,
        rules,
      });
      await group.refresh();
      expect(await group.listSequences()).toMatchObject([
        { state: 'pending' },
        { state: 'closed' },
      ]);
      await takeRanges(group, new MemoryBucket().folder());
      expect([await add(group, 'bills'), await add(group, 'orders')]).toEqual([1n, 701n]);
    });

    it('keeps that range in snapshots, and through another restore', async () => {
      const first = await restored([END]);
      expect(await add(await opened({ lineage: 'second', log: first.log }), 'orders')).toBe(701n);
      const log = new StateLog(first.machine);
      await log.restart();
      expect(log.state.sequences.image().former?.ends).toMatchObject([{ to: 700n }]);
    });

    it('starts closed if the state has no room for the prefix of its range', async () => {
      const others = Array.from({ length: 300 }, (_, n) => ({
        ...END,
        prefix: `x${n}`,
        to: '900',
      }));
      const group = await start({
        isContinuous: true,
        log: (await restored([END, ...others])).log,
      });
      await group.refresh();
      expect(group.machine.state.sequences.image().former?.ends).toHaveLength(256);
      expect(await group.listSequences()).toMatchObject([{ state: 'closed', ceiling: 900n }]);
    });
  });

  it.each<[string, SequenceOptions['fetchRules'], string[]]>([
    ['have it', () => Promise.resolve([ORDERS]), ['closed']],
    ['are down', () => Promise.reject(new Error('down')), ['closed']],
    ['lack it', () => Promise.resolve([]), []],
  ])('is never pending after a full restart, if the others %s', async (_, fetchRules, states) => {
    const group = await start({ log: (await running()).log, sequences: { fetchRules } });
    await group.refresh();
    expect((await group.listSequences()).map(({ state }) => state)).toEqual(states);
  });

  it('waits until every member has it', async () => {
    let theirs: readonly SequenceRule[] = [];
    const sequences = { fetchRules: () => Promise.resolve(theirs) };
    const group = await start({ isContinuous: true, log: (await running()).log, sequences });
    await group.refresh();
    expect(await group.listSequences()).toEqual([]);
    theirs = [ORDERS];
    await group.refresh();
    expect(await group.listSequences()).toHaveLength(1);
  });
});

describe('takeRanges', () => {
  it.each(Object.entries(STORE_KINDS))(
    'gives two groups consecutive ranges in a store that is %s',
    async (_, kind) => {
      const bucket = new MemoryBucket(kind);
      const first = await opened({}, bucket);
      const second = await opened({ lineage: 'second' }, bucket);
      expect([await add(first, 'orders'), await add(second, 'orders')]).toEqual([1n, 101n]);
    },
  );

  it('records the ceiling in a destination that lacks it, and says so', async () => {
    const bucket = new MemoryBucket();
    const { warnings } = await takeRanges(await opened(), bucket.folder());
    expect(warnings).toEqual([expect.stringContaining('lacked the last range')]);
    expect(await add(await opened({ lineage: 'second' }, bucket), 'orders')).toBe(201n);
  });

  it('skips the rest of a range that was granted by hand, which another group may have used', async () => {
    const bucket = new MemoryBucket();
    const group = await opened({}, bucket);
    expect(await add(await opened({ lineage: 'second' }, bucket), 'orders')).toBe(101n);
    const [{ token } = { token: '' }] = await group.listSequences();
    await group.grantRange({
      keyspace,
      prefix: 'orders',
      token,
      from: 100n,
      to: 1_000n,
      isRecorded: false,
    });
    await takeRanges(group, bucket.folder());
    expect(await add(group, 'orders')).toBe(1_001n);
  });

  it('leaves a range from a wrong destination once it gets the right one', async () => {
    const bucket = new MemoryBucket();
    await opened({}, bucket);
    const group = await opened({ lineage: 'third' });
    await takeRanges(group, bucket.folder());
    expect(await add(group, 'orders')).toBe(102n);
  });

  it('warns of a new rule beside ranges that have none', async () => {
    const bucket = new MemoryBucket();
    await opened({}, bucket);
    const group = await start({ rules: [{ ...ORDERS, keyspace: 'defualt' }] });
    const { warnings } = await takeRanges(group, bucket.folder());
    expect(warnings).toEqual([expect.stringContaining('typing error')]);
  });

  it('never falls back from a corrupt record, and serves the other keyspaces', async () => {
    const bucket = new MemoryBucket();
    await opened({}, bucket);
    bucket.objects.set('sequences/default/000000000002.json', Buffer.from('{}'));
    const group = await start({
      lineage: 'second',
      rules: [ORDERS, { ...ORDERS, keyspace: 'shop' }],
    });
    await expect(takeRanges(group, bucket.folder())).rejects.toMatchObject({ reason: 'Corrupt' });
    expect((await group.listSequences()).map(({ state }) => state)).toEqual(['closed', 'open']);
  });

  it('deletes old records, and keeps the end of every prefix', async () => {
    const bucket = new MemoryBucket();
    await opened({}, bucket);
    for (let count = 0; count < 40; count++)
      await opened({ rules: [{ ...ORDERS, prefix: 'bills' }] }, bucket);
    for (const ending of ['.json', '.intent'])
      expect([...bucket.objects.keys()].filter((key) => key.endsWith(ending))).toHaveLength(32);
    expect(await add(await opened({}, bucket), 'orders')).toBe(101n);
  });
});
