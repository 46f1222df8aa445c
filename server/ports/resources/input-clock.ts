import type { Clock } from '../../raft/index.ts';

const TICK_MS = 200;
/** After a shorter pause, a command still has time to commit before any client resends it. */
const PAUSE_MS = 1_000;
/** The first tick after a pause is overdue, and precedes all reads. The waiting connections need many turns. */
const READING_TICKS = 3;

/**
 * Dates the input of the ports. Input that is read after a pause of the process may be as old as the
 * pause, and its client may have resent it to another member. Its time limit therefore counts from
 * the start of the pause. It must be closed.
 */
export class InputClock {
  readonly #clock: Clock;
  #runningAt: number;
  #ticks = 0;
  /** The pauses whose input may be unread, oldest first. Each ends alone, or frequent ones would add up. */
  #pauses: { readonly startedAt: number; readonly readAtTick: number }[] = [];
  #cancelTick: () => void;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#runningAt = clock.now();
    this.#cancelTick = clock.after(TICK_MS, this.#tick);
  }

  /** Returns the earliest arrival of input that is read at `now`, in whole milliseconds. */
  arrivalOf(now: number): number {
    this.#observe(now);
    return Math.floor(this.#pauses[0]?.startedAt ?? now);
  }

  /** Returns how long input that is read at `now` may have waited, in whole milliseconds. */
  unreadMs(now: number): number {
    return Math.floor(now) - this.arrivalOf(now);
  }

  close(): void {
    this.#cancelTick();
  }

  readonly #tick = (): void => {
    this.#observe(this.#clock.now());
    this.#ticks++;
    this.#pauses = this.#pauses.filter(({ readAtTick }) => readAtTick > this.#ticks);
    this.#cancelTick = this.#clock.after(TICK_MS, this.#tick);
  };

  #observe(now: number): void {
    if (now - this.#runningAt > PAUSE_MS) {
      this.#pauses.push({ startedAt: this.#runningAt, readAtTick: this.#ticks + READING_TICKS });
    }
    this.#runningAt = now;
  }
}
