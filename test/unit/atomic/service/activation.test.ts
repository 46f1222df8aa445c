import { describe, expect, it } from '@jest/globals';
import { DONE, MEMORY_FULL } from '../../../../proto/counters/results.ts';
import type { CounterPage } from '../../../../proto/counters/service.ts';
import { DEFAULT_SETTINGS } from '../../../../server/atomic/service/desired-settings.ts';
import { RaftError } from '../../../../server/raft/index.ts';
import { OTHER } from '../../../support/atomic-node.ts';
import { ServiceRig } from '../../../support/service-rig.ts';
import { MEMBER_ONLY_ROWS } from '../../../support/member-only-rows.ts';

const ADD = { type: 'add', key: 'views', delta: 1n } as const;
const EXCHANGE = { type: 'exchange', key: 7n, value: 5n } as const;

describe('while an old member remains', () => {
  it.each([
    ['an add', [{ ...ADD, key: 7n }], {}],
    ['a name', [{ ...EXCHANGE, key: 'stock' }], {}],
    ['a TTL', [{ ...EXCHANGE, ttlMs: 1 }], {}],
    ['a transaction', [EXCHANGE], { transaction: true }],
    ['a request ID', [EXCHANGE], { requestId: 'a' }],
  ])('%s is rejected with the name of that member', async (_name, operations, options) => {
    const rig = new ServiceRig();
    await rig.clock.advance(1_000);
    expect(await rig.write(operations, options)).toMatchObject({
      code: 'precondition',
      reason: 'UPGRADE_PENDING',
      message: expect.stringContaining(OTHER),
    });
    expect(rig.node.proposed).toEqual([]);
    expect(rig.core.activation()).toBe('blocked');
  });

  it('names read as absent, and list works', async () => {
    const rig = new ServiceRig();
    await rig.write([EXCHANGE]);
    expect(await rig.get('views')).toMatchObject([{ value: 0n, exists: false }]);
    const page = await rig.call<CounterPage>((call) => {
      rig.core.list({ ...call, prefix: '', position: 0, pageSize: 10 });
    });
    expect(page).toMatchObject({ counters: [{ name: '7', value: 5n }] });
  });
});

describe('while a member supports only format version 2', () => {
  it('activation is imminent in a new group, and a rejection does not blame that member', () => {
    const rig = new ServiceRig();
    rig.node.formats = { ...rig.node.formats, older: [], unbound: [OTHER] };
    rig.node.version2Members = [OTHER];
    expect(rig.core.activation()).toBe('imminent');
    expect(rig.core.checkActive()?.message).not.toContain(OTHER);
  });

  it.each(Object.entries(MEMBER_ONLY_ROWS))(
    'a row waits for its upgrade: %s',
    async (_name, row) => {
      const rig = await ServiceRig.activated();
      rig.node.version2Members = [OTHER];
      expect(await rig.write([ADD, row])).toMatchObject({
        outcome: 'notProposed',
        reason: 'UPGRADE_PENDING',
        message: expect.stringContaining(OTHER),
      });
      expect(rig.node.proposed).toHaveLength(1);
      rig.node.formats = { ...rig.node.formats, version: 3 };
      expect(await rig.write([ADD, row])).toHaveLength(2);
    },
  );
});

describe('activation', () => {
  it('keeps the counters and enables the new operations', async () => {
    const rig = new ServiceRig();
    await rig.write([EXCHANGE]);
    await rig.activate();
    expect(await rig.write([{ ...ADD, key: '7' }])).toMatchObject([{ value: 6n }]);
  });

  it('is imminent in a new group for as long as it has no leader', async () => {
    const rig = new ServiceRig();
    rig.node.formats = { ...rig.node.formats, older: [], unknown: [OTHER], unbound: [OTHER] };
    rig.node.stepDown(undefined);
    await rig.clock.advance(10_000, 100);
    expect(rig.core.activation()).toBe('imminent');
  });

  it('is blocked at a follower that has not heard from the old member', () => {
    const rig = new ServiceRig();
    rig.node.formats = { ...rig.node.formats, older: [], unknown: [OTHER] };
    rig.node.stepDown(undefined);
    expect(rig.core.activation()).toBe('blocked');
  });

  it('is blocked while the group is read-only, and happens afterwards', async () => {
    const rig = new ServiceRig();
    rig.node.formats = { ...rig.node.formats, version: 2, older: [] };
    rig.node.applyError = new RaftError('EREADONLY', 'read-only');
    expect(rig.core.activation()).toBe('imminent');
    await rig.clock.advance(4_000, 100);
    expect(rig.core.activation()).toBe('blocked');
    rig.node.applyError = undefined;
    await rig.clock.advance(1_000, 100);
    expect(rig.core.activation()).toBe('active');
  });
});

describe('after activation', () => {
  it('a follower serves reads, except those that must go to the leader', async () => {
    const rig = await ServiceRig.activated();
    await rig.write([ADD, { ...ADD, key: 'window', ttlMs: 1_000 }]);
    rig.node.stepDown(OTHER);
    expect(await rig.get('views')).toMatchObject([{ value: 1n }]);
    expect(await rig.get('views', { leaderOnly: true })).toMatchObject({ leader: OTHER });
    expect(await rig.get('window')).toMatchObject({ leader: OTHER });
  });

  it('a full budget fails only the operations that create a key', async () => {
    const settings = { ...DEFAULT_SETTINGS, memoryBudgetBytes: 1_000 };
    const rig = await ServiceRig.activated({ settings });
    await rig.write(Array.from({ length: 100 }, (_, at) => ({ ...ADD, key: `key-${at}` })));
    const results = await rig.write([
      { ...ADD, key: 'key-new' },
      { ...ADD, key: 'key-0' },
    ]);
    expect(results).toMatchObject([{ status: MEMORY_FULL }, { status: DONE, value: 2n }]);
    const counts = rig.core.counts.results();
    expect(counts).toContainEqual({
      kind: 'add',
      status: 'memory_full',
      count: expect.any(Number),
    });
    expect(counts.reduce((sum, { count }) => sum + count, 0)).toBe(102);
  });

  it('a failure of a whole batch leaves the other batches of its entry unaffected', async () => {
    const settings = { ...DEFAULT_SETTINGS, requestBytesMax: 300 };
    const rig = await ServiceRig.activated({ settings });
    const unknown = { sessionId: 99, sequence: 1, lowestPending: 1 };
    const results = await Promise.all([
      rig.write([ADD], { requestId: 'a' }),
      rig.write([EXCHANGE], { requestId: 'a' }),
      rig.write(
        Array.from({ length: 100 }, () => ADD),
        { requestId: 'b' },
      ),
      rig.write([ADD], { writeId: unknown }),
      rig.write([ADD]),
    ]);
    expect(results).toMatchObject([
      [{ value: 1n }],
      { code: 'invalid', reason: 'REQUEST_ID_REUSED' },
      { code: 'exhausted', reason: 'ENOSPC' },
      { reason: 'SESSION_EXPIRED' },
      [{ value: 2n }],
    ]);
  });

  it.each([
    ['a long transaction', 129, { transaction: true }],
    ['an empty request ID', 1, { requestId: '' }],
    ['a long request ID', 1, { requestId: 'é'.repeat(33) }],
    ['a negative session', 1, { writeId: { sessionId: -1, sequence: 1, lowestPending: 1 } }],
    ['a sequence 0', 1, { writeId: { sessionId: 1, sequence: 0, lowestPending: 0 } }],
  ])('%s never reaches the log', async (_name, length, options) => {
    const rig = await ServiceRig.activated();
    const operations = Array.from({ length }, () => ADD);
    expect(await rig.write(operations, options)).toMatchObject({ reason: 'EINVAL' });
    expect(rig.node.proposed).toHaveLength(1);
  });

  it('closed sessions do not evict a live one', async () => {
    const rig = await ServiceRig.activated({ sessionLimits: { sessionsMax: 2, resultsMax: 100 } });
    const register = async (): Promise<number> =>
      Number(await rig.call<number>(rig.core.registerSession.bind(rig.core)));
    const live = await register();
    for (let client = 0; client < 5; client++) {
      const sessionId = await register();
      await rig.call<undefined>(({ deadline, succeeded, failed }) => {
        rig.core.closeSession({
          sessionId,
          deadline,
          failed,
          succeeded: () => succeeded(undefined),
        });
      });
    }
    const writeId = { sessionId: live, sequence: 1, lowestPending: 1 };
    expect(await rig.write([ADD], { writeId })).toMatchObject([{ value: 1n }]);
  });
});
