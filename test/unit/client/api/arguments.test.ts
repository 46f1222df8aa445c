import { expect, it } from '@jest/globals';
import {
  methodOperation,
  misplacedOption,
  transactionOperations,
} from '../../../../client/api/arguments.ts';

const VALUES = { expectedValue: 1n, newValue: 2n };

it.each(['modifiers', 'marginMs', 'ttlMs'])(
  'passes no member-only %s to the row writer',
  (name) => {
    const draft = { type: 'compareExchange', key: 'a', ...VALUES } as const;
    expect(() => methodOperation({ ...draft }, { [name]: 5 })).toThrow(`${name}: unknown`);
    expect(() => methodOperation({ ...draft, [name]: 5 }, {})).toThrow(`${name}: is not a field`);
  },
);

it('rejects a TTL among the values of a compare-exchange', () => {
  expect(misplacedOption({ ...VALUES, ttlMs: 5 })?.message).toMatch(/ttlMs: unknown/);
});

it.each(['modifiers', 'marginMs', 'ttlMs'])('rejects %s in a transaction', (name) => {
  const operation = { type: 'compareExchange', key: 'a', ...VALUES, [name]: 5 } as const;
  expect(() => transactionOperations([operation])).toThrow(`${name}: unknown`);
});
