import { setImmediate as nextTurn } from 'node:timers';
import type { SimulationRandom } from '../random.ts';

type Scheduled = {
  readonly at: number;
  /** Random tie-breaker, so that each seed orders simultaneous events differently. */
  readonly tie: number;
  readonly callback: () => void;
  cancelled: boolean;
};

const EVENTS_PER_TURN = 256;

/**
 * Runs events in virtual time, in milliseconds. Events run one at a time, and all microtasks finish
 * before the next event starts, so a run depends only on its seed.
 */
export class Scheduler {
  readonly #heap: Scheduled[] = [];
  readonly #random: SimulationRandom;
  #now = 0;
  #events = 0;
  #stopped = false;

  constructor(random: SimulationRandom) {
    this.#random = random;
  }

  /** Returns the virtual milliseconds since the start. */
  now(): number {
    return this.#now;
  }

  /** Returns the number of events that have run. */
  events(): number {
    return this.#events;
  }

  /** Runs `callback` after `delayMs`; the returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void {
    const at = this.#now + Math.max(0, delayMs);
    const scheduled = { at, tie: this.#random.bits(), callback, cancelled: false };
    this.#push(scheduled);
    return () => {
      scheduled.cancelled = true;
    };
  }

  /** Resolves after `delayMs`. */
  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.after(delayMs, resolve);
    });
  }

  /** Ends the current `run` call after the current event. */
  stop(): void {
    this.#stopped = true;
  }

  /**
   * Advances virtual time until `untilMs` or until `stop` is called. Rejects if an event throws.
   */
  run(untilMs: number): Promise<void> {
    this.#stopped = false;
    return new Promise((resolve, reject) => {
      let isOver = false;
      const runOne = (): void => {
        if (isOver) return;
        try {
          isOver = this.#stopped || !this.#runNext(untilMs);
          if (isOver) resolve();
        } catch (error) {
          isOver = true;
          reject(error instanceof Error ? error : new Error(String(error)));
        }
      };
      // Node.js drains microtasks between immediates. Queuing many immediates at once lets them
      // share one event loop turn, which costs more than most events.
      const queueMore = (): void => {
        if (isOver) return;
        for (let i = 0; i < EVENTS_PER_TURN; i++) nextTurn(runOne);
        nextTurn(queueMore);
      };
      queueMore();
    });
  }

  #runNext(untilMs: number): boolean {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.at > untilMs) {
        this.#now = Math.max(this.#now, untilMs);
        return false;
      }
      this.#pop();
      if (first.cancelled) continue;
      this.#now = first.at;
      this.#events++;
      first.callback();
      return true;
    }
  }

  #push(scheduled: Scheduled): void {
    const heap = this.#heap;
    let child = heap.length;
    while (child > 0) {
      const parent = (child - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || !isBefore(scheduled, above)) break;
      heap[child] = above;
      child = parent;
    }
    heap[child] = scheduled;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let parent = 0;
    for (;;) {
      const left = 2 * parent + 1;
      const leftChild = heap[left];
      if (leftChild === undefined) break;
      const rightChild = heap[left + 1];
      const isRight = rightChild !== undefined && isBefore(rightChild, leftChild);
      const smaller = isRight ? rightChild : leftChild;
      if (!isBefore(smaller, last)) break;
      heap[parent] = smaller;
      parent = isRight ? left + 1 : left;
    }
    heap[parent] = last;
  }
}

function isBefore(a: Scheduled, b: Scheduled): boolean {
  return a.at === b.at ? a.tie < b.tie : a.at < b.at;
}
