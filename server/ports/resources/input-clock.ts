import type { Clock } from '../../raft/index.ts';

const TICK_MS = 200;
/** After a shorter pause, a command still has time to commit before any client resends it. */
const PAUSE_MS = 1_000;

/**
 * Dates the input of the ports. Input that is read after a pause of the process may be as old as the
 * pause, and its client may have resent it to another member. Its time limit therefore counts from
 * the start of the pause. It must be closed.
 */
export class InputClock {
  readonly #clock: Clock;
  #runningAt: number;
  #pausedAt: number | undefined;
  #ticksSincePause = 0;
  #cancelTick: () => void;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#runningAt = clock.now();
    this.#cancelTick = clock.after(TICK_MS, this.#tick);
  }

  /** Returns the earliest arrival of input that is read at `now`, in whole milliseconds. */
  arrivalOf(now: number): number {
    this.#observe(now);
    return Math.floor(this.#pausedAt ?? now);
  }

  close(): void {
    this.#cancelTick();
  }

  readonly #tick = (): void => {
    this.#observe(this.#clock.now());
    // The first tick is overdue, and precedes all reads. The waiting connections need many turns.
    if (++this.#ticksSincePause > 2) this.#pausedAt = undefined;
    this.#cancelTick = this.#clock.after(TICK_MS, this.#tick);
  };

  #observe(now: number): void {
    if (now - this.#runningAt > PAUSE_MS) {
      this.#pausedAt ??= this.#runningAt;
      this.#ticksSincePause = 0;
    }
    this.#runningAt = now;
  }
}
