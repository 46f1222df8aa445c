// The rows of a draw, which takes an amount from several counters in order; see ../draws.ts.
import { FORMAT_OF } from '../format.ts';
import { defineRow } from './define.ts';

/** The most sources of one draw. */
export const SOURCES_MAX = 16;

/** Its key is ignored. The status is NOT_APPLIED if the sources together have less than the amount. */
export const draw = defineRow({
  type: 'draw',
  code: 22,
  access: 'write',
  since: FORMAT_OF.draws,
  subject: 'parts',
  freesMemory: false,
  isLimited: true,
  fields: {
    parts: { kind: 'int64', required: true, min: 1n },
    amount: { kind: 'int64', required: true, min: 0n },
  },
  parts: { type: 'source', countMax: SOURCES_MAX },
});

/** One key of a draw. Its result has the value that the draw found, from which its share follows. */
export const source = defineRow({
  type: 'source',
  code: 23,
  access: 'write',
  since: FORMAT_OF.draws,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    /** The counter is a balance, and counts down to this value. Do not combine it with `max`. */
    min: { kind: 'int64' },
    /** The counter counts up to this value, which includes held amounts. Default: it has no bound. */
    max: { kind: 'int64' },
    /** Time to live in whole milliseconds. Set only if the source gives something, and has no TTL. */
    ttlMs: { kind: 'duration' },
  },
  isPart: true,
});
