import { FORMAT_OF } from '../format.ts';
import { DONE } from '../results.ts';
import { ABSOLUTE, IF_EXISTS, REPLACE_TTL } from '../rows.ts';
import { defineOperation } from './define.ts';
import { TEXT_FIELD } from './layout.ts';

/** The result of a delete, or of an exchange within a transaction. */
export type ChangeResult = {
  /** False if `expectedValue` or `ifAbsent` prevented the change. */
  readonly applied: boolean;
  /** Whether the key existed before the call. */
  readonly existed: boolean;
  /** The value before the call. */
  readonly oldValue: bigint;
};

/** It replaces a text only if its row has a text, IF_EXISTS or REPLACE_TTL, which gRPC cannot set. */
export const exchange = defineOperation({
  type: 'exchange',
  code: 2,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    value: { kind: 'int64', required: true },
    /** Time to live in whole milliseconds, from 1 ms to 100 years. Default: the key's TTL stays. */
    ttlMs: { kind: 'duration' },
    /** Stores the value only if the key does not exist. */
    ifAbsent: { kind: 'boolean' },
    text: TEXT_FIELD,
  },
  modifiers: IF_EXISTS | REPLACE_TTL | ABSOLUTE,
  result: ({ status, value, exists }): ChangeResult => {
    return { applied: status === DONE, existed: exists, oldValue: value };
  },
  change: ({ value }, oldValue) => [oldValue, value],
  command: {
    summary: 'Store a value and print the previous value.',
    help: {
      value: 'a 64-bit integer',
      ttlMs: 'replace the TTL, such as 30s or 1h30m',
      ifAbsent: 'change nothing if the key exists (exit code 5)',
    },
    explain: (_, value) => `already exists and holds ${value}`,
  },
});
