// Events and saturating adds at a leader, in format 8, in format 9, and across the change.
import { describe, expect, it } from '@jest/globals';
import { DIALECT } from '../../../../../client/api/arguments.ts';
import { drawOperations } from '../../../../../common/counters/draws.ts';
import { onceOperation } from '../../../../../common/counters/events.ts';
import type { RowOperation } from '../../../../../common/counters/operation.ts';
import { add } from '../../../../../common/counters/operations/add.ts';
import {
  ALREADY_COUNTED,
  DONE,
  MEMORY_FULL,
  NOT_APPLIED,
  type Result,
} from '../../../../../common/counters/results.ts';
import { DEFAULT_KEYSPACE } from '../../../../../common/model/keyspace.ts';
import { DEFAULT_SETTINGS } from '../../../../../server/atomic/service/desired-settings.ts';
import { defaultOf } from '../../../../support/counters/default-keyspace.ts';
import { ServiceRig } from '../../../../support/counters/service-rig.ts';
import { StateLog } from '../../../../support/counters/state-log.ts';

const TRANSACTION = { transaction: true };
const SATURATING = {
  type: 'add',
  key: 'usage',
  delta: 1n,
  max: 1_000n,
  saturate: true,
  keepsDirection: true,
} as const;

function event(once: string, ...keys: (string | bigint)[]): RowOperation[] {
  const adds = keys.map((key) => ({ type: 'add', key, delta: 500n }) as const);
  return [onceOperation({ once, onceTtlMs: 60_000 }, adds, DIALECT), ...adds];
}

async function inFormat8() {
  const rig = new ServiceRig();
  const setVersion = (version: number): void => {
    rig.node.formats = { ...rig.node.formats, version };
  };
  setVersion(8);
  while (rig.machine.state.settings === undefined) await rig.clock.advance(50);
  const counters = () => defaultOf(rig.machine.state).counters;
  return { rig, counters, upgrade: setVersion.bind(undefined, 9) };
}

describe('a group in format 8', () => {
  it('stores the marker of 0.8.0, which format 9 recognizes', async () => {
    const { rig, counters, upgrade } = await inFormat8();
    const rows = event('evt_1', 'b', 'a', 7n, 'é', 'a');
    const statusOf = async (isOnlyCopy = false) =>
      ((await rig.write(rows, { ...TRANSACTION, isOnlyCopy })) as Result[])[0]?.status;
    expect([await statusOf(), await statusOf(), await statusOf(true)]).toEqual([
      DONE,
      NOT_APPLIED,
      NOT_APPLIED,
    ]);
    expect(rig.machine.state.format).toBe(8);
    expect(counters().get('once:FGYh-p2MXzwaxKKW2Uol8A')).toBe(1n);
    upgrade();
    expect(await statusOf()).toBe(NOT_APPLIED);
    expect([rig.machine.state.format, counters().get('b')]).toEqual([9, 500n]);
  });

  it.each(['session', 'request ID'])(
    'returns the first result to a retry by %s in format 9',
    async (kind) => {
      const { rig, counters, upgrade } = await inFormat8();
      await rig.write([{ type: 'add', key: 'usage', delta: 4_812n }]);
      const sessionId = (await rig.call<number>((call) => {
        rig.core.registerSession(DEFAULT_KEYSPACE, call);
      })) as number;
      const writeId = { sessionId, sequence: 1, lowestPending: 1 };
      const options = {
        ...TRANSACTION,
        ...(kind === 'session' ? { writeId } : { requestId: 'r' }),
      };
      const rows = [...event('evt_1', 'a'), SATURATING];
      const first = (await rig.write(rows, options)) as Result[];
      // The caller learns what the older operation has really stored.
      expect(first.map((result) => add.api.result(result, SATURATING))[2]).toMatchObject({
        value: counters().get('usage'),
        added: -3_812n,
      });
      upgrade();
      expect(await rig.write(rows, options)).toEqual(first);
      expect([rig.machine.state.format, counters().get('a')]).toEqual([9, 500n]);
    },
  );

  it('rejects a draw until the upgrade', async () => {
    const { rig, upgrade } = await inFormat8();
    const rows = drawOperations({ amount: 1n, sources: [{ key: 'a' }] }, DIALECT);
    expect(await rig.write(rows)).toMatchObject({
      outcome: 'notProposed',
      reason: 'UPGRADE_PENDING',
    });
    upgrade();
    expect(await rig.write(rows)).toMatchObject([{ status: DONE }, { status: DONE }]);
  });
});

describe('an event in format 9', () => {
  const deliver = (log: StateLog, rows: RowOperation[], keyspace = DEFAULT_KEYSPACE) =>
    log.write(rows, { ...TRANSACTION, keyspace })[0]?.status;

  it('counts once whatever its keys, also after a restart, until it is forgotten', async () => {
    const log = new StateLog().configure().useNewestFormat();
    expect(deliver(log, event('e', 'a', 'b'))).toBe(DONE);
    await log.restart();
    const repeats = [['b', 'a', 'a'], ['a'], ['a', 'b', 'c'], ['c']];
    expect(repeats.map((keys) => deliver(log, event('e', ...keys)))).toEqual([
      NOT_APPLIED,
      ALREADY_COUNTED,
      ALREADY_COUNTED,
      ALREADY_COUNTED,
    ]);
    expect(['a', 'c'].map((key) => defaultOf(log.state).counters.get(key))).toEqual([
      500n,
      undefined,
    ]);
    log.nowMs = 60_000;
    expect(deliver(log, event('e', 'c'))).toBe(DONE);
  });

  it('takes as much memory as in format 8', async () => {
    const { rig } = await inFormat8();
    const log = new StateLog().configure().useNewestFormat();
    await rig.write(event('e'.repeat(512), 'a'), TRANSACTION);
    deliver(log, event('e'.repeat(512), 'a'));
    expect(log.state.usage().keyBytes).toBe(rig.machine.state.usage().keyBytes);
  });

  it.each([
    [DEFAULT_KEYSPACE, 20_000],
    ['limited', 10_000],
  ])('leaves a tenth of the keyspace %s to other work', (keyspace, bytes) => {
    const keyspaceLimits = new Map([['limited', 10_000]]);
    const settings = { ...DEFAULT_SETTINGS, memoryBudgetBytes: 30_000, keyspaceLimits };
    const log = new StateLog().configure(settings).useNewestFormat();
    let events = 0;
    while (deliver(log, event(`e${events}`, 'a'), keyspace) === DONE) events++;
    expect(log.state.usage().keyBytes / bytes).toBeCloseTo(0.91, 1);
    expect(deliver(log, event('new', 'a'), keyspace)).toBe(MEMORY_FULL);
    expect(deliver(log, event('e0', 'a'), keyspace)).toBe(NOT_APPLIED);
    expect(deliver(log, event('e0', 'b'), keyspace)).toBe(ALREADY_COUNTED);
    expect(deliver(log, [{ type: 'add', key: 'other', delta: 1n }], keyspace)).toBe(DONE);
  });
});
