import { followersOf } from '../../core/observe.ts';
import type { RaftState } from '../../core/state.ts';
import { LogIndex } from '../../../../common/model/ids.ts';
import type { LogSpace } from '../../storage/log/log-storage.ts';
import type { NodeContext } from '../node-context.ts';
import type { SnapshotSaver } from '../snapshot/schedule.ts';

/** Space is short if the volume cannot hold this many segments and snapshots. */
const SEGMENTS_FREE_MIN = 4;
const SNAPSHOTS_FREE_MIN = 2;
/** How long to wait before repeating a failed snapshot, unless space is freed meanwhile. */
const RETRY_INTERVAL_MS = 30_000;

type EarlyCompactionDependencies = NodeContext &
  SnapshotSaver & { readonly space: LogSpace | undefined };

/**
 * Frees log segments when the volume is short of space, whatever the snapshot schedule says. It
 * gives up the entries that are normally kept for slow followers, and saves a snapshot if that
 * frees more. Runs on every member.
 */
export class EarlyCompaction {
  readonly #deps: EarlyCompactionDependencies;
  /** The estimated size of the snapshot in progress, if this class started one. */
  #savingBytes: number | undefined;
  #failed: { readonly at: number; readonly freeBytes: number } | undefined;
  /** The end of the applied segments at the last check. */
  #checkedEnd = LogIndex(0);

  constructor(deps: EarlyCompactionDependencies) {
    this.#deps = deps;
  }

  /** Whether appends must pause, because they could take the space of the snapshot in progress. */
  needsFreeSpace(): boolean {
    if (this.#savingBytes === undefined) return false;
    return (this.#deps.space?.freeBytes() ?? Infinity) < this.#savingBytes;
  }

  /** Checks once for each segment that has been closed and applied. */
  checkAfterWrite(): void {
    const { space, state } = this.#deps;
    if (space !== undefined && space.closedUpTo(state.appliedIndex) > this.#checkedEnd)
      this.check();
  }

  check(): void {
    const { space, state, snapshotBytes } = this.#deps;
    if (space === undefined) return;
    this.#checkedEnd = space.closedUpTo(state.appliedIndex);
    if (this.#checkedEnd < state.log.firstIndex()) return;
    const freeBytes = space.freeBytes();
    const bytes = snapshotBytes();
    if (freeBytes >= SEGMENTS_FREE_MIN * space.segmentBytesMax + SNAPSHOTS_FREE_MIN * bytes) return;
    this.#compact(space);
    if (this.#checkedEnd > snapshotIndexOf(state) && this.#shouldSave(space, bytes)) {
      void this.#save(space, bytes);
    }
  }

  #shouldSave(space: LogSpace, snapshotBytes: number): boolean {
    const { clock, canSave } = this.#deps;
    if (this.#savingBytes !== undefined || !canSave()) return false;
    const freeBytes = space.freeBytes();
    const failed = this.#failed;
    if (failed === undefined) return true;
    const mayFitNow = freeBytes > Math.max(failed.freeBytes, snapshotBytes);
    return mayFitNow || clock.now() >= failed.at + RETRY_INTERVAL_MS;
  }

  async #save(space: LogSpace, snapshotBytes: number): Promise<void> {
    const { state, clock, save } = this.#deps;
    const before = snapshotIndexOf(state);
    this.#savingBytes = snapshotBytes;
    await save();
    this.#savingBytes = undefined;
    const isSaved = snapshotIndexOf(state) > before;
    this.#failed = isSaved ? undefined : { at: clock.now(), freeBytes: space.freeBytes() };
    this.#compact(space);
  }

  /** Removes the closed segments that the snapshot covers. The open one is the log's reserve. */
  #compact(space: LogSpace): void {
    const { state, submit, mayWrite } = this.#deps;
    if (!mayWrite()) return;
    const needed = state.hasSpace ? followerIndexes(state) : [];
    const last = space.closedUpTo(LogIndex(Math.min(snapshotIndexOf(state), ...needed)));
    if (last >= state.log.firstIndex()) submit({ type: 'compactLog', lastRemoved: last });
  }
}

function snapshotIndexOf({ snapshot }: RaftState): LogIndex {
  return snapshot?.lastIncluded.index ?? LogIndex(0);
}

/** The match indexes of the followers that are keeping up. They should not need a snapshot. */
function followerIndexes(state: RaftState): readonly LogIndex[] {
  return followersOf(state)
    .members.filter(({ mode, hasSpace }) => mode === 'replicate' && hasSpace)
    .filter(({ lastContact }) => state.now - lastContact < state.timing.electionTimeoutMs)
    .map(({ matchIndex }) => matchIndex);
}
