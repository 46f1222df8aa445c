import { performance } from 'node:perf_hooks';

/** Minimum interval between sweeps, so that one sweep handles many close deadlines. */
const SWEEP_PAUSE_MIN_MS = 5;

/**
 * A single timer for the deadlines of all operations. `sweep` fails the expired operations and
 * returns the earliest remaining deadline, or Infinity if there is none.
 */
export class DeadlineTimer {
  readonly #sweep: (now: number) => number;
  #at = Infinity;
  #timer: NodeJS.Timeout | undefined;

  constructor(sweep: (now: number) => number) {
    this.#sweep = sweep;
  }

  /** Schedules a sweep no later than `deadline` (in `performance.now()` milliseconds). */
  add(deadline: number): void {
    if (deadline >= this.#at) return;
    this.#at = deadline;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.#due, Math.max(0, Math.ceil(deadline - performance.now())));
  }

  readonly #due = (): void => {
    const now = performance.now();
    this.#at = Infinity;
    const next = this.#sweep(now);
    if (next !== Infinity) this.add(Math.max(next, now + SWEEP_PAUSE_MIN_MS));
  };

  /** Cancels the scheduled sweep. */
  clear(): void {
    clearTimeout(this.#timer);
    this.#at = Infinity;
  }
}
