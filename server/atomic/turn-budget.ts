import type { Clock } from '../raft/index.ts';

/** Maximum time for which a long job may block the event loop. */
const TURN_MS_MAX = 2;
/**
 * Pause while other work is running. A write takes several event loop turns; if the job ran in each
 * of them, client throughput would drop to a seventh.
 */
const REST_MS = 6;

/** Splits a long job across event loop turns, so that heartbeats and requests are still served. */
export class TurnBudget {
  readonly #clock: Clock;
  readonly #otherWork: () => number;
  #otherWorkSeen: number;
  #startedAt: number;

  /**
   * @param otherWork - returns a counter of other completed work. While the counter changes, the
   * job uses only a quarter of the time.
   */
  constructor(clock: Clock, otherWork: () => number = () => 0) {
    this.#clock = clock;
    this.#otherWork = otherWork;
    this.#otherWorkSeen = otherWork();
    this.#startedAt = clock.now();
  }

  /** True if the job should call `pause`. */
  get spent(): boolean {
    return this.#clock.now() - this.#startedAt >= TURN_MS_MAX;
  }

  /** Yields to the event loop. */
  async pause(): Promise<void> {
    const before = this.#otherWorkSeen;
    this.#otherWorkSeen = this.#otherWork();
    await new Promise<void>((resolve) => {
      if (this.#otherWorkSeen === before) this.#clock.afterPendingInput(resolve);
      else this.#clock.after(REST_MS, resolve);
    });
    this.#startedAt = this.#clock.now();
  }
}
