/** Number of checkpoints whose hash is kept. */
const CHECKPOINTS_MAX = 16;

/**
 * Keeps this member's state hashes at the latest checkpoints and checks them against verdicts. A
 * verdict is a log entry with the hash that a majority of the voters recorded at a checkpoint.
 */
export class CheckpointLog {
  readonly #hashes = new Map<number, bigint>();
  #lastVerdictIndex = 0;

  /** Log index of the last applied verdict. */
  get lastVerdictIndex(): number {
    return this.#lastVerdictIndex;
  }

  record(index: number, hash: bigint): void {
    this.#hashes.set(index, hash);
    for (const oldest of this.#hashes.keys()) {
      if (this.#hashes.size <= CHECKPOINTS_MAX) return;
      this.#hashes.delete(oldest);
    }
  }

  /** Returns the hash recorded at a checkpoint, or undefined if it is no longer kept. */
  hashAt(index: number): bigint | undefined {
    return this.#hashes.get(index);
  }

  /**
   * Describes the difference if this member's hash differs from the majority's; the member must
   * then stop.
   */
  checkVerdict(verdict: {
    readonly index: number;
    readonly hash: bigint;
    readonly verdictIndex: number;
  }): string | undefined {
    const { index, hash, verdictIndex } = verdict;
    const own = this.#hashes.get(index);
    if (own !== undefined && own !== hash) {
      return (
        `the state at index ${index} differs from that of the majority (hash ` +
        `${own.toString(16)} instead of ${hash.toString(16)})`
      );
    }
    this.#lastVerdictIndex = verdictIndex;
    return undefined;
  }

  /** Discards all hashes. Called when a snapshot replaces the state. */
  clear(): void {
    this.#hashes.clear();
  }
}
