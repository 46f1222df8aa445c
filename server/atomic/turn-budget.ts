import type { Clock } from '../raft/index.ts';

/** How long a long job may hold the event loop at a time. */
const TURN_MS_MAX = 2;
/** A write takes several turns of the loop: with the job in each of them, callers would get a seventh done. */
const REST_MS = 6;

/** Cuts a long job into turns of the event loop, so that heartbeats and calls go on beside it. */
export class TurnBudget {
  readonly #clock: Clock;
  readonly #otherWork: () => number;
  #otherWorkSeen: number;
  #startedAt: number;

  /** @param otherWork - a count of what else gets done; while it moves, the job takes a quarter of the time. */
  constructor(clock: Clock, otherWork: () => number = () => 0) {
    this.#clock = clock;
    this.#otherWork = otherWork;
    this.#otherWorkSeen = otherWork();
    this.#startedAt = clock.now();
  }

  /** Whether it is time to `pause`. */
  get spent(): boolean {
    return this.#clock.now() - this.#startedAt >= TURN_MS_MAX;
  }

  /** Lets everything else that waits run first. */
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
