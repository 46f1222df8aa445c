// The row with which a transaction counts an event once; see ../events.ts.
import { FORMAT_OF } from '../format.ts';
import { defineRow } from './define.ts';

/**
 * Creates its key, the marker of the event's ID. For a repeat, the status is NOT_APPLIED, or
 * ALREADY_COUNTED if the transaction has other keys.
 */
export const once = defineRow({
  type: 'once',
  code: 21,
  access: 'write',
  since: FORMAT_OF.events,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    /** The first 8 bytes of the hash of the ID and the transaction's keys. The marker stores them. */
    hashStart: { kind: 'int64', required: true },
    /** The next 8 bytes. Both together name the marker that format 8 has for the event. */
    hashEnd: { kind: 'int64', required: true },
    ttlMs: { kind: 'duration', required: true },
  },
});
