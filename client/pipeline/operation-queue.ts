import type { Operation } from './operation.ts';

/** FIFO queue of operations that wait to be sent. */
export class OperationQueue {
  #items: Operation[] = [];

  get size(): number {
    return this.#items.length;
  }

  push(operation: Operation): void {
    this.#items.push(operation);
  }

  /** Inserts operations at the front of the queue. */
  putBack(operations: readonly Operation[]): void {
    this.#items = [...operations, ...this.#items];
  }

  /** Removes at most `max` operations and returns those that are not settled. */
  take(max: number): Operation[] {
    if (this.#items.length <= max) {
      const all = this.#items;
      this.#items = [];
      for (const { settled } of all) if (settled) return all.filter(isOpen);
      return all;
    }
    return this.#items.splice(0, max).filter(isOpen);
  }

  [Symbol.iterator](): Iterator<Operation> {
    return this.#items.values();
  }
}

function isOpen({ settled }: Operation): boolean {
  return !settled;
}
