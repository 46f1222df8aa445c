import { FORMAT_OF } from '../format.ts';
import { defineMemberOperation } from './define.ts';

/** Reads how many bytes its key counts towards the memory budget; 0 if the key is absent. */
export const memoryUsage = defineMemberOperation({
  type: 'memoryUsage',
  code: 15,
  access: 'read',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {},
});
