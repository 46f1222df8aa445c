// The rows of the calls on reservations; see ../reservations.ts. The key of `reserve`, `lock`, `settle`,
// `extend` and `report` is the reservation's ID. A row with `parts` and the rows that follow it are one operation.
import { FORMAT_OF } from '../format.ts';
import { defineRow } from './define.ts';

/** The most keys of one reservation. */
export const HOLDS_MAX = 16;

/** The status is MISMATCH if the ID is live and has other arguments. */
export const reserve = defineRow({
  type: 'reserve',
  code: 9,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'newReservation',
  freesMemory: false,
  isLimited: true,
  fields: {
    parts: { kind: 'int64', required: true, min: 1n },
    ttlMs: { kind: 'duration', required: true },
    /** Keeps the amounts in the counters when the reservation expires. */
    keepOnExpiry: { kind: 'boolean' },
  },
  parts: { type: 'hold', countMax: HOLDS_MAX },
});

/**
 * Makes or renews a reservation that has a fencing number, which is its result; see ../locks.ts. The
 * status is MISMATCH if the ID holds something else, and NOT_A_COUNTER if the key holds other data.
 */
export const lock = defineRow({
  type: 'lock',
  code: 16,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'newReservation',
  freesMemory: false,
  isLimited: true,
  fields: {
    parts: { kind: 'int64', required: true, min: 1n },
    ttlMs: { kind: 'duration', required: true },
  },
  parts: { type: 'hold', countMax: 1 },
});

/** One key of a reservation. Its result describes the key after the whole operation. */
export const hold = defineRow({
  type: 'hold',
  code: 10,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'key',
  freesMemory: false,
  isLimited: false,
  fields: {
    /** At least 1. */
    amount: { kind: 'int64', required: true, min: 1n },
    /** Inclusive upper bound of the key's value, which includes all held amounts. */
    max: { kind: 'int64', required: true },
    /**
     * Time to live of the key in whole milliseconds. Set only if the key has none. The key of a lock
     * never gets one; there, the field tells the leader's queue that the token keeps its place.
     */
    ttlMs: { kind: 'duration' },
  },
  isPart: true,
});

/** The status is MISMATCH unless there is one amount, or one for each key. */
export const settle = defineRow({
  type: 'settle',
  code: 11,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'storedReservation',
  freesMemory: true,
  isLimited: false,
  fields: { parts: { kind: 'int64', required: true, min: 1n } },
  parts: { type: 'settlement', countMax: HOLDS_MAX },
});

/** An actual amount. Its key is ignored. */
export const settlement = defineRow({
  type: 'settlement',
  code: 12,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'storedReservation',
  freesMemory: true,
  isLimited: false,
  fields: { amount: { kind: 'int64', required: true, min: 0n } },
  isPart: true,
});

export const extend = defineRow({
  type: 'extend',
  code: 13,
  access: 'write',
  since: FORMAT_OF.counters,
  subject: 'storedReservation',
  freesMemory: false,
  isLimited: false,
  fields: { ttlMs: { kind: 'duration', required: true } },
});

/**
 * Raises the recorded usage of a reservation to the holder's running totals, which are its parts. The
 * status is MISMATCH as for `settle`, and NOT_RECORDED if the reservation has no room for usage.
 */
export const report = defineRow({
  type: 'report',
  code: 18,
  access: 'write',
  since: FORMAT_OF.recordedUsage,
  subject: 'storedReservation',
  freesMemory: false,
  isLimited: false,
  fields: { parts: { kind: 'int64', required: true, min: 1n } },
  parts: { type: 'settlement', countMax: HOLDS_MAX },
});
