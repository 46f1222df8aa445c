import type { Clock } from '../raft/index.ts';
import type { Pausable } from './state/pausable.ts';

/** The time for which a server applies entries before it handles other events. */
export const APPLY_TURN_MS = 20;

/**
 * Spreads the applying of entries over event loop turns, so that neither a costly entry nor a backlog
 * delays heartbeats. The clock decides only where the pauses are, and never what an entry does.
 */
export class ApplyTurns {
  /**
   * Defined while an entry is partly applied, which no caller may observe. When it resolves, the
   * state is that after the entry.
   */
  interruption: Promise<void> | undefined;
  readonly #clock: Clock;
  readonly #turnMs: number;
  /** Since the last pause. It adds up across calls, because one turn can have many. */
  #spentMs = 0;

  constructor(clock: Clock, turnMs: number) {
    this.#clock = clock;
    this.#turnMs = turnMs;
  }

  /**
   * Applies one entry. Returns a promise if that has to pause, and the caller must wait for it before
   * the next entry.
   */
  run(entry: Pausable): Promise<void> | undefined {
    if (this.#spentMs >= this.#turnMs) return this.#firstPause().then(() => this.run(entry));
    return this.#advance(entry) ? undefined : this.#finish(entry);
  }

  async #finish(entry: Pausable): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<undefined>();
    this.interruption = promise;
    try {
      await this.#firstPause();
      while (!this.#advance(entry)) await this.#pause();
    } finally {
      this.interruption = undefined;
      resolve(undefined);
    }
    // The next entry then pauses first, which lets the waiting readers see this state.
    this.#spentMs = Infinity;
  }

  /** Works until the turn's time is spent, and returns whether the entry is complete. */
  #advance(entry: Pausable): boolean {
    const startedAt = this.#clock.now() - this.#spentMs;
    for (;;) {
      const isComplete = entry.next().done === true;
      this.#spentMs = this.#clock.now() - startedAt;
      if (isComplete || this.#spentMs >= this.#turnMs) return isComplete;
    }
  }

  /** It can start during input, where one pause would end in the same turn, before any timer or further input. */
  async #firstPause(): Promise<void> {
    await this.#pause();
    await this.#pause();
  }

  async #pause(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#clock.afterPendingInput(resolve);
    });
    this.#spentMs = 0;
  }
}
