/** A cache that evicts the least recently used values once their total size exceeds a limit. */
export class SizedCache<Value> {
  /** Least recently used first. */
  readonly #values = new Map<string, Value>();
  readonly #sizeMax: number;
  readonly #sizeOf: (value: Value) => number;

  constructor(sizeMax: number, sizeOf: (value: Value) => number) {
    this.#sizeMax = sizeMax;
    this.#sizeOf = sizeOf;
  }

  get(key: string): Value | undefined {
    const value = this.#values.get(key);
    if (value === undefined) return undefined;
    this.#values.delete(key);
    this.#values.set(key, value);
    return value;
  }

  /** Adds up the sizes each time, because a script's time limit may have interrupted a change. */
  set(key: string, value: Value): void {
    this.#values.set(key, value);
    let size = 0;
    for (const each of this.#values.values()) size += this.#sizeOf(each);
    for (const [oldest, each] of this.#values) {
      if (size <= this.#sizeMax) return;
      this.#values.delete(oldest);
      size -= this.#sizeOf(each);
    }
  }

  clear(): void {
    this.#values.clear();
  }
}
