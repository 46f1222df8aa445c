import { describe, expect, it } from '@jest/globals';
import { KeyTable } from '../../../../../server/atomic/state/table/key-table.ts';
import { StateLog, increment } from '../../../../support/counters/state-log.ts';
import { defaultOf, openDefault } from '../../../../support/counters/default-keyspace.ts';
import { DEFAULT_KEYSPACE } from '../../../../../common/model/keyspace.ts';

const named = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);

function logWith(names: readonly string[]): StateLog {
  const log = new StateLog().configure();
  log.write(names.map((name) => increment(name)));
  return log;
}

describe('list', () => {
  it('returns live counters with their values and TTLs, and matches IDs as decimals', () => {
    const log = new StateLog().configure();
    log.write([increment(-12n), increment('-1x', 9), increment('-1y', 2), increment('z')]);
    log.nowMs = 2;
    log.tick({ from: 0, to: 0 });
    const { counters, nextPosition } = defaultOf(log.state).list({
      prefix: '-1',
      position: 0,
      pageSize: 9,
    });
    expect(counters.toSorted((a, b) => (a.name < b.name ? -1 : 1))).toEqual([
      { name: '-12', value: 1n, ttlMs: undefined, kind: 'counter', hasHolds: false, spent: 1n },
      { name: '-1x', value: 1n, ttlMs: 7, kind: 'counter', hasHolds: false, spent: 1n },
    ]);
    expect(nextPosition).toBeUndefined();
  });

  it('returns a lasting key exactly once while the table changes and is reloaded', async () => {
    const lasting = named('lasting', 3_000);
    const log = logWith(lasting);
    const seen: string[] = [];
    for (let position: number | undefined = 0; position !== undefined;) {
      const page = defaultOf(log.state).list({ prefix: 'lasting', position, pageSize: 500 });
      seen.push(...page.counters.map(({ name }) => name));
      position = page.nextPosition;
      log.write(named(`other${seen.length}-`, 2_000).map((name) => increment(name)));
      await log.restart();
    }
    expect(seen.sort()).toEqual(lasting.sort());
  });

  it('examines a bounded number of keys for a rare prefix', () => {
    const log = logWith([...named('common', 70_000), 'rare']);
    const { nextPosition } = defaultOf(log.state).list({
      prefix: 'rare',
      position: 0,
      pageSize: 100,
    });
    expect(nextPosition).toBeLessThan(2 ** 31);
    expect(log.names('rare')).toEqual(['rare']);
  });

  it('does not end a page between keys with equal hashes', () => {
    const log = new StateLog();
    log.state.keyspaces.add(DEFAULT_KEYSPACE, new KeyTable({ ofKey: () => 6 }));
    for (let id = 0n; id < 22n; id++) openDefault(log.state).counters.set(id, 1n);
    expect(log.names('', 1)).toHaveLength(22);
  });

  it('misses no key when the seed is committed during a scan', () => {
    const log = new StateLog();
    for (let id = 0n; id < 100n; id++) openDefault(log.state).counters.set(id, 1n);
    const { counters, nextPosition } = defaultOf(log.state).list({
      prefix: '',
      position: 0,
      pageSize: 50,
    });
    const rest = log.configure().names('', 50, nextPosition);
    expect(new Set([...counters.map(({ name }) => name), ...rest]).size).toBe(100);
  });
});
