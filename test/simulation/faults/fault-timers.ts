import type { Scheduler } from '../runtime/scheduler.ts';

/** Ends faults when their time is up, unless they are being held in place. */
export class FaultTimers {
  readonly #scheduler: Scheduler;
  #overdue: (() => void)[] | undefined;
  #areOver = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  endAfter(durationMs: number, end: () => void): void {
    this.#scheduler.after(durationMs, () => {
      if (this.#overdue === undefined) end();
      else this.#overdue.push(end);
    });
  }

  /** Keeps all current and future faults in place until `release` is called. */
  hold(): void {
    this.#areOver = true;
    this.#overdue ??= [];
  }

  /** Returns true once `hold` or `release` was called, after which no new fault may begin. */
  areOver(): boolean {
    return this.#areOver;
  }

  release(): void {
    this.#areOver = true;
    const overdue = this.#overdue ?? [];
    this.#overdue = undefined;
    for (const end of overdue) end();
  }
}
