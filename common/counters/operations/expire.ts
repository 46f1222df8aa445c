import { FORMAT_OF } from '../format.ts';
import { ABSOLUTE, IF_EARLIER, IF_LATER, IF_NO_TTL, IF_TTL } from '../rows.ts';
import { defineOperation } from './define.ts';
import { get, type LookupResult } from './get.ts';

export const expire = defineOperation({
  type: 'expire',
  code: 6,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    /** Time to live in whole milliseconds, from 1 ms to 100 years. Undefined removes the TTL. */
    ttlMs: { kind: 'duration', positional: true },
    /** For IF_LATER and IF_EARLIER, expiry times within this margin are equal. */
    marginMs: { kind: 'duration', memberOnly: true },
  },
  modifiers: IF_TTL | IF_NO_TTL | IF_LATER | IF_EARLIER | ABSOLUTE,
  result: (result, operation): LookupResult => get.api.result(result, operation),
  change: (_, value) => [value, value],
  command: {
    summary: 'Set or clear the time to live (TTL) of a counter, and print it.',
    help: { ttlMs: 'such as 30s, 1h30m or 7d, or none to clear the TTL' },
  },
});
