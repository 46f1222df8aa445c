type Entry<Value> = { readonly key: string; readonly value: Value };

/** The values of one keyspace. */
type Partition<Value> = {
  /** Least recently used first. */
  readonly entries: Map<string, Entry<Value>>;
  /** Most lookups repeat the last one, and then need not use the map. It is evicted last. */
  newest: Entry<Value>;
  size: number;
};

export type CacheLimits = { readonly keyspaceSizeMax: () => number; readonly totalSizeMax: number };

/**
 * A cache with separate values for each keyspace. Above its own limit, a keyspace loses its least
 * recently used values. Above the total limit, the largest keyspace does.
 */
export class SizedCache<Value> {
  readonly #partitions = new Map<string, Partition<Value>>();
  readonly #limits: CacheLimits;
  readonly #sizeOf: (value: Value) => number;

  constructor(limits: CacheLimits, sizeOf: (value: Value) => number) {
    this.#limits = limits;
    this.#sizeOf = sizeOf;
  }

  get(keyspace: string, key: string): Value | undefined {
    const partition = this.#partitions.get(keyspace);
    if (partition?.newest.key === key) return partition.newest.value;
    const entry = partition?.entries.get(key);
    if (partition === undefined || entry === undefined) return undefined;
    partition.newest = entry;
    partition.entries.delete(key);
    partition.entries.set(entry.key, entry);
    return entry.value;
  }

  /** Adds a value whose key is absent. */
  set(keyspace: string, key: string, value: Value): void {
    const newest = { key, value };
    const { entries = new Map<string, Entry<Value>>(), size = 0 } =
      this.#partitions.get(keyspace) ?? {};
    const partition = {
      entries: entries.set(key, newest),
      newest,
      size: size + this.#sizeOf(value),
    };
    this.#partitions.set(keyspace, partition);
    while (partition.size > this.#limits.keyspaceSizeMax()) this.#evictOldest(keyspace, partition);
    for (let largest = this.#excess(); largest !== undefined; largest = this.#excess()) {
      this.#evictOldest(...largest);
    }
  }

  clear(keyspace: string): void {
    this.#partitions.delete(keyspace);
  }

  /** Returns the largest partition if the total is above its limit. */
  #excess(): [string, Partition<Value>] | undefined {
    let total = 0;
    let largest: [string, Partition<Value>] | undefined;
    for (const named of this.#partitions) {
      total += named[1].size;
      if (largest === undefined || named[1].size > largest[1].size) largest = named;
    }
    return total > this.#limits.totalSizeMax ? largest : undefined;
  }

  #evictOldest(keyspace: string, partition: Partition<Value>): void {
    const [oldest] = partition.entries.values();
    if (oldest !== undefined) {
      partition.entries.delete(oldest.key);
      partition.size -= this.#sizeOf(oldest.value);
    }
    if (partition.entries.size === 0) this.#partitions.delete(keyspace);
  }
}
