/**
 * A FIFO queue for workloads that drain it often. Avoids `Array.shift`, whose resizing costs more
 * than handling most items. Memory is released only when the queue becomes empty.
 */
export class Fifo<Item> {
  #items: Item[] = [];
  #next = 0;

  push(item: Item): void {
    this.#items.push(item);
  }

  /** The oldest item, if there is one. */
  take(): Item | undefined {
    if (this.#next === this.#items.length) return undefined;
    const item = this.#items[this.#next++];
    if (this.#next === this.#items.length) this.clear();
    return item;
  }

  clear(): void {
    this.#items = [];
    this.#next = 0;
  }
}
