import { unreachable } from '../core/assert.ts';
import { tooOldMessage } from '../core/format-version.ts';
import type { Effect, HistoryConflict, RoleChanged } from '../core/effect.ts';
import type { LogEntry } from '../core/entry.ts';
import type { Event, RequestId } from '../core/event.ts';
import { LogIndex, Term, type MonotonicMs, type PeerId } from '../../../common/model/ids.ts';
import { isLeaseValid } from '../core/observe.ts';
import { createPrng } from '../core/prng.ts';
import type { Recovered } from '../core/recovered.ts';
import type { Rejection } from '../../../common/model/rejection.ts';
import { createState, type RaftState } from '../core/state.ts';
import { step } from '../core/step.ts';
import { asRaftError, RaftError, type RaftErrorCode } from '../../../common/model/error.ts';
import type { LogRange } from '../storage/log/log-storage.ts';
import type { PeerAnnouncement } from '../transport/transport.ts';
import { closedError, closedReasonOf, conflictMessage } from './closed-disk.ts';
import { CommitRecorder } from './commit-recorder.ts';
import { coreOptionsOf, resolveLimits } from './defaults.ts';
import { DiskSpace } from './health/disk-space.ts';
import { Driver } from './driver.ts';
import { EarlyCompaction } from './health/early-compaction.ts';
import { FsmCaller } from './fsm-caller.ts';
import { shortenPersistedLease } from './follower-lease.ts';
import { HealthMonitor } from './health/health-monitor.ts';
import type { NodeOptions } from './node-options.ts';
import { PeerMessages } from './peer-messages.ts';
import { PendingRequests, PendingTasks } from './pending.ts';
import { PersistQueue } from './persist-queue.ts';
import { Problems } from './health/problems.ts';
import { ReadRequests } from './read-requests.ts';
import { Scrubber } from './health/scrubber.ts';
import { SnapshotExecutor } from './snapshot/executor.ts';
import { SnapshotSchedule } from './snapshot/schedule.ts';
import type { NodeError } from './state-machine.ts';
import { VoterProbes } from './health/voter-probes.ts';
import type { NodeContext } from './node-context.ts';
import { verifyDisk } from './verify-disk.ts';
import type { Identity } from '../storage/meta/identity-storage.ts';
import type { NodeStorage } from '../storage/node-storage.ts';

/** An event that the core responds to, without its time and request ID. */
type RequestEvent<E = Event> = E extends { requestId: RequestId }
  ? Omit<E, 'now' | 'requestId'>
  : never;

/**
 * Connects the components of a running node: core, driver, storage, state machine, reads and
 * snapshots. `Node` is the public API on top of it.
 */
export class NodeEngine<Context> {
  readonly state: RaftState;
  readonly storage: NodeStorage;
  readonly driver: Driver;
  readonly persist: PersistQueue;
  readonly fsm: FsmCaller<Context>;
  readonly pending: PendingTasks<Context>;
  readonly requests = new PendingRequests(() => this.newRequestId());
  readonly reads: ReadRequests;
  readonly snapshots: SnapshotExecutor;
  readonly snapshotSchedule: SnapshotSchedule;
  readonly space: DiskSpace;
  readonly #scrubber: Scrubber | undefined;
  readonly messages: PeerMessages;
  readonly problems: Problems;
  readonly #options: NodeOptions<Context>;
  readonly #group: string;
  readonly #commits: CommitRecorder;
  readonly #health: HealthMonitor;
  readonly #probes: VoterProbes;
  #scheduledSave: Promise<void> | undefined;
  #lastRequestId = 0;
  #becomingVoter: { readonly requestId: RequestId; readonly promise: Promise<unknown> } | undefined;
  #failure: NodeError | undefined;
  #endWaitForDisk: (() => void) | undefined;
  #stopping = false;
  #startedAt: MonotonicMs | undefined;
  /** The term of the last known leader, which may be older than the current one. */
  #followedTerm = Term(0);

  constructor(group: string, peer: PeerId, options: NodeOptions<Context>, recovered: Recovered) {
    this.#group = group;
    this.#options = options;
    const { storage, clock, stateMachine } = options;
    this.storage = storage;
    const limits = resolveLimits(options);
    this.problems = options.problems ?? new Problems(clock);
    const { incarnation } = storage.identity.current();
    this.state = createState(coreOptionsOf(options, { peer, incarnation }), recovered);
    this.pending = new PendingTasks({
      tasksMax: limits.pendingTasksMax,
      bytesMax: limits.pendingBytesMax,
    });
    this.#commits = new CommitRecorder(this.state, storage.log);
    this.driver = new Driver({
      state: this.state,
      step: options.step ?? step,
      clock,
      execute: (effect) => {
        this.#execute(effect);
      },
      send: (messages, immediately) => {
        this.messages.send(messages, immediately);
      },
      onTick: (lateByMs) => {
        this.fsm.resume();
        this.#commits.tick();
        this.#health.check(lateByMs, this.fsm.isBlocked());
        this.#probes.tick();
      },
      onFault: (error) => {
        this.fail({ type: 'log', error: asRaftError(error) });
      },
    });
    this.persist = new PersistQueue({
      log: storage.log,
      meta: storage.meta,
      snapshots: storage.snapshots,
      lineage: () => storage.identity.current().lineage,
      onDurable: (durable, thenSend) => {
        this.driver.sendNow(thenSend);
        this.driver.submit({ ...durable, type: 'persisted' });
        this.space.logged();
        if (thenSend.length > 0) clock.afterPendingInput(this.fsm.resume);
      },
      onFailure: (error) => {
        this.fail(error);
      },
    });
    const context = this.#createContext();
    this.fsm = new FsmCaller(
      {
        stateMachine,
        pending: this.pending,
        clock,
        entries: (from, limits) => this.entries(from, { ...limits, dataOnly: true }),
        onApplied: (index) => {
          this.driver.submit({ type: 'applied', index });
          this.reads.applied();
        },
        onError: context.fail,
      },
      this.state.appliedIndex,
    );
    this.reads = new ReadRequests({
      now: () => clock.now(),
      newRequestId: () => this.newRequestId(),
      submit: context.submit,
      appliedIndex: () => this.fsm.appliedIndex(),
      isLeaseValid: () => isLeaseValid(this.state, clock.now()),
    });
    this.messages = this.#createMessages(context);
    this.snapshots = new SnapshotExecutor({ ...options, ...context, fsm: this.fsm });
    const saver = {
      snapshotBytes: () => stateMachine.snapshotBytes?.() ?? 0,
      canSave: () => this.snapshots.activity() === 'idle',
      save: () =>
        (this.#scheduledSave ??= this.#saveScheduledSnapshot().finally(() => {
          this.#scheduledSave = undefined;
        })),
    };
    const compaction = new EarlyCompaction({ ...context, ...saver, space: storage.log.space });
    this.space = new DiskSpace({ ...context, ...saver, compaction, log: storage.log });
    const snapshotIndex = () => this.state.snapshot?.lastIncluded.index ?? 0;
    this.snapshotSchedule = new SnapshotSchedule({ ...saver, clock, limits, snapshotIndex });
    this.#health = new HealthMonitor(context);
    const scrubbing = { intervalMs: limits.scrubIntervalMs, save: () => this.#saveSnapshot() };
    this.#scrubber =
      storage.scrub && new Scrubber({ ...context, ...scrubbing, scrub: storage.scrub });
    this.#probes = new VoterProbes(this.state, this.driver);
  }

  /** Starts the timers, unless the disk is superseded or being rolled back. */
  start(): void {
    this.#reportConflict();
    if (this.#isClosedUntilRestart()) {
      this.close();
      return;
    }
    this.#startedAt = this.now();
    this.driver.start();
    this.#scrubber?.start();
    this.snapshotSchedule.start(createPrng(this.#options.seed));
    this.space.start();
  }

  now(): MonotonicMs {
    return this.#options.clock.now();
  }

  identity(): Identity {
    return this.storage.identity.current();
  }

  /** Implements `Node.verifyDisk`. */
  verifyDisk(): Promise<string> {
    const entries = { first: this.state.log.firstIndex(), last: this.state.durableIndex };
    return verifyDisk(this.storage, entries, this.#options.stateMachine);
  }

  newRequestId(): RequestId {
    return ++this.#lastRequestId;
  }

  /** Submits a request to the core. The promise settles with the core's response. */
  request<Result>(event: RequestEvent): Promise<Result> {
    const { requestId, promise } = this.requests.open<Result>();
    this.driver.submit({ ...event, now: this.now(), requestId });
    return promise;
  }

  failure(): NodeError | undefined {
    return this.#failure;
  }

  /** Stops leading, voting and serving requests until the next restart. */
  close(): void {
    this.driver.stop({ type: 'resign', now: this.now(), wakeSuccessor: false });
    this.snapshotSchedule.stop();
    this.space.stop();
    const error = this.closedError();
    if (error !== undefined) this.#failPending(error.message, error.code);
  }

  /** The error for requests while the disk is closed, or undefined if it is open. */
  closedError(): RaftError | undefined {
    const closedReason = closedReasonOf(this.identity());
    return closedReason === undefined ? undefined : closedError(closedReason);
  }

  #isClosedUntilRestart(): boolean {
    const closedReason = closedReasonOf(this.identity());
    return closedReason?.type === 'superseded' || closedReason?.type === 'closed';
  }

  /** Resolves once a committed configuration of the log has this node as a voter. */
  async committedAsVoter(): Promise<void> {
    if (this.#isCommittedVoter()) return;
    this.#becomingVoter ??= this.requests.open<unknown>();
    await this.#becomingVoter.promise;
  }

  /** Resolves when all queued writes are durable or leadership is lost. Supports one waiter. */
  waitForDisk(): Promise<void> {
    return new Promise((resolve) => {
      this.#endWaitForDisk = resolve;
      void this.persist.drain().then(resolve);
    });
  }

  #isCommittedVoter(): boolean {
    const { configurations, commitIndex, options } = this.state;
    const { index, configuration } = configurations.committedStable(commitIndex);
    return index > 0 && configuration.voters.has(options.id);
  }

  #committed(index: LogIndex): void {
    this.#commits.committed();
    // The leader waits for a follower's acknowledgement, which applying would delay. So that a slow
    // disk delays no read, each read and each tick resumes applying too.
    const owesAcknowledgement =
      this.state.role.type !== 'leader' && this.persist.backlogBytes() > 0;
    if (owesAcknowledgement) this.fsm.commitLater(index);
    else this.fsm.commit(index);
    if (this.#becomingVoter === undefined || !this.#isCommittedVoter()) return;
    this.requests.resolve(this.#becomingVoter.requestId, undefined);
    this.#becomingVoter = undefined;
  }

  /** Records the incarnation and supported formats that a peer sent in its handshake. */
  announced(peer: PeerId, announcement: PeerAnnouncement): void {
    const { incarnation, formatVersionMax } = announcement;
    this.messages.recordIncarnation(peer, incarnation);
    if (!this.messages.mayRemember(this.state.announcedFormats, peer)) return;
    const isKnown = this.state.announcedFormats.get(peer)?.formatVersionMax === formatVersionMax;
    this.driver.submit({ type: 'peerAnnounced', peer, ...announcement });
    if (formatVersionMax < this.state.options.formatVersionMin) {
      // A rejected handshake is repeated several times per second.
      if (!isKnown) this.#options.logger.warn(tooOldMessage(this.state, peer, formatVersionMax));
      return;
    }
    const { formatVersion } = this.state.configurations.latest();
    if (formatVersionMax >= formatVersion) return;
    this.#options.logger.warn(
      `${peer} supports format version ${formatVersionMax}, but the group writes version ` +
        `${formatVersion}, so it gets no entries: upgrade it`,
    );
  }

  /** Stops the node permanently and fails all pending requests (braft on_error). */
  fail(error: NodeError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    const { logger } = this.#options;
    logger.error('the node failed and is stopping', {
      type: error.type,
      message: error.error.message,
    });
    this.driver.stop({ type: 'resign', now: this.now(), wakeSuccessor: true });
    this.snapshotSchedule.stop();
    this.space.stop();
    this.#scrubber?.stop();
    this.#failPending(`the node failed: ${error.error.message}`, 'EBADNODE');
    this.fsm.fail(error);
  }

  /** Shuts down gracefully: transfers leadership, fails pending requests and drains the queues. */
  async stop(): Promise<void> {
    this.driver.stop({ type: 'resign', now: this.now(), wakeSuccessor: true });
    this.#stopping = true;
    this.snapshotSchedule.stop();
    this.space.stop();
    this.#scrubber?.stop();
    this.#failPending('Node is down', 'EPERM');
    await this.persist.drain();
    if (this.#failure === undefined) this.#commits.finish();
    await this.snapshots.stop();
    const last = this.fsm.shutdown();
    await this.snapshots.settled();
    await last;
    await this.#scrubber?.settled();
    // A snapshot that finished meanwhile may have queued a log compaction.
    await this.persist.drain();
    const { identity } = this.storage;
    const ranMs = this.now() - (this.#startedAt ?? this.now());
    await shortenPersistedLease(this.state.options, identity, ranMs);
  }

  /** The scheduled snapshot that is being saved, if any. It never rejects. */
  scheduledSave(): Promise<void> | undefined {
    return this.#scheduledSave;
  }

  /** Saves a snapshot on request. If the newest one is up to date, verifies it instead. */
  async saveRequestedSnapshot(): Promise<void> {
    const before = this.state.snapshot;
    await this.#saveSnapshot();
    if (this.state.snapshot === before) await this.#scrubber?.checkSnapshot();
  }

  #saveSnapshot(): Promise<void> {
    return this.space.saveSnapshot(() => this.snapshots.save());
  }

  /** Saves a scheduled snapshot. Failures are at most logged, because the schedule retries. */
  async #saveScheduledSnapshot(): Promise<void> {
    // A closed disk must stay as the recovery plan observed it.
    if (this.closedError() !== undefined) return;
    await this.#saveSnapshot().catch((error: unknown) => {
      const { code, message } = asRaftError(error);
      // These are expected; ESTALE means that a newer snapshot was installed meanwhile.
      if (['EBUSY', 'EPERM', 'EINVAL', 'ESTALE'].includes(code)) return;
      const fields = { group: this.#group, code, message };
      this.#options.logger.warn('cannot save a snapshot', fields);
    });
  }

  #createContext(): NodeContext {
    const { storage, stateMachine, clock, logger } = this.#options;
    return {
      group: this.#group,
      state: this.state,
      clock,
      logger,
      problems: this.problems,
      storage,
      stateMachine,
      persist: this.persist,
      submit: this.driver.submit.bind(this.driver),
      fail: this.fail.bind(this),
      mayWrite: () => this.closedError() === undefined,
      transferLeadership: (target) => {
        this.request({ type: 'transferLeadership', target }).catch(() => undefined);
      },
    };
  }

  #createMessages(context: NodeContext): PeerMessages {
    return new PeerMessages({
      ...context,
      identity: this.storage.identity,
      transport: this.#options.transport,
      isActive: () => this.#failure === undefined && !this.#stopping,
      deliver: (message) => {
        if (this.#probes.takeResponse(message)) return;
        if (!this.space.admits(message)) return;
        if (message.type === 'installSnapshotResponse') this.snapshots.responded(message);
        this.driver.submit({ type: 'message', now: this.now(), message });
      },
      close: () => {
        this.close();
      },
    });
  }

  /** Reads at least the entry at `from`, from memory or disk; undefined if it was compacted. */
  entries(
    from: LogIndex,
    limits: Omit<LogRange, 'from'>,
  ): readonly LogEntry[] | Promise<readonly LogEntry[] | undefined> {
    const recent = this.state.log.slice(from, limits.to);
    if (recent !== undefined) return recent;
    // Past the durable index, the disk may still hold entries that are about to be truncated.
    const to = LogIndex(Math.min(limits.to, this.state.durableIndex));
    return this.storage.log.read({ ...limits, from, to });
  }

  #execute(effect: Exclude<Effect, { type: 'send' }>): void {
    switch (effect.type) {
      case 'persist':
      case 'install':
        return this.#makeDurable(effect);
      case 'compact':
        return this.persist.compact(effect.firstKept);
      case 'commit':
        return this.#committed(effect.index);
      case 'fetch':
        return this.#fetch(effect);
      case 'proposed':
        return this.pending.proposed(effect.requestId, effect.id);
      case 'readReady':
        this.fsm.resume();
        return this.reads.ready(effect.requestId, effect);
      case 'rejected':
        return this.#rejectRequest(effect.requestId, effect.rejection);
      case 'done':
        return this.requests.resolve(effect.requestId, effect);
      default:
        return this.#executeOther(effect);
    }
  }

  #executeOther(
    effect: Extract<
      Effect,
      {
        type:
          | 'sendSnapshot'
          | 'downloadSnapshot'
          | 'roleChanged'
          | 'configurationChanged'
          | 'logRegressed'
          | 'historyConflict'
          | 'note';
      }
    >,
  ): void {
    switch (effect.type) {
      case 'sendSnapshot':
        return this.#offerSnapshot(effect);
      case 'downloadSnapshot':
        return void this.snapshots.download(effect);
      case 'roleChanged':
        return this.#roleChanged(effect);
      case 'configurationChanged':
        return this.#bindDisk();
      case 'logRegressed':
        return this.#health.regressed(effect);
      case 'historyConflict':
        return this.#isolate(effect);
      case 'note':
        return this.#options.logger[effect.level](effect.message, effect.fields);
      default:
        return unreachable(effect);
    }
  }

  #makeDurable(effect: Extract<Effect, { type: 'persist' | 'install' }>): void {
    const durable = { lastLog: this.state.log.lastId(), hardState: this.state.hardState };
    this.persist.push(effect, durable);
    if (effect.type === 'install') {
      void this.snapshots.load(effect.meta, this.persist.drain());
    } else {
      this.#countLogBytes(effect.write.entries);
    }
  }

  #countLogBytes(entries: readonly LogEntry[]): void {
    let bytes = 0;
    for (const entry of entries) if (entry.kind === 'data') bytes += entry.data.length;
    this.snapshotSchedule.logged(bytes);
  }

  #fetch({ peer, from, to, bytesMax }: Extract<Effect, { type: 'fetch' }>): void {
    Promise.resolve(this.entries(from, { to, bytesMax })).then(
      (entries) => {
        this.driver.submit({ type: 'fetched', peer, entries });
      },
      (error: unknown) => {
        this.#fetchFailed(peer, from, asRaftError(error));
      },
    );
  }

  /** A snapshot can replace unreadable entries only if they have been applied. */
  #fetchFailed(peer: PeerId, from: LogIndex, error: RaftError): void {
    const { storage, stateMachine } = this.#options;
    const canSave = storage.snapshots !== undefined && stateMachine.onSnapshotSave !== undefined;
    if (this.#scrubber === undefined || !canSave || from > this.fsm.appliedIndex()) {
      this.fail({ type: 'log', error });
      return;
    }
    this.#scrubber.logUnreadable(from, error);
    this.driver.submit({ type: 'fetched', peer, entries: undefined });
  }

  #offerSnapshot(effect: Extract<Effect, { type: 'sendSnapshot' }>): void {
    const { id: from, incarnation: fromIncarnation } = this.state.options;
    const { to, toIncarnation, term } = effect;
    if (this.#scrubber?.mayOfferSnapshot() === false) {
      this.driver.submit({ type: 'snapshotSendFailed', peer: to });
      return;
    }
    this.snapshots
      .offer({ term, from, fromIncarnation, to, toIncarnation }, (request) => {
        this.driver.sendNow([request]);
      })
      .catch((error: unknown) => {
        this.fail({ type: 'snapshot', error: asRaftError(error) });
      });
  }

  #rejectRequest(requestId: RequestId, rejection: Rejection): void {
    const error = RaftError.from(rejection);
    if (this.pending.reject(requestId, error) || this.reads.reject(requestId, error)) return;
    this.requests.reject(requestId, error);
  }

  #roleChanged(change: RoleChanged): void {
    const { role, previousRole, term, leader, previousLeader, startIndex } = change;
    const { id } = this.state.options;
    const reason = RaftError.from(change.reason);
    this.#options.logger.info(`${previousRole} -> ${role}`, {
      group: this.#group,
      term,
      leader,
      reason: reason.message,
    });
    const ledBefore = previousRole === 'leader';
    if (ledBefore && role !== 'leader') this.fsm.leaderStop(reason);
    const isLeading = role === 'leader' || role === 'transferring';
    if ((ledBefore || previousRole === 'transferring') && !isLeading) this.#leadershipLost();
    if (previousLeader !== leader) {
      const follows = (peer: PeerId | undefined): peer is PeerId =>
        peer !== undefined && peer !== id;
      if (follows(previousLeader)) {
        this.fsm.stopFollowing({ leader: previousLeader, term: this.#followedTerm, reason });
      }
      if (follows(leader)) this.fsm.startFollowing({ leader, term, reason });
    }
    this.#followedTerm = term;
    if (role === 'leader' && startIndex !== undefined) this.fsm.leaderStart(startIndex, term);
  }

  #leadershipLost(): void {
    this.#endWaitForDisk?.();
    const { leader, commitIndex } = this.state;
    const text = 'leader stepped down';
    this.pending.failAbove(
      commitIndex,
      new RaftError('EPERM', text, { outcome: 'unknown', leader }),
    );
    this.reads.failAbove(commitIndex, new RaftError('EPERM', text, { leader }));
  }

  /** Durably closes the disk, so that no leader can replace its entries, also after a restart. */
  #isolate({ leader, term, entry }: HistoryConflict): void {
    this.snapshots.abandonDownload();
    this.driver.submit({ type: 'resign', now: this.now(), wakeSuccessor: false });
    // If another change is in progress, the leader's next message retries this one.
    this.messages
      .changeIdentity({ conflict: { leader, term, entry } }, () => {
        this.#reportConflict();
      })
      .catch(() => undefined);
  }

  #reportConflict(): void {
    const { conflict } = this.identity();
    if (conflict === undefined) return;
    const message = conflictMessage(conflict);
    this.problems.raise('HistoryConflict', message);
    this.#options.logger.error(message, { group: this.#group });
  }

  /** Marks the disk as bound once a configuration lists its incarnation. */
  #bindDisk(): void {
    const { identity } = this.storage;
    const { id, incarnation } = this.state.options;
    const { configuration } = this.state.configurations.latest();
    if (identity.current().bound || configuration.incarnations.get(id) !== incarnation) return;
    identity.update({ bound: true }).catch((error: unknown) => {
      this.fail({ type: 'stable', error: asRaftError(error) });
    });
  }

  #failPending(text: string, code: RaftErrorCode): void {
    this.pending.failAll((outcome) => new RaftError(code, text, { outcome }));
    const error = new RaftError(code, text);
    this.reads.failAll(error);
    this.requests.failAll(new RaftError(code, text, { outcome: 'unknown' }));
  }
}
