/** Maximum of `spec.replicas`. The ordinal of every member is lower. */
export const REPLICAS_MAX = 9;

/** Returns the size of a majority of `voters`. */
export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
