import type { PeerId } from '../../../common/model/ids.ts';
import type { CommittedLog } from './committed-log.ts';
import { bytesHash } from './entry-hash.ts';
import { check } from './violation.ts';

const RULE = 'state machine safety';

/**
 * Checks that all servers apply the same entry at each index (figure 3), apply entries in order,
 * and reach the same state at the same index, also after loading a snapshot.
 */
export class StateMachineSafety {
  readonly #committed: CommittedLog;
  readonly #stateHashes = new Map<number, { readonly hash: string; readonly by: PeerId }>();

  constructor(committed: CommittedLog) {
    this.#committed = committed;
  }

  /** Checks that `server` may apply `data` at `index` after applying `previousIndex`. */
  applied(
    server: PeerId,
    entry: { readonly index: number; readonly previousIndex: number; readonly data: Uint8Array },
  ): void {
    const { index, previousIndex } = entry;
    check(index > previousIndex, RULE, () => `${server} applies ${index} after ${previousIndex}`);
    const committed = this.#committed.at(index);
    check(committed !== undefined, RULE, () => `${server} applies ${index}, not committed yet`);
    check(
      committed.entry.kind === 'data' && committed.hash === bytesHash(entry.data),
      RULE,
      () => `${server} applies data at ${index} that differs from the committed entry`,
    );
    for (let skipped = previousIndex + 1; skipped < index; skipped++) {
      check(
        this.#committed.at(skipped)?.entry.kind !== 'data',
        RULE,
        () => `${server} skips the data at ${skipped}`,
      );
    }
  }

  /**
   * Compares the state hash of `server` after the data entry at `index` with that of other servers.
   * Returns true if no server has reached this index before.
   */
  stateReached(server: PeerId, index: number, hash: string): boolean {
    const known = this.#stateHashes.get(index);
    if (known === undefined) {
      this.#stateHashes.set(index, { hash, by: server });
      return true;
    }
    check(
      known.hash === hash,
      RULE,
      () => `after ${index} the state of ${server} is ${hash}, that of ${known.by} ${known.hash}`,
    );
    return false;
  }
}
