import { expect, it } from '@jest/globals';
import {
  addOperation,
  compareExchangeOperation,
  deleteOperation,
  exchangeOperation,
  expireOperation,
  transactionOperations,
} from '../../../../client/api/arguments.ts';
import { encodeRows } from '../../../../proto/counters/row-writer.ts';
import { REPLACE_TTL } from '../../../../proto/counters/rows.ts';

const VALUES = { expectedValue: 1n, newValue: 2n };

it('passes no property that only members may send from its caller to the row writer', () => {
  const rowsWith = (extra: object) =>
    encodeRows([
      addOperation('a', 1n, extra),
      exchangeOperation('a', 1n, extra),
      compareExchangeOperation('a', { ...VALUES, ...extra }),
      deleteOperation('a', extra),
      expireOperation('a', extra),
    ]);
  expect(rowsWith({ modifiers: REPLACE_TTL, marginMs: 5 })).toEqual(rowsWith({}));
});

it('rejects a TTL among the values of a compare-exchange', () => {
  const values = { ...VALUES, ttlMs: 5 };
  expect(() => compareExchangeOperation('a', values)).toThrow(/ttlMs: unknown/);
});

it.each(['modifiers', 'marginMs', 'ttlMs'])('rejects %s in a transaction', (name) => {
  const operation = { type: 'compareExchange', key: 'a', ...VALUES, [name]: 5 } as const;
  expect(() => transactionOperations([operation])).toThrow(`${name}: unknown`);
});
