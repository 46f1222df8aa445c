import { MonotonicMs } from '../../../common/model/ids.ts';
import type { Clock } from '../../../server/raft/clock/clock.ts';
import type { ProcessGate } from './process-gate.ts';
import type { Scheduler } from './scheduler.ts';

/** Duration of one poll phase of the simulated event loop. */
const POLL_MS = 0.02;

/** The monotonic clock of one process, with an arbitrary offset and rate. */
export class SimulatedClock implements Clock {
  readonly #scheduler: Scheduler;
  readonly #gate: ProcessGate;
  readonly #rate: number;
  readonly #startMs: number;
  readonly #timers = new Set<{ readonly delayMs: number }>();

  /** With `rate` 1.05, a minute on this clock takes 57 s. `startMs` is its reading at time 0. */
  constructor(
    scheduler: Scheduler,
    gate: ProcessGate,
    skew: { readonly rate: number; readonly startMs: number },
  ) {
    this.#scheduler = scheduler;
    this.#gate = gate;
    this.#rate = skew.rate;
    this.#startMs = skew.startMs;
  }

  now(): MonotonicMs {
    return MonotonicMs(this.#startMs + this.#scheduler.now() * this.#rate);
  }

  /** Returns the delay of each pending timer. */
  timersMs(): readonly number[] {
    return [...this.#timers].map(({ delayMs }) => delayMs);
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { delayMs };
    this.#timers.add(timer);
    const run = (): void => {
      if (this.#timers.delete(timer)) callback();
    };
    const cancel = this.#scheduler.after(delayMs / this.#rate, () => {
      this.#gate.enter('timer', run);
    });
    return () => {
      this.#timers.delete(timer);
      cancel();
    };
  }

  afterPendingInput(callback: () => void): void {
    this.#afterInput(POLL_MS, callback);
  }

  /**
   * Returns a view of this clock for a busy process, in which an event loop turn takes `turnMs`.
   */
  withTurnsOf(turnMs: number): Clock {
    return {
      now: () => this.now(),
      after: (delayMs, callback) => this.after(delayMs, callback),
      afterPendingInput: (callback) => {
        this.#afterInput(turnMs, callback);
      },
    };
  }

  #afterInput(delayMs: number, callback: () => void): void {
    this.#scheduler.after(delayMs, () => {
      this.#gate.enter('afterInput', callback);
    });
  }
}
