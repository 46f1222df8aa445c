import { TIMER_MS_MAX } from '../../common/scheduling/timer-limit.ts';
import { waitFor } from '../waiting/wait-for.ts';
import { Waiters } from '../waiting/waiters.ts';
import type { Grant, LockWait } from './lock-wait.ts';

/** Each waiter at the group costs it, and this client, a call a second. */
const ASKERS_MAX = 256;

/** A client's waits for one lock. The first ones ask the group, and the others follow in order. */
export class LockQueue {
  readonly #behind = new Waiters<undefined>('a place in the queue');
  #askers = 0;
  #size = 0;
  /** The try of the first wait, while it is in flight. Later waits would pass it. */
  #firstTry: Promise<void> | undefined;

  get size(): number {
    return this.#size;
  }

  /** Runs a wait in its turn. One that ends earlier runs then, to get its usual result. */
  async run(wait: LockWait): Promise<Grant> {
    if (this.#size++ === 0) {
      await (this.#firstTry = wait.try());
      this.#firstTry = undefined;
    } else if (wait.remainingMs <= 0) {
      await wait.try();
    } else if (this.#firstTry !== undefined) {
      await waitFor(this.#firstTry, limitsOf(wait), (end) => new Error(end)).catch(() => undefined);
    }
    if (this.#askers < ASKERS_MAX || wait.remainingMs <= 0 || wait.signal.aborted) this.#askers++;
    else await this.#behind.add(undefined, limitsOf(wait)).catch(() => this.#askers++);
    try {
      return await wait.run();
    } finally {
      this.#size--;
      const [next] = this.#behind;
      if (next !== undefined && this.#askers <= ASKERS_MAX) next.resolve(undefined);
      else this.#askers--;
    }
  }
}

function limitsOf({ remainingMs, signal }: LockWait): { timeoutMs: number; signal: AbortSignal } {
  return { timeoutMs: Math.min(Math.ceil(remainingMs), TIMER_MS_MAX), signal };
}
