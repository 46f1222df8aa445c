import type { Clock } from '../../../operator/controller/clock.ts';

const TICK_MS = 10;
/** Simulated milliseconds per real millisecond. */
const SPEED = 10;

type Timer = { readonly atMs: number; readonly callback: () => void };

/**
 * A time source that runs faster than real time, so that grace periods are short. It advances by a
 * fixed step per timer tick, so on a busy machine it slows down instead of expiring timeouts.
 */
export class AcceleratedTime implements Disposable {
  readonly #interval: NodeJS.Timeout;
  readonly #clocks = new Set<AcceleratedClock>();
  #nowMs = 0;

  constructor() {
    this.#interval = setInterval(() => {
      this.#nowMs += TICK_MS * SPEED;
      for (const clock of this.#clocks) clock.fire(this.#nowMs);
    }, TICK_MS);
  }

  now(): number {
    return this.#nowMs;
  }

  /** Returns a clock whose timers stop firing when `signal` aborts. */
  clock(signal: AbortSignal): Clock {
    const clock = new AcceleratedClock(this);
    this.#clocks.add(clock);
    signal.addEventListener('abort', () => {
      this.#clocks.delete(clock);
    });
    return clock;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#interval);
  }
}

class AcceleratedClock implements Clock {
  readonly #time: AcceleratedTime;
  readonly #timers = new Set<Timer>();

  constructor(time: AcceleratedTime) {
    this.#time = time;
  }

  now(): number {
    return this.#time.now();
  }

  wallTime(): Date {
    return new Date();
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.now() + delayMs, callback };
    this.#timers.add(timer);
    return () => {
      this.#timers.delete(timer);
    };
  }

  fire(nowMs: number): void {
    const due = [...this.#timers].filter(({ atMs }) => atMs <= nowMs);
    for (const timer of due.sort((a, b) => a.atMs - b.atMs)) {
      if (this.#timers.delete(timer)) timer.callback();
    }
  }
}
