import { NAME_BYTES_MAX } from '../../../common/counters/operation.ts';
import { compactKey } from './commands/arguments.ts';
import { ownStep, type PendingStep } from './procedures/pending-step.ts';
import { modeOf } from './procedures/step.ts';
import { LimitError } from './protocol/errors.ts';
import { OK, error } from './protocol/reply.ts';
import type { Request } from './protocol/request.ts';

const KEYS_MAX = 1_024;
/** Equals no version, so EXEC fails after a WATCH that has failed. */
const UNKNOWN = 'unknown';

/** The keys that one connection watches, with the versions that they had; see commands/watch.ts. */
export class WatchedKeys {
  /** By the character with the database's number, followed by the key. */
  readonly #versions = new Map<string, string>();

  /** An upper estimate of the memory. */
  get bytes(): number {
    return this.#versions.size * NAME_BYTES_MAX;
  }

  /**
   * Returns the step of WATCH. A key that is already watched keeps its first version.
   *
   * @throws LimitError if the connection would watch too many keys.
   */
  add(request: Request, database: number): PendingStep {
    const prefix = String.fromCharCode(database);
    const keys = [...new Set(request.texts(1).map(compactKey))].filter(
      (key) => !this.#versions.has(prefix + key),
    );
    if (this.#versions.size + keys.length > KEYS_MAX) {
      this.#versions.set('', UNKNOWN);
      throw new LimitError(`ERR a connection may watch at most ${KEYS_MAX} keys; watch fewer`);
    }
    for (const key of keys) this.#versions.set(prefix + key, UNKNOWN);
    const step = ownStep(['watch', ...keys], ({ status, replies: [reply = ''] }) => {
      if (status !== 'done') return error(reply);
      const versions = reply.split(' ');
      for (const [at, key] of keys.entries())
        this.#versions.set(prefix + key, versions[at] ?? UNKNOWN);
      return OK;
    });
    // A write in the same round would count as a later one.
    return { ...step, modes: modeOf(2, database), changesClient: true, startsProcedure: true };
  }

  /** Makes the next EXEC fail if any key is watched. */
  invalidate(): void {
    for (const key of this.#versions.keys()) this.#versions.set(key, UNKNOWN);
  }

  /** Returns each key followed by its version. */
  list(): string[] {
    return [...this.#versions].flatMap(([key, version]) => [key.slice(1), version]);
  }
}
