/** A watch lasts for milliseconds, so only a flood of them evicts one that is still needed. */
const KEYS_MAX = 32_768;

/**
 * Detects writes to the keys that this member was asked about, for WATCH. It is not part of the
 * replicated state. Keys are identified by their 32-bit hash positions. A collision or an eviction
 * reports a write that has not happened, but no write is ever missed.
 */
export class KeyVersions {
  /** Oldest first. */
  readonly #versions = new Map<number, string>();

  /** Keeps the versions of all keyspaces within the limit, at the cost of those that have the most. */
  static limit(all: readonly KeyVersions[]): void {
    while (all.reduce((keys, each) => keys + each.#versions.size, 0) > KEYS_MAX) {
      const largest = all.reduce((found, each) =>
        each.#versions.size > found.#versions.size ? each : found,
      );
      largest.#evictOlderHalf();
    }
  }

  /** Returns the same version as before, or `unused` if the key has been written since. */
  versionAt(position: number, unused: string): string {
    const version = this.#versions.get(position);
    if (version !== undefined) return version;
    // Evicting one at a time would scan the deleted slots at the start of the map again and again.
    if (this.#versions.size >= KEYS_MAX) this.#evictOlderHalf();
    this.#versions.set(position, unused);
    return unused;
  }

  recordWrite(table: { readonly position: number }): void {
    if (this.#versions.size > 0) this.#versions.delete(table.position);
  }

  #evictOlderHalf(): void {
    for (const position of [...this.#versions.keys()].slice(0, this.#versions.size / 2)) {
      this.#versions.delete(position);
    }
  }
}
