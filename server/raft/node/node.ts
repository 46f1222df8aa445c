import { isUint8Array } from 'node:util/types';
import type { CommitPosition } from '../../../common/model/commit-position.ts';
import type { FollowerEvidence } from '../../../common/model/follower-evidence.ts';
import { formatStatus, type FormatStatus } from '../core/format-version.ts';
import { logContinuity, type LogContinuity } from '../core/log-continuity.ts';
import { isLeaseValid, isReadonly } from '../core/observe.ts';
import { evidenceFor, isConfirmedBy } from '../core/read-evidence.ts';
import { LogIndex, Term, type LogId, type PeerId } from '../../../common/model/ids.ts';
import type { Origin } from '../../../common/model/lineage-path.ts';
import type { MembershipChange } from '../core/membership.ts';
import type { Proposal, ReadConsistency } from '../core/event.ts';
import { toPeerId } from '../../../common/model/peer-id.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { Receiver } from '../transport/transport.ts';
import { bootstrap } from './bootstrap.ts';
import { commitPositionOf, lacksPosition } from './commit-position.ts';
import { commitsWaitFor } from './fault-tolerance.ts';
import { NodeEngine } from './node-engine.ts';
import type { NodeOptions, Task } from './node-options.ts';
import { recover } from './node-start.ts';
import type { LeaderLeaseStatus, NodeState, NodeStatus } from './node-status.ts';
import { leaseStatus, nodeState, nodeStatus, type NodeFacts } from './node-view.ts';
import { closedReasonOf, readOnlyError } from './closed-disk.ts';
import { closeReset, reopenReset } from './reset/planned-reset-end.ts';
import { commitReset, prepareReset, undoReset, type ResetPlan } from './reset/planned-reset.ts';
import { ResetPreparation } from './reset/reset-preparation.ts';
import { resetPeers } from './reset/reset-peers.ts';
import type { NodeError } from './state-machine.ts';

/** The size of one read while searching the log for a data entry. */
const SCAN_BYTES_MAX = 262_144;
/** Copying a larger task for the log and each follower takes long, and so may have building it. */
const SAME_TURN_BYTES_MAX = 1 << 20;

/** The voters before and after a membership change. */
export type MembershipResult = {
  readonly oldVoters: readonly PeerId[];
  readonly newVoters: readonly PeerId[];
};

/** The options of `Node.readIndex`. */
export type ReadOptions = {
  /**
   * - `linearizable` (default): works on the leader, which confirms its leadership with a majority.
   * - `member`: gives the same guarantee on any member, which asks the leader.
   * - `lease`: with the option `leaderLease`, the leader relies on its clock instead of a majority.
   */
  readonly consistency?: ReadConsistency;
  /**
   * Only for reads that followers forward: each sender's result of `evidenceFor`. If it confirms
   * the leader, no majority is asked, and the state includes the entries committed before it was
   * given.
   */
  readonly evidence?: readonly (FollowerEvidence | undefined)[] | undefined;
};

/** Optional preconditions of a membership change, and an ID that makes a retry safe. @interface */
export type ChangeGuard = Omit<MembershipChange, 'target'>;

/**
 * One member of a Raft group: braft's Node with promises instead of closures. Create one with
 * `startNode`, or call `init` with your own storage and transport. Every failure is a RaftError with
 * one of braft's codes. `shutdown` may be called at any time, also after a failed `init`.
 * @group Essentials
 */
export class Node<Context = unknown> {
  /** The name of the group. */
  readonly group: string;
  /** This member's ID, such as `127.0.0.1:7101:0:0`. `peerAddress` returns its `host:port`. */
  readonly peer: PeerId;
  #engine: NodeEngine<Context> | undefined;
  #options: NodeOptions<Context> | undefined;
  #unregister: () => void = () => undefined;
  #lifecycle: 'uninitialized' | 'active' | 'shutting' | 'shutdown' = 'uninitialized';
  #stopping: Promise<void> | undefined;
  readonly #stopped = Promise.withResolvers<undefined>();
  readonly #preparation = new ResetPreparation();
  #proposals: Proposal[] = [];

  constructor(group: string, peer: PeerId) {
    this.group = group;
    this.peer = peer;
  }

  /**
   * Loads the newest snapshot and starts to participate in the group (braft init).
   *
   * @throws RaftError EINVAL if called twice or for a witness; EIO if entries are missing; or the
   * state machine's error from loading the snapshot.
   */
  async init(options: NodeOptions<Context>): Promise<void> {
    if (this.#lifecycle !== 'uninitialized' || this.#options !== undefined) {
      throw new RaftError('EINVAL', 'this node is already initialized');
    }
    this.#options = options;
    const recovered = await recover({ group: this.group, peer: this.peer, options });
    const engine = new NodeEngine(this.group, this.peer, options, recovered);
    if (recovered.snapshot !== undefined) {
      await engine.fsm.load(recovered.snapshot, async () => options.storage.snapshots?.open());
    }
    this.#requireStarting();
    this.#engine = engine;
    this.#lifecycle = 'active';
    const { incarnation, formatVersionMin, formatVersionMax, formatVersionKept } =
      engine.state.options;
    const announcement = { incarnation, formatVersionMin, formatVersionMax, formatVersionKept };
    const local = { group: this.group, peer: this.peer, announcement };
    this.#unregister = options.transport.register(local, this.#receiver(engine));
    engine.start();
    const { configuration } = engine.state.configurations.latest();
    const alone = configuration.voters.size === 1 && configuration.voters.has(this.peer);
    // The only voter need not wait for an election timeout (as in braft).
    if (alone && engine.state.joined && engine.closedError() === undefined)
      await this.vote(engine.state.timing.electionTimeoutMs);
  }

  /** Returns `group:host:port:index:role` (braft node_id). */
  nodeId(): string {
    return `${this.group}:${this.peer}`;
  }

  /** Returns the leader as far as this node knows, or undefined, as during an election. */
  leaderId(): PeerId | undefined {
    return this.#engine?.state.leader;
  }

  /**
   * Whether this node believes that it leads. That can be outdated, so use `readIndex` for reads.
   */
  isLeader(): boolean {
    return this.state() === 'leader';
  }

  /** Returns this node's role, or why it has none. */
  state(): NodeState {
    if (this.#lifecycle === 'uninitialized' || this.#engine === undefined) {
      return this.#lifecycle === 'shutdown' ? 'shutdown' : 'uninitialized';
    }
    return nodeState(this.#engine.state, this.#effectiveLifecycle(this.#engine));
  }

  /** The error that stopped the node, if any (braft state ERROR). */
  failure(): NodeError | undefined {
    return this.#engine?.failure();
  }

  /**
   * Fails the node because its state machine found a fault outside `onApply`. The node gives up its
   * leadership and rejects all further reads, writes and snapshots. Not in braft.
   */
  fail(reason: string): void {
    const error = new RaftError('ESTATEMACHINE', reason, { outcome: 'unknown' });
    this.#engine?.fail({ type: 'stateMachine', error });
  }

  /**
   * Whether this node holds the lease, during which no other leader is elected. Needs
   * `leaderLease`.
   */
  isLeaderLeaseValid(): boolean {
    const engine = this.#engine;
    return engine !== undefined && isLeaseValid(engine.state, engine.now());
  }

  /** Returns the details behind `isLeaderLeaseValid`. */
  leaderLeaseStatus(): LeaderLeaseStatus {
    const engine = this.#runningEngine();
    return leaseStatus(engine.state, engine.now());
  }

  /** Stops the node. A leader first asks its most up-to-date follower to campaign. Idempotent. */
  shutdown(): Promise<void> {
    this.#stopping ??= this.#stop().finally(() => {
      this.#stopped.resolve(undefined);
    });
    return this.#stopping;
  }

  /** Resolves when the node has stopped (braft join). */
  async join(): Promise<void> {
    await this.#stopped.promise;
  }

  /**
   * Replicates a task and resolves with its log ID once this node has applied it.
   *
   * @throws RaftError with the outcome `notProposed`: EPERM (not the leader, wrong `expectedTerm`,
   * or stopped), EBUSY (transferring leadership, or too many pending tasks), EREADONLY, ENOSPC,
   * EINVAL (data that is not bytes, or exceeds the 15 MiB that a node from `startNode` can send).
   * With the outcome `unknown`: EPERM if leadership was lost after the proposal; ESTATEMACHINE.
   */
  apply(task: Task<Context>): Promise<LogId> {
    const engine = this.#engine;
    if (engine === undefined || this.#lifecycle !== 'active') return rejectDown();
    const rejection = this.#rejectionFor(engine, task);
    if (rejection !== undefined) return Promise.reject(rejection);
    const requestId = engine.newRequestId();
    const { data, context, expectedTerm } = task;
    if (this.#proposals.length === 0) this.#flushSoon(engine, data.length);
    const expected = expectedTerm === undefined ? {} : { expectedTerm: Term(expectedTerm) };
    this.#proposals.push({ requestId, data, ...expected });
    return new Promise((resolve, reject) => {
      engine.pending.add(requestId, { context, bytes: data.length, resolve, reject });
    });
  }

  /**
   * Waits until the state machine has applied every entry that was committed before this call. A
   * read of the local state is then linearizable. Resolves with the index that it waited for.
   *
   * @throws RaftError EPERM if this node is not the leader. With `consistency: 'member'`, EPERM
   * means that the leader is unknown or has changed.
   */
  readIndex({ consistency = 'linearizable', evidence }: ReadOptions = {}): Promise<LogIndex> {
    const engine = this.#engine;
    if (engine === undefined || this.#lifecycle !== 'active') return rejectDown();
    const rejection = unavailableError(engine);
    if (rejection !== undefined) return Promise.reject(rejection);
    const { state, reads } = engine;
    const isConfirmed =
      evidence !== undefined &&
      evidence.length > 0 &&
      evidence.every((one) => one !== undefined && isConfirmedBy(state, one));
    return isConfirmed ? reads.readAt(state.commitIndex) : reads.read(consistency);
  }

  /**
   * Returns evidence for `readIndex` at `leader`, if this node follows it and the two are a quorum.
   * It holds only for calls that have already begun, so never keep it for later ones. Not in braft.
   */
  evidenceFor(leader: PeerId): FollowerEvidence | undefined {
    const engine = this.#engine;
    // A node that would not respond to a heartbeat must not confirm the leader in this way either.
    if (engine === undefined || this.#lifecycle !== 'active') return undefined;
    return unavailableError(engine) === undefined ? evidenceFor(engine.state, leader) : undefined;
  }

  /**
   * Returns the voters.
   *
   * @throws RaftError EPERM if this node is not the leader.
   */
  listPeers(): readonly PeerId[] {
    const engine = this.#runningEngine();
    if (this.state() !== 'leader') {
      throw new RaftError('EPERM', 'Not leader', { leader: engine.state.leader });
    }
    return [...engine.state.configurations.latest().configuration.voters];
  }

  /**
   * Adds a voter after it has caught up. This and the other membership methods run on the leader,
   * take addresses as `host:port[:index]`, and resolve when the change is committed.
   *
   * @throws RaftError EINVAL for an invalid address; EPERM if this node is not the leader; EBUSY
   *   during another change or before a new leader's first commit; ECATCHUP; EINVAL if the peer
   *   cannot read the group's format version.
   */
  async addPeer(peer: string, guard?: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'addVoter', peer: toPeerId(peer) } });
  }

  /** Removes a voter, which may be the leader itself. See `addPeer` for the errors. */
  async removePeer(peer: string, guard?: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'removeVoter', peer: toPeerId(peer) } });
  }

  /** Replaces the set of voters in one change. See `addPeer` for the errors. */
  async changePeers(voters: Iterable<string>, guard?: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'changeVoters', voters: toPeerIds(voters) } });
  }

  /** Adds a learner: a member that receives all entries, but does not count towards a majority. */
  async addLearner(peer: string, guard?: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'addLearner', peer: toPeerId(peer) } });
  }

  /** Removes a learner. See `addPeer` for the errors. */
  async removeLearner(peer: string, guard?: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'removeLearner', peer: toPeerId(peer) } });
  }

  /** Makes a learner a voter. See `addPeer` for the errors. */
  async promoteLearner(peer: string, guard?: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'promoteLearner', peer: toPeerId(peer) } });
  }

  /** Commits `guard.fence`, so that later membership changes with a lower `fence` are rejected. */
  claimOperator(guard: ChangeGuard): Promise<MembershipResult> {
    return this.#change({ ...guard, target: { type: 'claimOperator' } });
  }

  /**
   * Sets this node's voters without consensus, to recover a group that has lost its majority for
   * good. **Acknowledged writes can be lost.** If the other members still run, two groups can
   * result.
   */
  async resetPeers(voters: Iterable<string>): Promise<void> {
    await resetPeers(this.#healthyEngine(), toPeerIds(voters));
  }

  /**
   * Starts a planned reset: a recovery from a lost majority that can be undone. Call it on each
   * surviving member. It isolates the member and copies its data, until `commitReset` or
   * `undoReset`.
   *
   * @throws RaftError EINVAL for an invalid plan; ESTALE if the disk has changed since the plan;
   * EPERM if the group still has a majority; EBUSY during another reset; EIO or ENOSPC from the
   * disk.
   */
  async prepareReset(plan: ResetPlan): Promise<void> {
    const engine = this.#healthyEngine();
    await this.#preparation.run(plan.planHash, () => prepareReset(engine, plan));
  }

  /**
   * Phase two of a planned reset: switches the disk to the new lineage. The group serves reads as
   * soon as it elects a leader.
   *
   * @throws RaftError ENOENT if the plan is not prepared on this member.
   */
  async commitReset(planHash: string): Promise<void> {
    await this.#preparation.ended();
    await commitReset(this.#healthyEngine(), planHash);
  }

  /**
   * Makes a committed reset final, and accepts writes again.
   *
   * @throws RaftError ENOENT if the plan is not committed here; EPERM if it is being undone.
   */
  async reopenReset(planHash: string): Promise<void> {
    await reopenReset(this.#healthyEngine(), planHash);
  }

  /**
   * Isolates this member so that its committed reset can be undone.
   *
   * @throws RaftError ENOENT if the plan is not committed here; EPERM after `reopenReset`.
   */
  async closeReset(planHash: string): Promise<void> {
    await closeReset(this.#healthyEngine(), planHash);
  }

  /**
   * Undoes a planned reset, immediately (`undone`) or when you restart the node (`atRestart`).
   *
   * @throws RaftError ENOENT for an unknown plan; EPERM if it needs `closeReset` first, or is
   * final.
   */
  async undoReset(planHash: string): Promise<'undone' | 'atRestart'> {
    await this.#preparation.ended();
    return undoReset(this.#healthyEngine(), planHash);
  }

  /**
   * Verifies the log and the snapshot. Returns a description of the corruption, or ''.
   *
   * @throws RaftError EAGAIN if no file descriptor is free.
   */
  async verifyDisk(): Promise<string> {
    return this.#runningEngine().verifyDisk();
  }

  /**
   * Makes an empty disk the only voter of a new group in the cluster `clusterId`, and resolves once
   * that is committed. Idempotent; a retry completes an interrupted bootstrap.
   *
   * @throws RaftError EINVAL for an empty ID or if initial voters are set; EEXIST if the disk
   * belongs to a group or to another cluster; EBUSY while a leader is adding the node.
   */
  async bootstrap(clusterId: string): Promise<void> {
    await bootstrap(this.#servingEngine(), clusterId);
  }

  /**
   * Saves a snapshot. Succeeds without saving if nothing was applied since the last one. Unlike
   * braft, it first waits for a scheduled snapshot, whose time the caller cannot know.
   *
   * @throws RaftError EBUSY while a snapshot is being installed, or saved on request or for a repair.
   */
  async snapshot(): Promise<void> {
    const scheduled = this.#servingEngine().scheduledSave();
    if (scheduled !== undefined) await scheduled;
    await this.#servingEngine().saveRequestedSnapshot();
  }

  /** Makes this node start an election now, even if the leader is healthy (braft vote). */
  async vote(electionTimeoutMs: number): Promise<void> {
    const engine = this.#servingEngine();
    await engine.request({ type: 'campaign', electionTimeoutMs });
  }

  /** Sets the election timeout. Without `clockDriftMaxMs`, the sum of the two stays the same. */
  async resetElectionTimeoutMs(electionTimeoutMs: number, clockDriftMaxMs?: number): Promise<void> {
    const engine = this.#servingEngine();
    const { timing } = engine.state;
    const sum = timing.electionTimeoutMs + timing.clockDriftMaxMs;
    const drift = clockDriftMaxMs ?? sum - electionTimeoutMs;
    if (electionTimeoutMs <= 0 || drift < 0) {
      const text = `the election timeout must be between 1 and ${sum} ms`;
      throw new RaftError('EINVAL', text);
    }
    const now = engine.now();
    engine.driver.submit({ type: 'setTiming', now, electionTimeoutMs, clockDriftMaxMs: drift });
    await Promise.resolve();
  }

  /** Resolves when the transfer has started. 'any' selects the most up-to-date follower. */
  async transferLeadershipTo(target: string): Promise<void> {
    const engine = this.#servingEngine();
    const to = target === 'any' ? undefined : toPeerId(target);
    await engine.request({ type: 'transferLeadership', target: to });
  }

  /** Returns the first applied data entry at or after `index`. */
  async readCommittedUserLog(index: number): Promise<{ index: LogIndex; data: Uint8Array }> {
    const engine = this.#runningEngine();
    if (!Number.isSafeInteger(index) || index <= 0) {
      throw new RaftError('EINVAL', 'the index must be a positive integer');
    }
    const end = engine.fsm.appliedIndex();
    let from = LogIndex(index);
    while (from <= end) {
      const entries = await engine.entries(from, { to: end, bytesMax: SCAN_BYTES_MAX });
      const last = entries?.at(-1);
      if (entries === undefined || last === undefined) {
        throw new RaftError('ELOGDELETED', `the log at index ${from} was compacted`);
      }
      const found = entries.find((entry) => entry.kind === 'data');
      if (found?.kind === 'data') return { index: found.id.index, data: found.data };
      from = LogIndex(last.id.index + 1);
    }
    throw new RaftError('ENOMOREUSERLOG', `no user log from index ${index} on`);
  }

  /** Returns the node's role, log positions, members and problems, for monitoring. */
  status(): NodeStatus {
    const engine = this.#runningEngine();
    const { storage } = engine;
    return nodeStatus(engine.state, {
      lifecycle: this.#effectiveLifecycle(engine),
      identity: storage.identity.current(),
      now: engine.now(),
      applyingIndex: engine.fsm.activity() === 'applying' ? engine.fsm.appliedIndex() + 1 : 0,
      pendingIndex: engine.pending.firstIndex(),
      pendingTasks: engine.pending.size(),
      diskIndex: storage.log.durableIndex(),
      diskFull: engine.space.isFull(),
      snapshotActivity: engine.snapshots.activity(),
      snapshotTimerMs: engine.snapshotSchedule.remainingMs(),
      snapshotIntervalMs: engine.snapshotSchedule.intervalMs(),
      rejectedMessages: engine.messages.rejections,
      problems: engine.problems.list(),
    });
  }

  /**
   * Returns the group's format version and the members that keep it below `desired`, which is this
   * node's `formatVersionMax` by default.
   */
  formatStatus(desired?: number): FormatStatus {
    if (this.#engine === undefined) throw new RaftError('EPERM', 'Node is down');
    return formatStatus(this.#engine.state, desired);
  }

  /**
   * Returns the cluster, lineage and incarnation of this disk. A superseded disk reports the
   * lineage that replaced it, and its incarnation in `superseded`.
   */
  origin(): Origin & { readonly incarnation: string; readonly superseded?: string } {
    const identity = this.#options?.storage.identity.current();
    if (identity === undefined) return { clusterId: '', lineage: '', incarnation: '' };
    const { clusterId, lineage = '', supersededBy, incarnation } = identity;
    if (supersededBy === undefined) return { clusterId, lineage, incarnation };
    return { clusterId, lineage: supersededBy, incarnation: '', superseded: incarnation };
  }

  /** Returns the last entry of this node's log, which may be neither durable nor committed. */
  lastLogId(): LogId {
    return this.#engine?.state.log.lastId() ?? { term: Term(0), index: LogIndex(0) };
  }

  /**
   * Returns the last entry that this node knows to be committed. Undefined without a lineage, and
   * while a planned reset can still be rolled back.
   */
  commitPosition(): CommitPosition | undefined {
    const engine = this.#engine;
    return engine && commitPositionOf(engine.state, engine.identity());
  }

  /**
   * Whether `position` belongs to this node's lineage but is not among the entries that it knows to
   * be committed. After `readIndex`, that means that the group has lost the entry. False if the
   * entry is too old to tell.
   */
  lacksPosition(position: CommitPosition): boolean {
    const engine = this.#engine;
    return engine === undefined || lacksPosition(engine.state, engine.identity(), position);
  }

  /** Describes what this process has observed of its log. Undefined while the node is down. */
  logContinuity(): LogContinuity | undefined {
    return this.#engine && logContinuity(this.#engine.state);
  }

  /** Makes this node read-only. `apply` fails with EREADONLY if the leader or a majority is. */
  enterReadonlyMode(): Promise<void> {
    return this.#setReadonly(true);
  }

  /** Reverses `enterReadonlyMode`. */
  leaveReadonlyMode(): Promise<void> {
    return this.#setReadonly(false);
  }

  /** Whether this node is read-only, or leads a group whose majority is. */
  readonly(): boolean {
    const engine = this.#engine;
    return engine !== undefined && isReadonly(engine.state);
  }

  /**
   * Throws if `shutdown` was called, and closed the storage, while `init` was waiting for the disk.
   */
  #requireStarting(): void {
    if (this.#lifecycle !== 'uninitialized') {
      throw new RaftError('EPERM', 'the node was shut down during startup');
    }
  }

  async #stop(): Promise<void> {
    const engine = this.#engine;
    this.#lifecycle = 'shutting';
    if (engine !== undefined) await engine.stop();
    this.#unregister();
    await this.#options?.storage.close();
    this.#lifecycle = 'shutdown';
  }

  #receiver(engine: NodeEngine<Context>): Receiver {
    return {
      receive: (message) => engine.messages.receive(message),
      rejected: (rejection) => {
        engine.messages.handleRejection(rejection);
      },
      unreachable: (peer) => {
        engine.driver.submit({ type: 'peerUnreachable', peer });
      },
      follows: (peer) => engine.state.role.type === 'follower' && engine.state.leader === peer,
      disconnected: (peer) => {
        engine.driver.submit({ type: 'peerDisconnected', peer });
      },
      announced: (peer, announcement) => {
        engine.announced(peer, announcement);
      },
      openCopy: (copyId, reader) =>
        engine.snapshots.copySource(
          copyId,
          reader,
          (peer) => this.#lifecycle === 'active' && commitsWaitFor(this.status(), peer),
        ),
    };
  }

  async #change(change: MembershipChange): Promise<MembershipResult> {
    const engine = this.#servingEngine();
    const readOnly = readOnlyError(engine.identity());
    if (readOnly !== undefined) throw readOnly;
    const { oldVoters = [], newVoters = [] } = await engine.request<Partial<MembershipResult>>({
      type: 'changeMembership',
      change,
    });
    return { oldVoters, newVoters };
  }

  async #setReadonly(readonly: boolean): Promise<void> {
    const engine = this.#servingEngine();
    engine.driver.submit({ type: 'setReadonly', now: engine.now(), readonly });
    await Promise.resolve();
  }

  readonly #flushProposals = (): void => {
    const proposals = this.#proposals;
    this.#proposals = [];
    const engine = this.#engine;
    if (engine === undefined || proposals.length === 0) return;
    const admitted = engine.space.admit(proposals, ({ requestId }, error) => {
      engine.pending.reject(requestId, error);
    });
    engine.driver.submit({ type: 'propose', now: engine.now(), proposals: admitted });
  };

  /**
   * Followers can commit without the leader's disk. If that disk falls far behind, proposals wait
   * for it as pending tasks, so that unwritten entries cannot exhaust the memory.
   */
  #flushSoon(engine: NodeEngine<Context>, firstBytes: number): void {
    if (engine.persist.isFarBehind() && engine.state.role.type === 'leader') {
      void engine.waitForDisk().then(this.#flushProposals);
    } else if (firstBytes > SAME_TURN_BYTES_MAX) {
      this.#options?.clock.afterPendingInput(this.#flushProposals);
    } else {
      queueMicrotask(this.#flushProposals);
    }
  }

  #rejectionFor(engine: NodeEngine<Context>, task: Task<Context>): RaftError | undefined {
    // JavaScript callers can pass anything, and a string would be replicated as zeros.
    if (!isUint8Array(task.data)) {
      const advice = 'call apply({ data }) with a Uint8Array, such as Buffer.from(text)';
      return new RaftError('EINVAL', `the task's data is not bytes; ${advice}`);
    }
    const closed = unavailableError(engine) ?? readOnlyError(engine.identity());
    if (closed !== undefined) return closed;
    if (!engine.pending.isFull(task.data.length)) return undefined;
    return new RaftError('EBUSY', 'too many tasks are waiting to be applied; try again later');
  }

  #effectiveLifecycle(engine: NodeEngine<Context>): NodeFacts['lifecycle'] {
    if (this.#lifecycle === 'shutting' || this.#lifecycle === 'shutdown') return this.#lifecycle;
    if (engine.failure() !== undefined) return 'error';
    const closedReason = closedReasonOf(engine.identity());
    return closedReason === undefined || closedReason.type === 'prepared'
      ? 'active'
      : closedReason.type;
  }

  #runningEngine(): NodeEngine<Context> {
    if (this.#engine !== undefined && this.#lifecycle === 'active') return this.#engine;
    throw new RaftError('EPERM', 'Node is down');
  }

  /**
   * Returns the engine.
   *
   * @throws RaftError if the node has failed or its disk is closed.
   */
  #servingEngine(): NodeEngine<Context> {
    const engine = this.#runningEngine();
    const rejection = unavailableError(engine);
    if (rejection !== undefined) throw rejection;
    return engine;
  }

  /**
   * Returns the engine even if the disk is closed.
   *
   * @throws RaftError EPERM if the node has failed.
   */
  #healthyEngine(): NodeEngine<Context> {
    const engine = this.#runningEngine();
    const failure = engine.failure();
    if (failure !== undefined) throw failedError(failure);
    return engine;
  }
}

function unavailableError<Context>(engine: NodeEngine<Context>): RaftError | undefined {
  const failure = engine.failure();
  return failure === undefined ? engine.closedError() : failedError(failure);
}

function toPeerIds(addresses: Iterable<string>): ReadonlySet<PeerId> {
  return new Set([...addresses].map((address) => toPeerId(address)));
}

function rejectDown(): Promise<never> {
  return Promise.reject(new RaftError('EPERM', 'Node is down'));
}

function failedError({ error }: NodeError): RaftError {
  return new RaftError('EPERM', `the node is in state ERROR: ${error.message}`, { cause: error });
}
