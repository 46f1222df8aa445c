import { expect, it } from '@jest/globals';
import { BlackBox } from './checkers/black-box.ts';
import type { Seen } from './clients/client-record.ts';
import type { CounterOperation } from './clients/counter-service.ts';

const read: CounterOperation = { type: 'read', id: 1n, consistency: 'linearizable' };
const exchange = (value: bigint): CounterOperation => ({
  type: 'write',
  write: { type: 'exchange', id: 1n, value },
});
const written = (oldValue: bigint): Seen => ({
  type: 'written',
  result: { exchanged: true, oldValue },
});
const readResult = (value: bigint): Seen => ({ type: 'read', value });

/** Records the operations in sequence, each from a different client. */
function boxOf(operations: readonly (readonly [CounterOperation, Seen])[]): BlackBox {
  const box = new BlackBox();
  for (const [client, [request, outcome]] of operations.entries()) {
    const calledAtMs = client * 10;
    box.record({ client, request, outcome, calledAtMs, returnedAtMs: calledAtMs + 5 });
  }
  return box;
}

it('accepts a linearizable history that includes a write with an unknown outcome', () => {
  const box = boxOf([
    [exchange(5n), written(0n)],
    [exchange(6n), { type: 'unknown' }],
    [read, readResult(5n)],
    [read, readResult(6n)],
    [exchange(7n), { type: 'rejected' }],
    [read, readResult(6n)],
  ]);
  expect(() => {
    box.check();
  }).not.toThrow();
});

it.each<[string, readonly (readonly [CounterOperation, Seen])[]]>([
  [
    'a stale read',
    [
      [exchange(5n), written(0n)],
      [read, readResult(0n)],
    ],
  ],
  [
    'a rejected write that took effect',
    [
      [exchange(5n), { type: 'rejected' }],
      [read, readResult(5n)],
    ],
  ],
  [
    'two writes that replaced the same value',
    [
      [exchange(5n), written(0n)],
      [exchange(6n), written(0n)],
    ],
  ],
])('rejects %s', (_, operations) => {
  expect(() => {
    boxOf(operations).check();
  }).toThrow(/^linearizability: /);
});
