import type { Call } from './call.ts';

/** What may still be added to a message. The last call that is added may exceed it. */
export type Budget = { operations: number; bytes: number };

/** The calls that wait to be sent, in the order in which they were made. */
export class CallQueue {
  #calls: Call[] = [];
  #isSorted = true;

  get size(): number {
    return this.#calls.length;
  }

  push(call: Call): void {
    this.#calls.push(call);
  }

  /** Returns calls to their original positions. */
  putBack(calls: readonly Call[]): void {
    for (const call of calls) this.#calls.push(call);
    this.#isSorted = false;
  }

  /** Removes calls while `budget` lasts, and deducts them from it. Drops settled calls. */
  take(budget: Budget): Call[] {
    if (!this.#isSorted) this.#calls.sort((first, second) => first.serial - second.serial);
    this.#isSorted = true;
    const taken: Call[] = [];
    let removed = 0;
    for (const call of this.#calls) {
      if (budget.operations <= 0 || budget.bytes <= 0) break;
      removed++;
      if (call.settled) continue;
      taken.push(call);
      budget.operations -= call.request.operations.length;
      budget.bytes -= call.bytes;
    }
    this.#calls = this.#calls.slice(removed);
    return taken;
  }

  /** Removes all calls and returns those that are not settled. */
  takeAll(): Call[] {
    return this.take({ operations: Infinity, bytes: Infinity });
  }

  /** Drops the settled calls, so that they do not count towards the limit of waiting calls. */
  prune(): void {
    this.#calls = this.#calls.filter(({ settled }) => !settled);
  }

  [Symbol.iterator](): Iterator<Call> {
    return this.#calls.values();
  }
}
