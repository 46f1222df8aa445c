import { FORMAT_OF } from '../format.ts';
import { defineMemberOperation } from './define.ts';

/**
 * Stores the `Ticks` of a rate in a key, whose value and TTL stay. RENAME needs it, because an
 * exchange stores only those two. The status is MISMATCH unless they are those of a bucket.
 */
export const setRate = defineMemberOperation({
  type: 'setRate',
  code: 14,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    ticksPerMs: { kind: 'int64', required: true, min: 1n },
    ticksPerToken: { kind: 'int64', required: true, min: 1n },
  },
});
