import { expect, it } from '@jest/globals';
import {
  CONNECTION_BYTES,
  withinMemory,
} from '../../../../server/ports/resources/connection-memory.ts';
import {
  Account,
  MemoryBudget,
  budgetBytesFor,
} from '../../../../server/ports/resources/memory-budget.ts';

const MIB = 1 << 20;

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
  const budget = new MemoryBudget(1_000);
  const evicted: string[] = [];
  new Account(budget, true, () => evicted.push('client')).change(700);
  for (let count = 0; count < 20; count++) {
    new Account(budget, false, () => evicted.push('anonymous')).change(50);
  }
  expect(evicted).toEqual(Array(15).fill('anonymous'));
});

it('closes stalled connections to make room, and leaves a larger one that makes progress', () => {
  const budget = new MemoryBudget(1_000);
  const evicted: string[] = [];
  for (let count = 0; count < 14; count++) {
    const account = new Account(budget, true, () => evicted.push('stalled'));
    account.isStalled = true;
    account.change(50);
  }
  expect(evicted).toEqual([]);
  expect(budget.makeRoom(400)).toBe(true);
  new Account(budget, true, () => evicted.push('active')).change(400);
  expect(evicted).toEqual(Array(9).fill('stalled'));
  expect(budget.makeRoom(400)).toBe(false);
});
