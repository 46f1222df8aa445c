import { performance } from 'node:perf_hooks';
import process from 'node:process';
import type { Pacer } from '../../common/session/lane.ts';
import type { SenderClock } from '../../common/session/route.ts';

/** The clock of a client. It decides when the calls of an event loop turn are sent. */
export class TurnClock implements SenderClock {
  readonly #callbacks: (() => void)[] = [];
  readonly #isBackground: boolean;
  #isScheduled = false;

  /** @param isBackground - its timers do not keep the process alive. */
  constructor(isBackground = false) {
    this.#isBackground = isBackground;
  }

  now(): number {
    return performance.now();
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = setTimeout(callback, delayMs);
    if (this.#isBackground) timer.unref();
    return () => {
      clearTimeout(timer);
    };
  }

  afterPendingInput(callback: () => void): void {
    this.#callbacks.push(callback);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#run);
  }

  /**
   * Ends the turn right after the callers that a response resolves have run, so that their next
   * calls are sent before the event loop polls for I/O. `setImmediate` would run after that.
   */
  endTurnAfterCallers(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      process.nextTick(this.#run);
    });
  }

  /** Returns a pacer that releases its batches at the end of each turn. */
  pacer(release: () => void): Pacer {
    let isScheduled = false;
    const run = (): void => {
      isScheduled = false;
      release();
    };
    return {
      schedule: () => {
        if (!isScheduled) this.afterPendingInput(run);
        isScheduled = true;
      },
    };
  }

  /** Also runs the callbacks that are added meanwhile, which write the turn's message. */
  readonly #run = (): void => {
    for (const callback of this.#callbacks) callback();
    this.#callbacks.length = 0;
    this.#isScheduled = false;
  };
}
