import { expect, it } from '@jest/globals';
import { lockOperations, PERMITS_MAX } from '../../../../../../common/counters/locks.ts';
import { encodeRows } from '../../../../../../common/counters/row-writer.ts';
import type { RowOperation } from '../../../../../../common/counters/operation.ts';
import { OperationBatch } from '../../../../../../proto/gen/atomic/v1/atomic.ts';
import { parseBatch } from '../../../../../../server/ports/grpc/counters/batch.ts';
import { MEMBER_ONLY_ROWS } from '../../../../../support/counters/member-only-rows.ts';

const GET = { type: 'get', key: 'a' } as const;

function parse(operations: readonly RowOperation[], fields = {}): ReturnType<typeof parseBatch> {
  const empty = { ...OperationBatch.decode(new Uint8Array(0)), ...fields };
  return parseBatch({ ...empty, operations: encodeRows(operations).bytes }, 'client');
}

it.each(Object.entries(MEMBER_ONLY_ROWS))(
  "rejects a client's row that is only for members: %s",
  (_, row) => {
    expect(parse([GET])).toMatchObject({ isRead: true });
    expect(() => parse([GET, row])).toThrow('operations[1]');
  },
);

const LOCK = { name: 'report', token: 'token', ttlMs: 1_000, permits: 1, database: 0 };

it.each([1, 2, PERMITS_MAX])("accepts a client's try of a lock with %d permits", (permits) => {
  expect(parse([GET, ...lockOperations({ ...LOCK, permits })])).toMatchObject({ isRead: false });
});

it.each([
  { amount: 1n, max: 1n },
  { amount: 1n, max: 0n },
  { amount: 1n, max: BigInt(PERMITS_MAX + 1) },
  { amount: 2n, max: 2n },
  { amount: BigInt(PERMITS_MAX), max: BigInt(2 * PERMITS_MAX) },
  { amount: 1n, max: 2n, ttlMs: 500 },
])("rejects a client's lock with the claim $amount of $max", (claim) => {
  const lock = { type: 'lock', key: 'token', parts: 1n, ttlMs: 1_000 } as const;
  const rows = [GET, lock, { type: 'hold', key: 'report', ...claim } as const];
  expect(() => parse(rows)).toThrow('not valid for a lock');
});

it.each([{ transaction: true }, { requestId: 'r' }])(
  "rejects a client's lock with %j",
  (fields) => {
    expect(() => parse(lockOperations(LOCK), fields)).toThrow('without a transaction');
  },
);
