type Entry<Value> = { readonly key: string; readonly value: Value };

/** A cache that evicts the least recently used values once their total size exceeds a limit. */
export class SizedCache<Value> {
  /** Least recently used first. */
  readonly #values = new Map<string, Entry<Value>>();
  /** Most lookups repeat the last one, and then need not reorder the map. */
  #newest: Entry<Value> | undefined;
  readonly #sizeMax: number;
  readonly #sizeOf: (value: Value) => number;

  constructor(sizeMax: number, sizeOf: (value: Value) => number) {
    this.#sizeMax = sizeMax;
    this.#sizeOf = sizeOf;
  }

  get(key: string): Value | undefined {
    const entry = this.#values.get(key);
    if (entry === undefined || entry === this.#newest) return entry?.value;
    this.#newest = entry;
    this.#values.delete(key);
    this.#values.set(entry.key, entry);
    return entry.value;
  }

  /** Adds up the sizes each time, because a script's time limit may have interrupted a change. */
  set(given: string, value: Value): void {
    // The caller's key may be a slice that keeps a whole request in memory.
    const key = structuredClone(given);
    this.#newest = { key, value };
    this.#values.set(key, this.#newest);
    let size = 0;
    for (const entry of this.#values.values()) size += this.#sizeOf(entry.value);
    for (const oldest of this.#values.values()) {
      if (size <= this.#sizeMax) return;
      this.#values.delete(oldest.key);
      size -= this.#sizeOf(oldest.value);
    }
  }

  clear(): void {
    this.#values.clear();
  }
}
