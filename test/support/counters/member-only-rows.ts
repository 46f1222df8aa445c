import { packHash } from '../../../common/counters/hashes.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import {
  DATABASE_SHIFT,
  IF_EARLIER,
  IF_EXISTS,
  IF_LATER,
  IF_NO_TTL,
  IF_TTL,
  LINKED,
  REPLACE_TTL,
} from '../../../common/counters/rows.ts';

const EXCHANGE = { type: 'exchange', key: 'a', value: 2n } as const;
const COMPARE = { type: 'compareExchange', key: 'a', expectedValue: 2n, newValue: 3n } as const;
const ADD = { type: 'add', key: 'a', delta: 2n } as const;
const EXPIRE = { type: 'expire', key: 'a', ttlMs: 9 } as const;

/** One row for each member-only addition, by name. */
export const MEMBER_ONLY_ROWS = {
  count: { type: 'count', key: 0n },
  memoryUsage: { type: 'memoryUsage', key: 'a' },
  setHash: { type: 'setHash', key: 'a', packed: packHash([['f', '1']]) },
  setRate: { type: 'setRate', key: 'a', ticksPerMs: 1n, ticksPerToken: 1n },
  'exchange if it exists': { ...EXCHANGE, modifiers: IF_EXISTS },
  'exchange that replaces the TTL': { ...EXCHANGE, modifiers: REPLACE_TTL },
  'linked exchange': { ...EXCHANGE, modifiers: LINKED },
  'compare-exchange with a TTL': { ...COMPARE, ttlMs: 9 },
  'compare-exchange with modifiers': { ...COMPARE, modifiers: IF_EXISTS | REPLACE_TTL },
  'add that replaces the TTL': { ...ADD, modifiers: REPLACE_TTL },
  'expire if it has a TTL': { ...EXPIRE, modifiers: IF_TTL },
  'expire if it has no TTL': { ...EXPIRE, modifiers: IF_NO_TTL },
  'expire if later': { ...EXPIRE, modifiers: IF_LATER },
  'expire if earlier, with a margin': { ...EXPIRE, modifiers: IF_EARLIER, marginMs: 5 },
  'TTL of 0': { ...EXPIRE, ttlMs: 0 },
  'exchange of a text': { ...EXCHANGE, text: '\xff\0' },
  'compare-exchange of texts': { ...COMPARE, expectedText: '', newText: 'b' },
  'delete of a text': { type: 'delete', key: 'a', expectedText: 'b' },
  'add in database 15': { ...ADD, modifiers: 15 << DATABASE_SHIFT },
} as const satisfies Record<string, RowOperation>;
