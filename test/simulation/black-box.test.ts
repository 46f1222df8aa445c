import { expect, it } from '@jest/globals';
import { DONE } from '../../common/counters/results.ts';
import { BlackBox } from './checkers/black-box.ts';
import type { Seen } from './clients/client-record.ts';
import type { CounterOperation } from './clients/counter-service.ts';

const read: CounterOperation = {
  type: 'read',
  operations: [{ type: 'get', key: 1n }],
  consistency: 'linearizable',
};
const exchange = (value: bigint): CounterOperation => ({
  type: 'write',
  operations: [{ type: 'exchange', key: 1n, value }],
  transaction: false,
});
const found = (value: bigint): Seen => ({
  type: 'results',
  results: [{ status: DONE, value, exists: value !== 0n, ttlMs: undefined }],
});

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
    [exchange(5n), found(0n)],
    [exchange(6n), { type: 'unknown' }],
    [read, found(5n)],
    [read, found(6n)],
    [exchange(7n), { type: 'rejected' }],
    [read, found(6n)],
  ]);
  expect(() => {
    box.check();
  }).not.toThrow();
});

it.each<[string, readonly (readonly [CounterOperation, Seen])[]]>([
  [
    'a stale read',
    [
      [exchange(5n), found(0n)],
      [read, found(0n)],
    ],
  ],
  [
    'a rejected write that took effect',
    [
      [exchange(5n), { type: 'rejected' }],
      [read, found(5n)],
    ],
  ],
  [
    'two writes that replaced the same value',
    [
      [exchange(5n), found(0n)],
      [exchange(6n), found(0n)],
    ],
  ],
])('rejects %s', (_, operations) => {
  expect(() => {
    boxOf(operations).check();
  }).toThrow(/^linearizability: /);
});
