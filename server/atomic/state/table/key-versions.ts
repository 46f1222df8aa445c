let versionsDrawn = 0;

/** Returns a version that no key in this process has had. */
export function unusedVersion(): number {
  return ++versionsDrawn;
}

/**
 * Detects writes to the keys that this member was asked about, for WATCH and for `describe`. It is not
 * part of the replicated state. Keys are identified by their 32-bit hash positions. A collision or an
 * eviction reports a write that has not happened, but no write is ever missed.
 */
export class KeyVersions {
  /**
   * By signed position, which V8 stores without allocating. Oldest first. It is created on first
   * use, because every draft has its own instance, and never asks it for a version.
   */
  #versions: Map<number, number> | undefined;

  /** Returns the same version as before, or a new one if the key has been written since. */
  versionAt(position: number, keysMax: number): number {
    const versions = (this.#versions ??= new Map<number, number>());
    const version = versions.get(position | 0);
    if (version !== undefined) return version;
    // Evicting one at a time would scan the deleted slots at the start of the map again and again.
    if (versions.size >= keysMax) keepNewest(versions, keysMax / 2);
    const unused = unusedVersion();
    versions.set(position | 0, unused);
    return unused;
  }

  recordWrite(table: { readonly position: number }): void {
    this.#versions?.delete(table.position | 0);
  }
}

function keepNewest(versions: Map<number, number>, keys: number): void {
  for (const position of [...versions.keys()].slice(0, -keys)) versions.delete(position);
}
