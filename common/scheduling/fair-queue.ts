type Line<Item> = {
  /** Oldest first. */
  readonly items: Set<Item>;
  /** What the keyspace's items have cost since the queue was last empty. */
  cost: number;
};

/**
 * A queue in which the keyspaces get equal shares, however many items each has. It takes the oldest
 * item of the keyspace whose items have cost the least (start-time fair queueing).
 */
export class FairQueue<Item> {
  readonly #lines = new Map<string, Line<Item>>();
  /** The line of the item that was taken last. */
  #served: Line<Item> | undefined;
  /** Its cost at that time. A keyspace starts here, so it saves up nothing while it is idle. */
  #baseCost = 0;
  #size = 0;

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** Whether an item of the keyspace waits. */
  has(keyspace: string): boolean {
    return !this.isEmpty && (this.#lines.get(keyspace)?.items.size ?? 0) > 0;
  }

  /** An item that already waits keeps its place. */
  add(keyspace: string, item: Item): void {
    const line = this.#lines.get(keyspace) ?? { items: new Set<Item>(), cost: 0 };
    if (line.items.has(item)) return;
    this.#lines.set(keyspace, line);
    line.cost = Math.max(line.cost, this.#baseCost);
    line.items.add(item);
    this.#size++;
  }

  /** Removes and returns the next item, if there is one. The caller must then `charge` for it. */
  take(): Item | undefined {
    let next: Line<Item> | undefined;
    for (const [keyspace, line] of this.#lines) {
      if (line.items.size > 0) next = next !== undefined && next.cost <= line.cost ? next : line;
      else if (line.cost <= this.#baseCost) this.#lines.delete(keyspace);
    }
    const [item] = next?.items ?? [];
    if (next === undefined || item === undefined) return undefined;
    next.items.delete(item);
    this.#served = next;
    this.#baseCost = next.cost;
    if (--this.#size === 0) this.#lines.clear();
    return item;
  }

  /** Records the positive cost of the item that was taken last, in any fixed unit. */
  charge(cost: number): void {
    if (this.#served !== undefined) this.#served.cost += cost;
  }
}
