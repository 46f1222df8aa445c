import type { HardState } from './event.ts';
import type { LogId, LogIndex, MonotonicMs, PeerId, Term } from '../../../common/model/ids.ts';
import type { IndexedConfiguration } from './membership.ts';
import type { SnapshotMeta } from './message.ts';

/** The term of all entries from `first` up to the start of the next run. */
export type TermRun = { readonly first: LogIndex; readonly term: Term };

/** A summary of the log found on disk at startup (figure 2, log[]). */
export type RecoveredLog = {
  /** First entry present; lastIndex + 1 when the log is empty. */
  readonly firstIndex: LogIndex;
  /** Last entry present; firstIndex - 1 when the log is empty. */
  readonly lastIndex: LogIndex;
  /** In increasing order of `first`; empty when the log is empty. */
  readonly termRuns: readonly TermRun[];
  /** Every configuration entry in the log, in order. */
  readonly configurations: readonly IndexedConfiguration[];
  /** An entry of this log that was known to be committed before the node stopped, if recorded. */
  readonly committedIndex?: LogIndex;
};

/** The state from which a core starts, mostly recovered from disk (figure 2, persistent state). */
export type Recovered = {
  readonly now: MonotonicMs;
  readonly hardState: HardState;
  readonly log: RecoveredLog;
  readonly snapshot: SnapshotMeta | undefined;
  /** A recorded reset_peers. Active until the log holds a configuration of `term` or later. */
  readonly reset:
    | {
        readonly voters: ReadonlySet<PeerId>;
        readonly term: Term;
        /** A leader of these voters must have a log at least this up to date. */
        readonly lastLog: LogId | undefined;
      }
    | undefined;
  /** Used only while neither log nor snapshot holds a configuration (braft initial_conf). */
  readonly initialVoters: ReadonlySet<PeerId>;
  /** False for an empty disk, which must not vote until a leader addresses its incarnation. */
  readonly joined: boolean;
  /** Whether a `historyConflict` was recorded and no reset has followed; default false. */
  readonly hasConflict?: boolean;
  /** The longest follower lease that this node may have granted before it restarted; default 0. */
  readonly followerLeaseMs?: number;
};
