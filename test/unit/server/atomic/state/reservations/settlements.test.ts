import { describe, expect, it } from '@jest/globals';
import type { RowOperation } from '../../../../../../common/counters/operation.ts';
import {
  reserveOperations,
  settleOperations,
} from '../../../../../../common/counters/reservations.ts';
import { DONE } from '../../../../../../common/counters/results.ts';
import { encodeRows } from '../../../../../../common/counters/row-writer.ts';
import type { Dialect } from '../../../../../../common/counters/validation.ts';
import { DEFAULT_KEYSPACE } from '../../../../../../common/model/keyspace.ts';
import { Draft } from '../../../../../../server/atomic/service/draft.ts';
import { defaultOf } from '../../../../../support/counters/default-keyspace.ts';
import {
  SETTINGS,
  StateLog,
  type BatchOptions,
} from '../../../../../support/counters/state-log.ts';

const DIALECT: Dialect = { nameOf: (field) => field, error: (message) => new Error(message) };
const WINDOW_MS = SETTINGS.requestWindowMs;
/** The reserve of the smallest budgets. */
const RESERVE_BYTES = 32 << 10;
const FAILS: RowOperation = { type: 'add', key: 'bounded', delta: 1n, max: 0n };

function reserve(id: string, keys = ['k']): RowOperation[] {
  const holds = keys.map((key) => ({ key, amount: 4_000n, max: 1n << 60n }));
  return reserveOperations({ id, ttlMs: 100, holds }, DIALECT);
}

const settle = (id: string, ...amounts: bigint[]) => settleOperations(id, amounts, DIALECT);
const job = (id: string): RowOperation[] => [...reserve(id), ...settle(id, 1n)];
const idsUpTo = (length: number): string[] => Array.from({ length }, (_, at) => `job-${at}`);
const newLog = (settings = {}): StateLog => new StateLog().configure(settings).useNewestFormat();

function succeeds(log: StateLog, rows: RowOperation[], options?: BatchOptions): boolean {
  return log.write(rows, options)[0]?.status === DONE;
}

describe('a repeated settlement', () => {
  it('succeeds and changes nothing until the request window ends', async () => {
    const log = newLog();
    log.write([...reserve('a'), ...settle('a', 2_500n)]);
    log.nowMs = WINDOW_MS - 1;
    log.tick();
    const hash = log.state.hash();
    await log.restart();
    expect(succeeds(log, settle('a', 2_500n))).toBe(true);
    expect([log.state.hash(), defaultOf(log.state).counters.get('k')]).toEqual([hash, 2_500n]);
    log.nowMs++;
    expect(succeeds(log, settle('a', 2_500n))).toBe(false);
    log.tick();
    expect(log.state.usage().settlements).toBe(0);
  });

  it.each([
    [[1n, 2n], [1n, 2n], true],
    [[1n, 2n], [2n, 1n], false],
    [[1n, 2n], [1n], false],
    [[3n], [3n, 3n], true],
    [[3n, 3n], [3n], true],
    [[3n], [3n + (1n << 32n)], false],
    [[0n], [0n], true],
  ])('of %s with %s succeeds: %s', (first, second, expected) => {
    const log = newLog();
    log.write([...reserve('a', ['k', 'j']), ...settle('a', ...first)]);
    expect(succeeds(log, settle('a', ...second))).toBe(expected);
  });

  it('fails in another keyspace, and after its own was deleted', () => {
    const log = newLog();
    log.write(job('a'));
    expect(succeeds(log, settle('a', 1n), { keyspace: 'other' })).toBe(false);
    log.state.keyspaces.delete(DEFAULT_KEYSPACE);
    expect(succeeds(log, settle('a', 1n))).toBe(false);
  });

  it('fails if a later reservation with its ID has expired', () => {
    const log = newLog();
    log.write([...job('a'), ...reserve('a')]);
    log.nowMs = 100;
    expect(succeeds(log, settle('a', 1n))).toBe(false);
  });

  it('is not affected by a transaction that is undone', () => {
    const log = newLog();
    log.write([...job('a'), ...reserve('b')]);
    const hash = log.state.hash();
    log.write([...reserve('a'), ...settle('b', 1n), FAILS], { transaction: true });
    expect(log.state.hash()).toBe(hash);
    log.nowMs = 100;
    expect(['a', 'b'].map((id) => succeeds(log, settle(id, 1n)))).toEqual([true, false]);
  });

  it('follows the writes of a draft and their rollback, and needs no log entry', () => {
    const log = newLog();
    log.write(job('a'));
    const draftAt = (timeMs: number) =>
      new Draft(log.state, DEFAULT_KEYSPACE, { timeMs, wallTimeMs: 0 });
    const draft = draftAt(0);
    const repeats = (id: string) => draft.execute(encodeRows(settle(id, 1n))).statuses[0] === DONE;
    draft.execute(encodeRows(job('b')));
    expect(repeats('b')).toBe(true);
    draft.rollBack(0);
    expect(['a', 'b'].map(repeats)).toEqual([true, false]);
    const batch = { rows: encodeRows(settle('a', 1n)) };
    expect(draftAt(1).resultsIfUnchanged(batch)?.statuses[0]).toBe(DONE);
    // The next leader could still find the settlement, so its expiry needs a stamp.
    expect(draftAt(WINDOW_MS).resultsIfUnchanged(batch)).toBeUndefined();
  });
});

describe('a keyspace whose reserve is full', () => {
  const SMALL = { memoryBudgetBytes: 1_000 };

  it.each([
    ['in one batch', 1_000, 0],
    ['in one millisecond', 7, 0],
    ['over time', 7, 1],
  ])('forgets and counts only the oldest settlements that were made %s', (_, size, stepMs) => {
    const log = newLog(SMALL);
    const ids = idsUpTo(1_000);
    log.write(job('other'), { keyspace: 'other' });
    for (let at = 0; at < ids.length; at += size, log.nowMs += stepMs) {
      const results = log.write(ids.slice(at, at + size).flatMap(job));
      expect(results.every(({ status }) => status === DONE)).toBe(true);
    }
    const { logicalBytes } = defaultOf(log.state).counters.settlementTable;
    const forgotten = log.state.keyspaces.forgottenSettlements;
    expect(ids.filter((id) => succeeds(log, settle(id, 1n)))).toEqual(ids.slice(forgotten));
    expect(logicalBytes).toBeLessThanOrEqual(RESERVE_BYTES);
    expect(logicalBytes).toBeGreaterThan(0.7 * RESERVE_BYTES);
    expect(succeeds(log, settle('other', 1n), { keyspace: 'other' })).toBe(true);
  });

  it('does not count the settlements that had expired', () => {
    const log = newLog(SMALL);
    log.write(idsUpTo(250).flatMap((id) => job(`old-${id}`)));
    log.nowMs = WINDOW_MS;
    log.write(idsUpTo(250).flatMap(job));
    expect(log.state.keyspaces.forgottenSettlements).toBe(0);
    expect(succeeds(log, settle('job-0', 1n))).toBe(true);
  });

  it('keeps the order after the window was shortened', () => {
    const log = newLog(SMALL);
    log.write(idsUpTo(250).flatMap((id) => job(`old-${id}`)));
    log.configure({ ...SMALL, requestWindowMs: 10 }).write(job('short'));
    log.nowMs = 10;
    log.tick();
    log.write(idsUpTo(200).flatMap(job));
    const repeated = ['old-job-0', 'job-0'].map((id) => succeeds(log, settle(id, 1n)));
    expect(repeated).toEqual([false, true]);
  });

  it('forgets the same settlements at a member that has loaded a snapshot', async () => {
    const logs = [newLog(SMALL), newLog(SMALL)];
    for (const part of ['a', 'b', 'c']) {
      for (const log of logs) log.write(idsUpTo(200).flatMap((id) => job(part + id)));
      await logs[1]?.restart();
    }
    expect(new Set(logs.map(({ state }) => state.hash())).size).toBe(1);
  });
});
