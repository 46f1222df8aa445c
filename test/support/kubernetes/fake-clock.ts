import type { Clock } from '../../../operator/controller/clock.ts';
import { settled } from '../manual-clock.ts';

type Timer = { readonly at: number; readonly callback: () => void };

/** A clock that advances only when the test calls `advance`. */
export class FakeClock implements Clock {
  readonly #wallOffsetMs: number;
  readonly #timers = new Set<Timer>();
  #now = 0;

  /** @param start the initial wall-clock time. */
  constructor(start = '2026-01-01T00:00:00Z') {
    this.#wallOffsetMs = Date.parse(start);
  }

  now(): number {
    return this.#now;
  }

  wallTime(): Date {
    return new Date(this.#wallOffsetMs + this.#now);
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { at: this.#now + delayMs, callback };
    this.#timers.add(timer);
    return () => {
      this.#timers.delete(timer);
    };
  }

  /** Number of pending timers. */
  get pending(): number {
    return this.#timers.size;
  }

  /** Returns the milliseconds until the next timer is due, or undefined if none is pending. */
  nextIn(): number | undefined {
    const next = this.#next();
    return next === undefined ? undefined : next.at - this.#now;
  }

  /** Advances the time and fires due timers in order, letting promises settle after each. */
  async advance(durationMs: number): Promise<void> {
    const end = this.#now + durationMs;
    await settled();
    for (let next = this.#next(); next !== undefined && next.at <= end; next = this.#next()) {
      this.#now = next.at;
      this.#timers.delete(next);
      next.callback();
      await settled();
    }
    this.#now = end;
  }

  #next(): Timer | undefined {
    return [...this.#timers].sort((a, b) => a.at - b.at)[0];
  }
}
