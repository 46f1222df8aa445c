import type { CommitPosition } from '../../../proto/model/commit-position.ts';
import type { ReadConsistency } from '../core/event.ts';
import type {
  Incarnation,
  Lineage,
  LogId,
  LogIndex,
  PeerId,
  Term,
} from '../../../proto/model/ids.ts';
import type { Origin } from '../../../proto/model/lineage-path.ts';
import type { FormatStatus } from '../core/format-version.ts';
import type { MembershipChange } from '../core/membership.ts';
import type { ResetOrder } from '../storage/meta/identity-storage.ts';
import type { Task } from './node-options.ts';
import type { LeaderLeaseStatus, NodeStatus } from './node-status.ts';

/** The voters before and after a membership change. */
export type MembershipResult = {
  readonly oldVoters: readonly PeerId[];
  readonly newVoters: readonly PeerId[];
};

/** Guards of a membership change (see MembershipChange). */
export type ChangeGuard = Omit<MembershipChange, 'target'>;

/** A planned reset for one member, with the state that the plan observed on its disk. */
export type ResetPlan = Omit<ResetOrder, 'voters'> & {
  readonly voters: ReadonlySet<PeerId>;
  /** The disk must still have this state, or the plan is stale. */
  readonly expected: {
    readonly incarnation: Incarnation;
    readonly lineage: Lineage;
    readonly lastLog: LogId;
  };
};

/**
 * The API of one member of a Raft group: braft's Node with promises instead of closures. Failures
 * are RaftErrors with braft's codes. `node.ts` implements it.
 */
export type NodeApi<Context> = {
  readonly group: string;
  readonly peer: PeerId;
  /** braft node_id: `group:host:port:index:role`. */
  nodeId(): string;
  leaderId(): PeerId | undefined;
  isLeader(): boolean;
  isLeaderLeaseValid(): boolean;
  leaderLeaseStatus(): LeaderLeaseStatus;
  /** Stops the node. A leader first asks its most up-to-date follower to campaign. Idempotent. */
  shutdown(): Promise<void>;
  /** Resolves when the node has stopped (braft join). */
  join(): Promise<void>;
  /**
   * Replicates a task and resolves with its log ID once this node has applied it.
   *
   * @throws RaftError with the outcome `notProposed`: EPERM (not the leader, wrong `expectedTerm`,
   * or stopped), EBUSY (transferring leadership, or too many pending tasks), EREADONLY, ENOSPC.
   * With the outcome `unknown`: EPERM if leadership was lost after the proposal; ESTATEMACHINE.
   */
  apply(task: Task<Context>): Promise<{ readonly index: LogIndex; readonly term: Term }>;
  /**
   * Resolves once the state machine reflects every entry committed before this call (ReadIndex,
   * dissertation §6.4). With `lease`, a valid leader lease replaces the quorum round. With
   * `member`, any member can serve the read.
   *
   * @throws RaftError EPERM if this node is not the leader, or with `member` if the leader is
   * unknown or has changed.
   */
  readIndex(options?: { readonly consistency?: ReadConsistency }): Promise<LogIndex>;
  /**
   * Returns the voters.
   *
   * @throws RaftError EPERM if this node is not the leader.
   */
  listPeers(): readonly PeerId[];
  /**
   * Adds a voter after it has caught up. This and the other membership methods run on the leader,
   * take addresses as `host:port[:index]`, and resolve when the change is committed.
   *
   * @throws RaftError EINVAL for an invalid address; EPERM if this node is not the leader; EBUSY
   *   during another change or before a new leader's first commit; ECATCHUP; EINVAL if the peer
   *   cannot read the group's format version.
   */
  addPeer(peer: string, guard?: ChangeGuard): Promise<MembershipResult>;
  removePeer(peer: string, guard?: ChangeGuard): Promise<MembershipResult>;
  changePeers(voters: Iterable<string>, guard?: ChangeGuard): Promise<MembershipResult>;
  addLearner(peer: string, guard?: ChangeGuard): Promise<MembershipResult>;
  removeLearner(peer: string, guard?: ChangeGuard): Promise<MembershipResult>;
  promoteLearner(peer: string, guard?: ChangeGuard): Promise<MembershipResult>;
  claimOperator(guard: ChangeGuard): Promise<MembershipResult>;
  /** Sets this node's voters without consensus, to recover a group that lost its majority. */
  resetPeers(voters: Iterable<string>): Promise<void>;
  /** Phase one of a planned reset on this survivor. See planned-reset.ts for the errors. */
  prepareReset(plan: ResetPlan): Promise<void>;
  /**
   * Phase two of a planned reset: switches the disk to the new lineage. The group serves reads as
   * soon as it elects a leader.
   *
   * @throws RaftError ENOENT if the plan is not prepared on this member.
   */
  commitReset(planHash: string): Promise<void>;
  /** Makes a committed reset final and accepts writes. See planned-reset-end.ts for the errors. */
  reopenReset(planHash: string): Promise<void>;
  /** Isolates this member so that its committed reset can be undone. See planned-reset-end.ts. */
  closeReset(planHash: string): Promise<void>;
  /**
   * Returns to the previous lineage, immediately (`undone`) or when the caller restarts the node
   * (`atRestart`). See planned-reset.ts for the errors.
   */
  undoReset(planHash: string): Promise<'undone' | 'atRestart'>;
  /**
   * Verifies the log and the snapshot. Returns a description of the corruption, or ''.
   *
   * @throws RaftError EAGAIN if no file descriptor is free.
   */
  verifyDisk(): Promise<string>;
  /**
   * Makes an empty disk the only voter of a new group in the cluster `clusterId`, and resolves once
   * that is committed. Idempotent; a retry completes an interrupted bootstrap.
   *
   * @throws RaftError EINVAL for an empty ID or if initial voters are set; EEXIST if the disk
   * belongs to a group or to another cluster; EBUSY while a leader is adding the node.
   */
  bootstrap(clusterId: string): Promise<void>;
  /** Saves a snapshot. Succeeds without saving if nothing was applied since the last one. */
  snapshot(): Promise<void>;
  vote(electionTimeoutMs: number): Promise<void>;
  /** Sets the election timeout. Without `clockDriftMaxMs`, the sum of the two stays the same. */
  resetElectionTimeoutMs(electionTimeoutMs: number, clockDriftMaxMs?: number): Promise<void>;
  /** Resolves when the transfer has started. 'any' selects the most up-to-date follower. */
  transferLeadershipTo(target: string): Promise<void>;
  /** Returns the first applied data entry at or after `index`. */
  readCommittedUserLog(index: number): Promise<{ index: LogIndex; data: Uint8Array }>;
  status(): NodeStatus;
  /**
   * Returns the group's format version and the members that keep it below `desired`, which is this
   * node's `formatVersionMax` by default.
   */
  formatStatus(desired?: number): FormatStatus;
  /**
   * Returns the cluster, lineage and incarnation of this disk. A superseded disk reports the
   * lineage that replaced it, and its incarnation in `superseded`.
   */
  origin(): Origin & { readonly incarnation: string; readonly superseded?: string };
  /**
   * Returns the last entry that this node knows to be committed. Undefined without a lineage, and
   * while a planned reset can still be rolled back.
   */
  commitPosition(): CommitPosition | undefined;
  /**
   * Whether `position` belongs to this node's lineage but is not among the entries that it knows to
   * be committed. After `readIndex`, that means that the group has lost the entry. False if the
   * entry is too old to tell.
   */
  lacksPosition(position: CommitPosition): boolean;
  enterReadonlyMode(): Promise<void>;
  leaveReadonlyMode(): Promise<void>;
  readonly(): boolean;
};
