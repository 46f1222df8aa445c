import { FORMAT_OF } from '../format.ts';
import { defineOperation } from './define.ts';
import { exchange, type ChangeResult } from './exchange.ts';
import { TEXT_FIELD } from './layout.ts';

export const deletion = defineOperation({
  type: 'delete',
  code: 5,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: true,
  isLimited: false,
  fields: {
    /** Deletes the key only if it has this value. An absent key equals 0. */
    expectedValue: { kind: 'int64' },
    expectedText: TEXT_FIELD,
  },
  result: (result, operation): ChangeResult => exchange.api.result(result, operation),
  change: (_, oldValue) => [oldValue, 0n],
  command: {
    summary:
      'Delete a counter, with the amounts that reservations hold, and print its value; 0 if it was absent.',
    help: { expectedValue: 'change nothing if the value differs (exit code 5)' },
    explain: ({ expectedValue }, value) => `holds ${value}, not ${String(expectedValue)}`,
  },
});
