import type { RaftError } from '../../../common/model/error.ts';
import type { LogIndex, PeerId, Term } from '../../../common/model/ids.ts';
import type { Configuration } from '../core/membership.ts';
import type {
  SnapshotFiles,
  SnapshotReader,
  SnapshotWriter,
} from '../storage/snapshot/snapshot-storage.ts';

/** The return value of a callback. The node awaits a promise and ignores any other value. */
export type CallbackResult = unknown;

/**
 * The replicated state machine that a user of the library implements (braft StateMachine).
 *
 * The node calls one callback at a time and awaits a returned promise before the next call. The
 * only exception is the part of `onSnapshotSave` after its first `await`. A callback must not wait
 * for `apply`, `readIndex`, `snapshot` or `shutdown` of its own node, because these wait for the
 * callback. An error from `onSnapshotSave` fails that snapshot; any other fails the node.
 *
 * `Context` is the value that the proposer attached to its task. The iterator returns it on the
 * proposing node, which saves decoding the entry and can carry the result back.
 * @group Essentials
 */
export type StateMachine<Context = unknown> = {
  /**
   * Applies a batch of committed commands (braft on_apply). It must be deterministic, and must call
   * `next()` until `valid()` is false. The promises of `Node.apply` resolve after it has finished.
   */
  onApply(iterator: ApplyIterator<Context>): CallbackResult;
  /**
   * Saves a snapshot of the current state (braft on_snapshot_save). Capture the state before the
   * first `await`: the rest runs concurrently with later calls of `onApply`.
   */
  onSnapshotSave?(writer: SnapshotWriter): Promise<void>;
  /**
   * Estimates the size of a snapshot in bytes. Log growth triggers no snapshot until the log has
   * grown by this much (dissertation §5.1.2), and during a save the log leaves this much of the
   * disk free. Called often, also during other callbacks; must not throw. Not in braft.
   */
  snapshotBytes?(): number;
  /**
   * Whether `onApply` is waiting for background work of this member, such as a slow snapshot. A
   * leader that stays blocked transfers leadership. Called often, also during other callbacks; must
   * not throw. Not in braft.
   */
  isApplyBlocked?(): boolean;
  /**
   * Rejects if `onSnapshotLoad` could not load these files. The node calls it before a downloaded
   * snapshot replaces its own, and when it verifies its disk. It runs concurrently with other
   * callbacks and must not change the state. An error does not fail the node. Not in braft.
   */
  validateSnapshot?(snapshot: SnapshotFiles): Promise<void>;
  /** Replaces the state with a snapshot (braft on_snapshot_load). Never called on a leader. */
  onSnapshotLoad?(reader: SnapshotReader): Promise<void>;
  /** This node leads `term` and has applied all entries of older terms (braft on_leader_start). */
  onLeaderStart?(term: Term): CallbackResult;
  /** This node is no longer the leader (braft on_leader_stop). */
  onLeaderStop?(reason: RaftError): CallbackResult;
  /** The group has committed this set of members (braft on_configuration_committed). */
  onConfigurationCommitted?(configuration: Configuration, index: LogIndex): CallbackResult;
  /** This node started to follow a leader (braft on_start_following). */
  onStartFollowing?(context: LeaderChangeContext): CallbackResult;
  /** This node stopped following a leader (braft on_stop_following). */
  onStopFollowing?(context: LeaderChangeContext): CallbackResult;
  /**
   * The node failed and applies no more entries. Called at most once (braft on_error). Its promise
   * is not awaited, so it may call `shutdown`.
   */
  onError?(error: NodeError): CallbackResult;
  /** The node is shutting down. No callback follows this one (braft on_shutdown). */
  onShutdown?(): CallbackResult;
};

/** The leader that a node started or stopped following (braft LeaderChangeContext). */
export type LeaderChangeContext = {
  readonly leader: PeerId;
  readonly term: Term;
  readonly reason: RaftError;
};

/** The component that failed and its error (braft Error). `stable` is the term and vote storage. */
export type NodeError = {
  readonly type: 'log' | 'stable' | 'snapshot' | 'stateMachine';
  readonly error: RaftError;
};

/** Iterates over a batch of committed data entries (braft Iterator). */
export type ApplyIterator<Context = unknown> = {
  /** Whether the iterator points at an entry. */
  valid(): boolean;
  /** Advances to the next entry. Has no effect at the end of the batch. */
  next(): void;
  /** The entry's position in the log. It is the same on all members, and increases with gaps. */
  index(): LogIndex;
  /** The term of the leader that proposed the entry. */
  term(): Term;
  /** The bytes that were passed to `Node.apply`. Do not modify them. */
  data(): Uint8Array;
  /** The task's context, if this node proposed the entry and the task is still pending. */
  context(): Context | undefined;
  /**
   * Fails the node. The last `entries` entries, including the current one, count as not applied,
   * and their tasks fail with ESTATEMACHINE (braft set_error_and_rollback).
   */
  setErrorAndRollback(entries: number, reason: string): void;
};
