import type { Write } from '../checkers/counter-history.ts';

/** IDs from this value up are counters, to which several clients may write the same value. */
export const FIRST_COUNTER_ID = 100;

/**
 * Puts values below the sign bit but above the range that a JavaScript number represents exactly.
 */
const HUGE_SHIFT = 56n;
const SHIFT = 40n;

/** Returns a value that identifies one write attempt of one client. */
export function uniqueValue(author: {
  readonly client: number;
  readonly sequence: number;
  readonly huge: boolean;
}): bigint {
  const shift = author.huge ? HUGE_SHIFT : SHIFT;
  return (BigInt(author.client + 1) << shift) | BigInt(author.sequence);
}

/** Returns whether this write targets a register, where every written value is unique. */
export function isWrittenOnce({ id }: Write): boolean {
  return id < FIRST_COUNTER_ID;
}
