import { expect, it } from '@jest/globals';
import {
  CONNECTION_BYTES,
  withinMemory,
} from '../../../../server/ports/resources/connection-memory.ts';
import {
  Account,
  CallerMemory,
  NO_KEYSPACE,
  budgetBytesFor,
} from '../../../../server/ports/resources/caller-memory.ts';

const MIB = 1 << 20;
const SHOP = { isAuthenticated: true, keyspace: 'shop' };
const FLOOD = { isAuthenticated: true, keyspace: 'flood' };
const ANONYMOUS = { isAuthenticated: false, keyspace: NO_KEYSPACE };

it.each([
  ['no limit', 0, 64, 10_000],
  ['the value of an unlimited cgroup', 2 ** 64, 64, 10_000],
  ['a limit of 512 MiB', 512 * MIB, 32, 1_024],
  ['a limit of 128 MiB', 128 * MIB, 16, 170],
])(
  'derives the budget and the connections from %s',
  (_name, limitBytes, mebibytes, connections) => {
    expect(budgetBytesFor(limitBytes)).toBe(mebibytes * MIB);
    const configured = { connectionsMax: 10_000, connectionsSetting: 'a flag' };
    expect(withinMemory(configured, CONNECTION_BYTES.http2, limitBytes).connectionsMax).toBe(
      connections,
    );
  },
);

it('does not let many small callers without credentials displace a large client', () => {
  const budget = new CallerMemory(1_000);
  const evicted: string[] = [];
  new Account(budget, SHOP, () => evicted.push('client')).change(700);
  for (let count = 0; count < 20; count++) {
    new Account(budget, ANONYMOUS, () => evicted.push('anonymous')).change(50);
  }
  expect(evicted).toEqual(Array(15).fill('anonymous'));
});

it('closes stalled connections to make room, and leaves a larger one that makes progress', () => {
  const budget = new CallerMemory(1_000);
  const evicted: string[] = [];
  for (let count = 0; count < 14; count++) {
    const account = new Account(budget, SHOP, () => evicted.push('stalled'));
    account.isStalled = true;
    account.change(50);
  }
  expect(evicted).toEqual([]);
  expect(budget.makeRoom('shop', 400)).toBe(true);
  new Account(budget, SHOP, () => evicted.push('active')).change(400);
  expect(evicted).toEqual(Array(9).fill('stalled'));
  expect(budget.makeRoom('shop', 400)).toBe(false);
});

it('closes the many small connections of the keyspace that holds the most', () => {
  const budget = new CallerMemory(1_000);
  const evicted: string[] = [];
  new Account(budget, SHOP, () => evicted.push('shop')).change(300);
  for (let count = 0; count < 20; count++) {
    new Account(budget, FLOOD, () => evicted.push('flood')).change(50);
  }
  expect(evicted).toEqual(Array(6).fill('flood'));
});

it('is full only for a keyspace that holds more than its share', () => {
  const budget = new CallerMemory(1_000);
  new Account(budget, SHOP, () => undefined).change(100);
  new Account(budget, FLOOD, () => undefined).change(830);
  expect([budget.isNearlyFull('shop'), budget.isNearlyFull('flood')]).toEqual([false, true]);
  expect([budget.makeRoom('shop', 200), budget.makeRoom('flood', 200)]).toEqual([true, false]);
  expect([budget.makeRoom('shop', 400), budget.makeRoom(NO_KEYSPACE, 200)]).toEqual([false, false]);
});

it('is exhausted by cancelled calls only for their keyspace', () => {
  const budget = new CallerMemory(1_000);
  budget.abandoned.add('flood', 800);
  budget.check();
  expect([budget.isExhausted('shop'), budget.isExhausted('flood')]).toEqual([false, true]);
  expect([budget.isNearlyFull('shop'), budget.isNearlyFull('flood')]).toEqual([false, true]);
});
