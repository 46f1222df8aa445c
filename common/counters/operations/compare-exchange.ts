import { FORMAT_OF } from '../format.ts';
import { DONE } from '../results.ts';
import { ABSOLUTE, IF_EXISTS, REPLACE_TTL } from '../rows.ts';
import { defineOperation } from './define.ts';
import { TEXT_FIELD } from './layout.ts';

export type CompareExchangeResult = {
  /** Whether the new value was stored. */
  readonly exchanged: boolean;
  /** The value before the call. */
  readonly oldValue: bigint;
};

export const compareExchange = defineOperation({
  type: 'compareExchange',
  code: 3,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    /** An absent key equals 0. */
    expectedValue: { kind: 'int64', required: true },
    newValue: { kind: 'int64', required: true },
    ttlMs: { kind: 'duration', memberOnly: true },
    expectedText: TEXT_FIELD,
    newText: TEXT_FIELD,
  },
  modifiers: IF_EXISTS | REPLACE_TTL | ABSOLUTE,
  result: ({ status, value }): CompareExchangeResult => {
    return { exchanged: status === DONE, oldValue: value };
  },
  response: ({ status, value, exists }) => {
    return { exchanged: status === DONE, oldValue: value, existed: exists };
  },
  change: ({ newValue }, oldValue) => [oldValue, newValue],
  command: {
    name: 'cas',
    summary: 'Store <new> if the value is <expected>, and print the previous value.',
    help: {
      expectedValue: 'change nothing if the value differs (exit code 5)',
      newValue: 'a 64-bit integer',
    },
    explain: ({ expectedValue }, value) => `holds ${value}, not ${expectedValue}`,
  },
});
