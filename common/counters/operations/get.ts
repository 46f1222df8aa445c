import { FORMAT_OF } from '../format.ts';
import { defineOperation } from './define.ts';

/** The state of a key. */
export type LookupResult = {
  /** 0 if the key does not exist. */
  readonly value: bigint;
  readonly exists: boolean;
  /** Remaining time to live in milliseconds, or undefined if the key has none. */
  readonly ttlMs: number | undefined;
};

export const get = defineOperation({
  type: 'get',
  code: 1,
  access: 'read',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {},
  result: ({ value, exists, ttlMs }): LookupResult => ({ value, exists, ttlMs }),
  change: (_, value) => [value, value],
  command: { summary: 'Print the value of a counter; 0 if it is absent.', help: {} },
});
