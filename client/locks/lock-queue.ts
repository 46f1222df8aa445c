import { TIMER_MS_MAX } from '../../common/scheduling/timer-limit.ts';
import { Waiters } from '../waiting/waiters.ts';
import type { Grant, LockWait } from './lock-wait.ts';

/** Each waiter at the group costs it, and this client, a call a second. */
const ASKERS_MAX = 256;

/** A client's waits for one lock. The first ones ask the group, and the others follow in order. */
export class LockQueue {
  readonly #behind = new Waiters<undefined>('a place in the queue');
  #askers = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Runs a wait in its turn. One that ends earlier runs then, to get its usual result. */
  async run(wait: LockWait): Promise<Grant> {
    this.#size++;
    const timeoutMs = Math.min(Math.ceil(wait.remainingMs), TIMER_MS_MAX);
    if (this.#askers < ASKERS_MAX || timeoutMs <= 0) this.#askers++;
    else {
      const turn = this.#behind.add(undefined, { timeoutMs, signal: wait.signal });
      await turn.catch(() => this.#askers++);
    }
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
