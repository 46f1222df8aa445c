import { FORMAT_OF } from '../format.ts';
import { REPLACE_TTL } from '../rows.ts';
import { defineMemberOperation } from './define.ts';

/** Replaces any value with a whole hash. The status is MISMATCH if that has no field. */
export const setHash = defineMemberOperation({
  type: 'setHash',
  code: 17,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    /** Default: the key's TTL stays. */
    ttlMs: { kind: 'duration' },
    /** The result of `packHash`. */
    packed: { kind: 'text', required: true },
  },
  modifiers: REPLACE_TTL,
});
