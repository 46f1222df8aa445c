import type { Clock } from '../../raft/clock/clock.ts';

/** Far below any election timeout, and long enough for a thousand single commands. */
const TURN_MS_MAX = 20;
const LIGHT_BYTES_MAX = 1_024;

/** Gives small inputs a time budget of their own, so that they do not wait for large ones. */
export class TurnQueues {
  readonly #light: TurnQueue;
  readonly #heavy: TurnQueue;

  constructor(clock: Clock) {
    this.#light = new TurnQueue(clock);
    this.#heavy = new TurnQueue(clock);
  }

  /** Whether large inputs are waiting for a later turn. */
  get isOverloaded(): boolean {
    return this.#heavy.isOverloaded;
  }

  /** Runs `step`, which handles an input of `bytes`, now or in a later turn. */
  run(bytes: number, step: () => void): void {
    (bytes <= LIGHT_BYTES_MAX ? this.#light : this.#heavy).run(step);
  }
}

/**
 * Limits the time that connections together take of one event loop turn. Input that arrives on
 * many connections at once would otherwise delay the heartbeats and cause an election.
 */
export class TurnQueue {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #deferred = new Set<() => void>();
  #endsAt: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isOverloaded(): boolean {
    return this.#deferred.size > 0;
  }

  /** Runs `step` now or, after the steps that already wait, in a later turn. */
  run(step: () => void): void {
    if (!this.isOverloaded && this.#hasTime()) step();
    else this.#deferred.add(step);
  }

  #hasTime(): boolean {
    const now = this.#clock.now();
    if (this.#endsAt === undefined) {
      this.#endsAt = now + TURN_MS_MAX;
      this.#clock.afterPendingInput(this.#nextTurn);
    }
    return now < this.#endsAt;
  }

  readonly #nextTurn = (): void => {
    this.#endsAt = undefined;
    for (const step of this.#deferred) {
      if (!this.#hasTime()) return;
      this.#deferred.delete(step);
      step();
    }
  };
}
