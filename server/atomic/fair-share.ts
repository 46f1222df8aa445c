/** By this part of a limit, the keyspaces that use less than their share may exceed it together. */
export const OVERDRAFT = 0.5;

/**
 * Returns whether a keyspace may use `own` of a capacity, which brings the use of all keyspaces to
 * `total`. Any keyspace may use what is free. Beyond `limit`, it may only use an equal share, so a
 * keyspace that keeps the capacity full yields to the others as its requests complete.
 *
 * @param keyspaces - how many keyspaces use the capacity, including this one.
 */
export function fitsShare(own: number, total: number, limit: number, keyspaces: number): boolean {
  return total <= limit || (own * keyspaces <= limit && total <= limit * (1 + OVERDRAFT));
}
