/** One grant of an exclusive lock. The times of all holds are in milliseconds on one clock. */
export type Hold = {
  readonly process: number;
  readonly fence: number;
  /** The start and the end of the call that took the lock. */
  readonly invokedAt: number;
  readonly returnedAt: number;
  /** The earliest time at which the lock may have been released or have expired. */
  readonly heldUntil: number;
};

/** Describes the first grant that cannot have followed all holds with lower fencing numbers. */
export function lockViolations(holds: readonly Hold[]): string[] {
  let freeAt = -Infinity;
  let previous: Hold | undefined;
  for (const hold of holds.toSorted((a, b) => a.fence - b.fence)) {
    if (hold.fence === previous?.fence || hold.returnedAt < freeAt) {
      const both = `${JSON.stringify(previous)} and ${JSON.stringify(hold)}`;
      return [`the lock had two holders, or its fencing number did not rise: ${both}`];
    }
    freeAt = Math.max(freeAt, hold.invokedAt, hold.heldUntil);
    previous = hold;
  }
  return [];
}
