import { FORMAT_OF } from '../format.ts';
import { defineMemberOperation } from './define.ts';

/** Reads the number of keys in its database, including expired ones that have not been swept. Ignores its key. */
export const count = defineMemberOperation({
  type: 'count',
  code: 7,
  access: 'read',
  since: FORMAT_OF.counters,
  subject: 'database',
  freesMemory: false,
  isLimited: false,
  fields: {},
});
