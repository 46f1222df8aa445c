// The data that the callers of the permission test try to read and to change.
import { INITIAL_VALUE } from '../counters/operation-examples.ts';

export const KEY = 'victim';
/** braft's service has only numeric keys. */
export const ID = 7n;
export const VALUE = INITIAL_VALUE;
export const RESERVATION = 'held';
/** The key that the reservation holds. */
export const HELD_KEY = 'stock';
/** A hash, whose field `f` has the value. */
export const HASH_KEY = 'fields';
export const SCRIPT = `return redis.call('GET', '${KEY}')`;

/** The Redis commands that create the data. */
export const SEED: readonly (readonly string[])[] = [
  ['SET', KEY, String(VALUE), 'EX', '100000'],
  ['SET', String(ID), String(VALUE)],
  ['HSET', HASH_KEY, 'f', String(VALUE)],
  ['ATOMIC.RESERVE', RESERVATION, '100000000', 'RELEASE', HELD_KEY, '5', '10'],
  ['SCRIPT', 'LOAD', SCRIPT],
];
