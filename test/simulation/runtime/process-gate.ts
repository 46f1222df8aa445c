import type { Scheduler } from './scheduler.ts';

/** The kinds of event that a process handles. `ORDER` lists them in event loop order. */
export type InputKind = 'timer' | 'input' | 'afterInput';

const ORDER: readonly InputKind[] = ['timer', 'input', 'afterInput'];

/**
 * Delivers all events to one simulated process. While the process is paused (SIGSTOP or a stalled
 * event loop), events are queued and later delivered with timers first, as in Node.js. After the
 * process is killed, events are dropped.
 */
export class ProcessGate {
  readonly #scheduler: Scheduler;
  #state: 'running' | 'paused' | 'resuming' | 'dead' = 'running';
  readonly #waiting: Readonly<Record<InputKind, (() => void)[]>> = {
    timer: [],
    input: [],
    afterInput: [],
  };

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  isAlive(): boolean {
    return this.#state !== 'dead';
  }

  isPaused(): boolean {
    return this.#state === 'paused';
  }

  /** Runs `callback` now, or when the process resumes. Drops it if the process is dead. */
  enter(kind: InputKind, callback: () => void): void {
    if (this.#state === 'running') callback();
    else if (this.#state !== 'dead') this.#waiting[kind].push(callback);
  }

  pause(): void {
    if (this.#state !== 'dead') this.#state = 'paused';
  }

  resume(): void {
    if (this.#state !== 'paused') return;
    this.#state = 'resuming';
    this.#scheduler.after(0, this.#handleNext);
  }

  kill(): void {
    this.#state = 'dead';
    for (const kind of ORDER) this.#waiting[kind].length = 0;
  }

  readonly #handleNext = (): void => {
    if (this.#state !== 'resuming') return;
    const kind = ORDER.find((one) => this.#waiting[one].length > 0);
    const callback = kind === undefined ? undefined : this.#waiting[kind].shift();
    if (callback === undefined) {
      this.#state = 'running';
      return;
    }
    this.#scheduler.after(0, this.#handleNext);
    callback();
  };
}
