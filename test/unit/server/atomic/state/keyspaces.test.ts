import { describe, expect, it } from '@jest/globals';
import { Readable } from 'node:stream';
import { FIXED_BYTES } from '../../../../../common/model/memory-plan.ts';
import type { RowOperation } from '../../../../../common/counters/operation.ts';
import {
  DONE,
  KEYSPACES_FULL,
  MEMORY_FULL,
  RELEASE_PENDING,
  REQUEST_TABLE_FULL,
  SESSION_UNKNOWN,
  resultAt,
} from '../../../../../common/counters/results.ts';
import { encodeRows } from '../../../../../common/counters/row-writer.ts';
import { KEYSPACES_MAX } from '../../../../../common/model/keyspace.ts';
import type { Proposal } from '../../../../../server/atomic/proposal.ts';
import { Draft, OperationBlocked } from '../../../../../server/atomic/service/draft.ts';
import { validateSnapshotStreams } from '../../../../../server/atomic/snapshot/files.ts';
import {
  encodeCloseSession,
  encodeDeleteKeyspace,
  encodeRegisterSession,
  encodeWrites,
} from '../../../../../server/atomic/state/command.ts';
import { ENTRY_HOLDS_MAX } from '../../../../../server/atomic/state/reservations/reservations.ts';
import type { Settings } from '../../../../../server/atomic/state/settings.ts';
import { StateLog, increment, type BatchOptions } from '../../../../support/counters/state-log.ts';

const KIB = 1_024;
/** The logical size of a counter with an ID. */
const KEY_BYTES = 74;
const NAMES = Array.from({ length: KEYSPACES_MAX }, (_, at) => `team-${at}`);

const firstOf = (sessionId: number) => ({ sessionId, sequence: 1, lowestPending: 1 });
const remove = (key: bigint | string): RowOperation => ({ type: 'delete', key });
const reserve = (id: string, key: string, ttlMs = 100): RowOperation[] => [
  { type: 'reserve', key: id, parts: 1n, ttlMs },
  { type: 'hold', key, amount: 1n, max: 1_000_000n },
];
const settle = (id: string): RowOperation[] => [
  { type: 'settle', key: id, parts: 1n },
  { type: 'settlement', key: 0n, amount: 0n },
];

class Group extends StateLog {
  limit(limits: Readonly<Record<string, number>>, settings: Partial<Settings> = {}): this {
    return this.configure({ ...settings, keyspaceLimits: new Map(Object.entries(limits)) });
  }

  status(keyspace: string, rows: readonly RowOperation[], options: BatchOptions = {}) {
    return this.write(rows, { ...options, keyspace })[0]?.status;
  }

  value(keyspace: string, key: string): bigint | undefined {
    return this.state.keyspaces.view(keyspace).counters.get(key);
  }

  usage(keyspace: string) {
    return this.state.keyspaces.view(keyspace).usage();
  }

  /** Tries to create `count` keys, and returns how many of them exist. */
  fill(keyspace: string, count = 2_000): number {
    const rows = Array.from({ length: count }, (_, at) => increment(BigInt(at)));
    return this.write(rows, { keyspace }).filter(({ status }) => status === DONE).length;
  }

  /** Repeats a write with new request IDs, and returns how many were accepted. */
  floodIds(keyspace: string, row: RowOperation): number {
    let accepted = 0;
    const requestId = (): string => `${row.type}-${accepted}`;
    while (this.status(keyspace, [row], { requestId: requestId() }) !== REQUEST_TABLE_FULL)
      accepted++;
    return accepted;
  }

  /** Opens a session that stores `results` results. */
  busySession(keyspace: string, results: number, isMember = false): number {
    const sessionId = this.register({ keyspace, isMember, sessionsMax: 4_096 });
    const { bytes } = encodeRows([{ type: 'get', key: 0n }]);
    const rows = { bytes: Buffer.alloc(bytes.length * results, bytes), count: results };
    this.apply(encodeWrites(this.nowMs, [{ keyspace, rows, writeId: firstOf(sessionId) }]));
    return sessionId;
  }

  hasSession(keyspace: string, sessionId: number): boolean {
    const { sessions } = this.state.keyspaces.view(keyspace);
    return sessions.freeze().some(({ id }) => id === sessionId);
  }

  existing(): string[] {
    return this.state.keyspaces.all.map(({ name }) => name);
  }
}

describe('keyspaces', () => {
  it('have separate keys, request IDs and reservations, also within one entry', () => {
    const group = new Group().configure();
    const batch = (keyspace: string, delta: bigint) => {
      const rows = encodeRows([{ type: 'add', key: 'k', delta }, ...reserve('job', 'k')]);
      return { keyspace, rows, requestId: 'r' };
    };
    group.apply(encodeWrites(1, [batch('a', 10n), batch('a', 10n), batch('b', 20n)]));
    group.status('a', settle('job'));
    expect(['a', 'b', 'c'].map((name) => group.value(name, 'k'))).toEqual([10n, 21n, undefined]);
    expect(group.write([{ type: 'count', key: 0n }], { keyspace: 'a' })[0]?.value).toBe(1n);
    expect(group.existing()).toEqual(['a', 'b']);
  });

  it("cannot use or close each other's sessions", () => {
    const group = new Group().configure();
    const sessionId = group.register({ keyspace: 'a' });
    group.register({ keyspace: 'b' });
    const writeId = firstOf(sessionId);
    expect(group.status('b', [increment('k')], { writeId })).toBe(SESSION_UNKNOWN);
    group.apply(encodeCloseSession('b', sessionId));
    expect(group.status('a', [increment('k')], { writeId })).toBe(DONE);
  });

  it('are limited in number, until one is deleted', () => {
    const group = new Group().configure();
    for (const name of NAMES) group.status(name, [increment('k')]);
    const proposal: Proposal = { applied: false };
    const registration = { sessionId: 1, isMember: true, sessionsMax: 4 };
    group.apply(encodeRegisterSession('new', registration), proposal);
    expect(proposal.registration).toBe('keyspacesFull');
    expect(group.status('new', [increment('k')])).toBe(KEYSPACES_FULL);
    group.apply(encodeDeleteKeyspace('team-7'));
    expect(group.status('new', [increment('k')])).toBe(DONE);
  });

  it('are all in a snapshot, which does not depend on the order of their creation', async () => {
    const [first, second] = [
      ['a', 'b'],
      ['b', 'a'],
    ].map((names) => {
      const group = new Group().limit(Object.fromEntries(names.map((name) => [name, 64 * KIB])));
      for (const name of names) {
        group.status(name, [increment(name), ...reserve('job', 'k')], { requestId: 'r' });
      }
      return group;
    });
    if (first === undefined || second === undefined) throw new Error('no groups');
    const file = await first.snapshot();
    expect(await second.snapshot()).toEqual(file);
    expect(
      await validateSnapshotStreams(['counters.bin'], () => Readable.from([file])),
    ).toMatchObject({ counters: 4 });

    const sessionId = first.busySession('b', 3);
    const [hash, summaries] = [first.state.hash(), first.state.keyspaces.summaries()];
    await first.restart();
    expect([first.state.hash(), first.state.keyspaces.summaries()]).toEqual([hash, summaries]);
    expect([first.hasSession('a', sessionId), first.hasSession('b', sessionId)]).toEqual([
      false,
      true,
    ]);
  });

  it('have a hash that shows which of them holds a key, and their limits', () => {
    const hashOf = (limits: Record<string, number>, ...keys: readonly string[]): bigint => {
      const group = new Group().limit(limits);
      for (const [at, key] of keys.entries()) group.status(`k${at}`, [increment(key)]);
      return group.state.hash();
    };
    const hashes = [{}, { k0: KIB }, { k1: KIB }, { k1: 2 * KIB }].map((limits) =>
      hashOf(limits, 'x', 'y'),
    );
    expect(new Set([...hashes, hashOf({}, 'y', 'x')]).size).toBe(5);
  });

  it('are all verified by the self-check', async () => {
    const group = new Group().configure();
    for (const name of ['a', 'b', 'c']) group.status(name, [increment('k')]);
    expect(await group.machine.verify()).toBe(true);
    group.state.keyspaces.view('b').counters.table.digest.hash.low ^= 1;
    expect(await group.machine.verify()).toBe(false);
  });
});

describe('the limit of a keyspace', () => {
  const LIMITS = { shop: 100 * KEY_BYTES, other: 100 * KEY_BYTES };

  it.each<[string, (group: Group) => unknown]>([
    ['client sessions', (group) => group.register({ keyspace: 'shop' })],
    ['stored results', (group) => group.busySession('shop', 100)],
    ['request IDs', (group) => group.status('shop', [remove('k')], { requestId: 'r' })],
    ['reservations', (group) => group.status('shop', reserve('job', '0'))],
  ])('includes its %s', (_, use) => {
    const group = new Group().limit(LIMITS);
    use(group);
    expect(group.fill('shop')).toBeLessThan(100);
    expect(LIMITS.shop - group.usage('shop').usedBytes).toBeGreaterThanOrEqual(0);
    expect(LIMITS.shop - group.usage('shop').usedBytes).toBeLessThan(KEY_BYTES);
    expect(group.fill('other')).toBe(100);
  });

  it('includes an expired request ID for the batch that replaces it', () => {
    const group = new Group().limit(LIMITS, { requestWindowMs: 1_000 });
    group.status('shop', ['a', 'b', 'c', 'd', 'e'].map(remove), { requestId: 'r' });
    group.fill('shop');
    group.nowMs = 2_000;
    expect(group.status('shop', [increment('new')], { requestId: 'r' })).toBe(MEMORY_FULL);
    expect(group.status('shop', [increment('new')])).toBe(DONE);
  });

  it('excludes the sessions of members', () => {
    const group = new Group().limit(LIMITS);
    group.busySession('shop', 1_000, true);
    expect(group.fill('shop')).toBe(100);
  });

  it.each([
    ['with a limit', 'shop'],
    ['without a limit', 'default'],
  ])(
    'lets a full keyspace %s delete and settle, in a new session and with an ID',
    (_, keyspace) => {
      const sizes = { memoryBudgetBytes: 300 * KEY_BYTES, requestBytesMax: 4 * KIB };
      const group = new Group().limit(LIMITS, sizes);
      group.status(keyspace, reserve('job', '0'));
      expect(group.floodIds(keyspace, increment(0n))).toBeGreaterThan(0);
      group.fill(keyspace);
      expect(group.status(keyspace, [increment('new')])).toBe(MEMORY_FULL);

      const writeId = firstOf(group.register({ keyspace }));
      expect(group.status(keyspace, settle('job'), { writeId, requestId: 's' })).toBe(DONE);
      expect(group.status(keyspace, [remove(0n)], { requestId: 'd' })).toBe(DONE);
      expect(group.status('other', [increment('k')], { requestId: 'add-0' })).toBe(DONE);
    },
  );

  it('is exceeded by at most two reserves', () => {
    const group = new Group().limit(LIMITS);
    group.fill('shop');
    expect(group.floodIds('shop', remove('absent'))).toBeGreaterThan(100);
    for (let count = 0; count < 100; count++) group.busySession('shop', 10);
    expect(group.usage('shop').usedBytes).toBeLessThanOrEqual(LIMITS.shop + 2 * 32 * KIB);
    expect(group.fill('other')).toBe(100);
  });

  it('applies to a draft', () => {
    const group = new Group().limit(LIMITS);
    group.fill('shop');
    const statuses = ['shop', 'other', 'absent'].map((keyspace) => {
      const draft = new Draft(group.state, keyspace, { timeMs: 1, wallTimeMs: 0 });
      return draft.execute(encodeRows([increment('new')])).statuses[0];
    });
    expect(statuses).toEqual([MEMORY_FULL, DONE, DONE]);
    expect(group.value('absent', 'new')).toBeUndefined();
  });
});

describe('the memory budget', () => {
  const budget = (keys: number) => ({ memoryBudgetBytes: keys * KEY_BYTES });

  it('leaves what the limits do not take to the other keyspaces together', () => {
    const group = new Group().limit({ shop: 60 * KEY_BYTES }, budget(100));
    expect([group.fill('a', 30), group.fill('b'), group.fill('shop')]).toEqual([30, 10, 60]);
  });

  it('reduces the limits in proportion if they exceed it', () => {
    const group = new Group().limit({ a: 100 * KEY_BYTES, b: 300 * KEY_BYTES }, budget(100));
    expect([group.fill('default'), group.fill('b'), group.fill('a')]).toEqual([0, 75, 25]);
    expect(group.state.keyspaces.summaries()[0]?.limitBytes).toBe(25 * KEY_BYTES);
  });

  it('holds while a keyspace has more than its lowered limit', () => {
    const group = new Group().limit({}, budget(100));
    group.fill('a', 80);
    group.limit({ a: 10 * KEY_BYTES, b: 90 * KEY_BYTES }, budget(100));
    expect(group.fill('b')).toBe(20);
    expect(group.status('a', [remove(0n)], { requestId: 'r' })).toBe(DONE);
    expect(group.fill('b')).toBe(21);
  });
});

describe('the sessions of keyspaces', () => {
  it.each([{}, { flood: 2 ** 30 }])('are not evicted by a flood in another: %j', (limits) => {
    const group = new Group().limit(limits);
    const ids = [group.busySession('quiet', 8_000), group.busySession('quiet', 8_000, true)];
    const first = group.busySession('flood', 60_000);
    for (let count = 0; count < 6; count++) group.busySession('flood', 60_000);
    for (let count = 0; count < 10; count++) group.busySession('flood', 60_000, true);
    for (let count = 0; count < 10; count++) group.register({ keyspace: 'flood', sessionsMax: 1 });
    expect(group.hasSession('flood', first)).toBe(false);
    expect(ids.map((id) => group.hasSession('quiet', id))).toEqual([true, true]);
  });

  it.each([0, 32])(
    'leave room for a busy client after others with %i results were abandoned',
    (results) => {
      const group = new Group().limit({ shop: 1_024 * KIB });
      for (let count = 0; count < 200; count++) {
        if (results === 0) group.register({ keyspace: 'shop', sessionsMax: 4_096 });
        else group.busySession('shop', results);
      }
      expect(group.hasSession('shop', group.busySession('shop', 1_000))).toBe(true);
    },
  );

  it('leave room for a busy member after many restarts', () => {
    const group = new Group().configure();
    for (let restart = 0; restart < 160; restart++) {
      for (const keyspace of NAMES) group.register({ keyspace, isMember: true, sessionsMax: 256 });
    }
    expect(group.hasSession('team-7', group.busySession('team-7', 1_000, true))).toBe(true);
  });

  it.each([
    ['clients', false, FIXED_BYTES.clientSessions],
    ['members', true, FIXED_BYTES.memberSessions],
  ])('of %s stay within their total with the most keyspaces', (_, isMember, bytesMax) => {
    const group = new Group().configure();
    for (const name of NAMES) group.busySession(name, 5_000, isMember);
    expect(group.state.usage().sessionBytes).toBeLessThanOrEqual(bytesMax);
  });
});

describe('a backlog of expired reservations', () => {
  function groupWithBacklog(keyspaces: readonly string[], reservations: number): Group {
    const group = new Group().configure();
    const rows = Array.from({ length: reservations }, (_, at) => reserve(`job-${at}`, 'k')).flat();
    for (const keyspace of keyspaces) group.write(rows, { keyspace });
    return group;
  }

  it('blocks neither the writes nor the drafts of another keyspace', () => {
    const group = groupWithBacklog(['backlog'], 2 * ENTRY_HOLDS_MAX);
    group.status('calm', reserve('due', 'k'));
    group.nowMs = 100;
    const draftOf = (name: string) => new Draft(group.state, name, { timeMs: 100, wallTimeMs: 0 });
    const rows = encodeRows([increment('k')]);
    expect(() => draftOf('backlog').execute(rows)).toThrow(OperationBlocked);
    expect(resultAt(draftOf('calm').execute(rows), 0).value).toBe(1n);
    expect(group.status('calm', reserve('next', 'k'))).toBe(DONE);
    expect(group.value('calm', 'k')).toBe(1n);
    expect(group.status('backlog', reserve('next', 'k'))).toBe(RELEASE_PENDING);
  });

  it('in many keyspaces costs one entry no more than in one', () => {
    const group = groupWithBacklog(NAMES, 40);
    group.nowMs = 100;
    group.tick();
    expect(group.state.expiredReservations).toBe(ENTRY_HOLDS_MAX);
    expect(new Set(NAMES.map((name) => group.usage(name).reservations))).toEqual(new Set([8]));
  });
});

describe('deleting a keyspace', () => {
  it('removes its data, but applies no resent write again', () => {
    const group = new Group().configure();
    const writeId = firstOf(group.register({ keyspace: 'shop' }));
    group.status('other', [increment('k')]);
    group.status('shop', [increment('k')], { writeId });
    group.status('shop', [increment('k')], { requestId: 'r' });
    group.status('shop', reserve('job', 'k'));
    group.apply(encodeDeleteKeyspace('shop'));

    expect(group.status('shop', [increment('k')], { writeId })).toBe(SESSION_UNKNOWN);
    expect(group.write([increment('k')], { keyspace: 'shop', requestId: 'r' })[0]?.value).toBe(2n);
    expect(group.usage('shop')).toMatchObject({ keys: 0, reservations: 0, sessions: 0 });
    expect(group.value('other', 'k')).toBe(1n);

    group.nowMs = 1_000;
    group.tick();
    expect(group.status('shop', [increment('k')], { writeId })).toBe(SESSION_UNKNOWN);
    expect(group.existing()).toEqual(['other']);
  });

  it('does not affect a snapshot that is being saved', async () => {
    const group = new Group().configure();
    group.fill('shop');
    const before = await group.snapshot();
    const saving = group.snapshot();
    group.apply(encodeDeleteKeyspace('shop'));
    group.fill('shop', 3);
    expect((await saving).equals(before)).toBe(true);
  });
});
