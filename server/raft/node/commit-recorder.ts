import { LogIndex } from '../../../common/model/ids.ts';
import type { RaftState } from '../core/state.ts';
import type { LogStorage } from '../storage/log/log-storage.ts';

/**
 * Records the commit index on disk, so that a restarted node still knows which entries no leader
 * may replace. It writes the first commit after each tick at once, and later ones at the next tick.
 */
export class CommitRecorder {
  readonly #state: RaftState;
  readonly #log: Pick<LogStorage, 'recordCommitted'>;
  #recorded: LogIndex;
  #hasWritten = false;

  constructor(state: RaftState, log: Pick<LogStorage, 'recordCommitted'>) {
    this.#state = state;
    this.#log = log;
    this.#recorded = state.commitIndex;
  }

  committed(): void {
    if (!this.#hasWritten) this.#hasWritten = this.#recordDurable();
  }

  tick(): void {
    this.#recordDurable();
    this.#hasWritten = false;
  }

  /** Records the exact commit index of a stopped node whose writes are all durable. */
  finish(): void {
    this.#record(this.#state.commitIndex);
  }

  #recordDurable(): boolean {
    const { commitIndex, durableIndex, hardState, durableHardState } = this.#state;
    // Only leaders from the committing term on must hold the entry. A node that forgot that term in
    // a crash would report a conflict with an earlier leader.
    if (durableHardState.term < hardState.term) return false;
    return this.#record(LogIndex(Math.min(commitIndex, durableIndex)));
  }

  #record(index: LogIndex): boolean {
    const { log, recoveredCommitIndex } = this.#state;
    if (index <= Math.max(this.#recorded, recoveredCommitIndex)) return false;
    const term = log.termAt(index);
    if (term === undefined) return false;
    this.#log.recordCommitted?.({ index, term });
    this.#recorded = index;
    return true;
  }
}
