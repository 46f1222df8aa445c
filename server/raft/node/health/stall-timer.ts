/** One observation of a queue of work. */
type Sample = {
  readonly isWaiting: boolean;
  /** Changes whenever some work has finished. */
  readonly progress: number;
  /** The time since the previous observation. */
  readonly elapsedMs: number;
};

/** Decides from periodic observations whether a queue has made no progress for too long. */
export class StallTimer {
  #progress = 0;
  #waitedMs = 0;
  #isStalled = false;

  /** Returns whether the queue is stalled. It stays so while every step takes too long. */
  observe({ isWaiting, progress, elapsedMs }: Sample, timeoutMs: number): boolean {
    if (isWaiting && progress === this.#progress) {
      this.#waitedMs += elapsedMs;
      this.#isStalled ||= this.#waitedMs > timeoutMs;
    } else {
      this.#isStalled = isWaiting && this.#waitedMs > timeoutMs;
      this.#waitedMs = 0;
      this.#progress = progress;
    }
    return this.#isStalled;
  }
}
