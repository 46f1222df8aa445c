import type { LogEntry } from '../core/entry.ts';
import { LogIndex, next, type LogId, type Term } from '../../../common/model/ids.ts';
import type { Configuration } from '../core/membership.ts';
import type { SnapshotMeta } from '../core/message.ts';
import { asRaftError, RaftError } from '../../../common/model/error.ts';
import type { SnapshotReader } from '../storage/snapshot/snapshot-storage.ts';
import type { Clock } from '../clock/clock.ts';
import { EntryIterator } from './entry-iterator.ts';
import { Fifo } from './fifo.ts';
import { isThenable, runSteps } from './maybe-async.ts';
import type { PendingTasks } from './pending.ts';
import type {
  CallbackResult,
  LeaderChangeContext,
  NodeError,
  StateMachine,
} from './state-machine.ts';

/** The maximum number of entries applied before yielding to the event loop. */
const APPLY_ENTRIES_MAX = 1_024;
const READ_BYTES_MAX = 1_048_576;

type DataEntry = Extract<LogEntry, { kind: 'data' }>;

export type FsmDependencies<Context> = {
  readonly stateMachine: StateMachine<Context>;
  readonly pending: PendingTasks<Context>;
  readonly clock: Clock;
  /** Reads committed entries from memory or disk. Returns at least the entry at `from`. */
  readonly entries: (
    from: LogIndex,
    limits: { readonly to: LogIndex; readonly bytesMax: number },
  ) => readonly LogEntry[] | Promise<readonly LogEntry[] | undefined>;
  readonly onApplied: (index: LogIndex) => void;
  readonly onError: (error: NodeError) => void;
};

/**
 * Calls the state machine's callbacks one at a time, in the order in which the node produced the
 * events (braft FSMCaller).
 */
export class FsmCaller<Context> {
  readonly #deps: FsmDependencies<Context>;
  readonly #tasks = new Fifo<() => unknown>();
  readonly #contextAt = (id: LogId): Context | undefined => this.#deps.pending.contextAt(id);
  /** The commit at the tail of the queue, if any. A later commit is merged into it. */
  #lastCommit: { to: LogIndex } | undefined;
  #busy = false;
  /** A save holds the queue while the storage creates the snapshot's directory. */
  #isStartingSave = false;
  #applied: LogIndex;
  /** The index of the newest snapshot queued for loading. Entries up to it may be deleted. */
  #loadingTo = LogIndex(0);
  /** The index of the last loaded snapshot. */
  #loaded: LogIndex | undefined;
  #error: NodeError | undefined;
  /** Settles when the latest asynchronous callback has finished; undefined while none runs. */
  #runningCallback: Promise<void> | undefined;
  #leaderStart: { readonly index: LogIndex; readonly term: Term } | undefined;
  #activity: 'idle' | 'applying' | 'saving' | 'loading' = 'idle';

  constructor(deps: FsmDependencies<Context>, applied: LogIndex) {
    this.#deps = deps;
    this.#applied = applied;
  }

  appliedIndex(): LogIndex {
    return this.#applied;
  }

  activity(): 'idle' | 'applying' | 'saving' | 'loading' {
    return this.#activity;
  }

  /** Whether entries would wait for a snapshot or other background work of this member. */
  isBlocked(): boolean {
    return this.#isStartingSave || this.#deps.stateMachine.isApplyBlocked?.() === true;
  }

  /** Queues the entries up to `index` for applying. Consecutive commits are merged. */
  commit(index: LogIndex): void {
    this.commitLater(index);
    this.#run();
  }

  /** As `commit`, but an idle caller starts only at `resume` or with the next event. */
  commitLater(index: LogIndex): void {
    if (this.#lastCommit !== undefined) {
      this.#lastCommit.to = index;
      return;
    }
    const commit = { to: index };
    this.#push(() => {
      if (this.#lastCommit === commit) this.#lastCommit = undefined;
      return this.#hasFailed() ? undefined : this.#applyTo(commit.to);
    }, commit);
  }

  readonly resume = (): void => {
    this.#run();
  };

  /** Calls onLeaderStart once the leader's first entry, at `index`, has been applied. */
  leaderStart(index: LogIndex, term: Term): void {
    this.enqueue(() => {
      this.#leaderStart = { index, term };
      return this.#announceLeader();
    });
  }

  leaderStop(reason: RaftError): void {
    this.enqueue(() => {
      this.#leaderStart = undefined;
      return this.#deps.stateMachine.onLeaderStop?.(reason);
    });
  }

  startFollowing(context: LeaderChangeContext): void {
    this.enqueue(() => this.#deps.stateMachine.onStartFollowing?.(context));
  }

  stopFollowing(context: LeaderChangeContext): void {
    this.enqueue(() => this.#deps.stateMachine.onStopFollowing?.(context));
  }

  /** Queues loading a snapshot into the state machine and resolves when it is loaded. */
  load(meta: SnapshotMeta, open: () => Promise<SnapshotReader | undefined>): Promise<void> {
    this.#loadingTo = LogIndex(Math.max(this.#loadingTo, meta.lastIncluded.index));
    return this.#enqueueWaiting(async () => {
      this.#activity = 'loading';
      const reader = await open();
      if (reader === undefined)
        throw new RaftError('ENODATA', 'cannot load the snapshot: it no longer exists');
      try {
        // The node may have failed while the snapshot was being made durable.
        if (this.#error !== undefined) throw this.#error.error;
        await this.#loadFrom(reader);
      } finally {
        await reader.close();
      }
    });
  }

  /**
   * Queues `run` and passes it the applied index. The queue resumes when `run` calls `captured`,
   * after the state machine has captured the state that it will write.
   */
  save(run: (applied: LogIndex, captured: () => void) => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#push(() => {
        if (this.#error !== undefined) {
          reject(this.#error.error);
          return;
        }
        this.#isStartingSave = true;
        return new Promise<void>((captured) => {
          run(this.#applied, captured).then(resolve, reject).finally(captured);
        }).then(() => {
          this.#isStartingSave = false;
        });
      });
      this.#run();
    });
  }

  /** Stops applying entries and calls onError once. */
  fail(error: NodeError): void {
    if (this.#hasFailed()) return;
    this.#error = error;
    const notify = (): void => {
      // Not awaited, so that onError may wait for the node's shutdown. The node has already
      // failed, so a rejection changes nothing.
      Promise.resolve(this.#deps.stateMachine.onError?.(error)).catch(() => undefined);
    };
    if (this.#runningCallback === undefined) notify();
    else this.#track(this.#runningCallback.then(notify));
  }

  /** Calls onShutdown after all queued work. */
  shutdown(): Promise<void> {
    return new Promise((resolve) => {
      this.#push(async () => {
        try {
          // onError is not queued, so it may still be waiting to be called.
          if (this.#runningCallback !== undefined) await this.#runningCallback;
          await this.#deps.stateMachine.onShutdown?.();
        } finally {
          resolve();
        }
      });
      this.#run();
    });
  }

  /** Queues a callback. It is skipped if the node fails first. */
  enqueue(task: () => CallbackResult): void {
    this.#push(() => (this.#hasFailed() ? undefined : this.#track(task())));
    this.#run();
  }

  /** Records an asynchronous callback as running, so that onError cannot overlap it. */
  #track(result: CallbackResult): CallbackResult {
    if (!isThenable(result)) return undefined;
    const promise = Promise.resolve(result);
    const finished = (): void => {
      if (this.#runningCallback === running) this.#runningCallback = undefined;
    };
    const running = promise.then(finished, finished);
    this.#runningCallback = running;
    return promise;
  }

  #push(task: () => unknown, commit?: { to: LogIndex }): void {
    this.#lastCommit = commit;
    this.#tasks.push(task);
  }

  #enqueueWaiting(task: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#push(async () => {
        if (this.#error !== undefined) {
          reject(this.#error.error);
          return;
        }
        await task().then(resolve, reject);
        this.#activity = 'idle';
      });
      this.#run();
    });
  }

  #run(): void {
    if (this.#busy) return;
    this.#busy = true;
    for (let task = this.#tasks.take(); task !== undefined; task = this.#tasks.take()) {
      let outcome: unknown;
      try {
        outcome = task();
      } catch (error) {
        this.#stateMachineFailed(error);
        continue;
      }
      if (!isThenable(outcome)) continue;
      Promise.resolve(outcome)
        .catch((error: unknown) => {
          this.#stateMachineFailed(error);
        })
        .finally(() => {
          this.#busy = false;
          this.#run();
        });
      return;
    }
    this.#busy = false;
  }

  /** Applies up to `committed`. Synchronous in the common case of one batch in memory. */
  #applyTo(committed: LogIndex): void | Promise<void> {
    this.#activity = 'applying';
    const more = this.#applyNext(committed);
    if (more !== false) return this.#applyBacklog(more, committed);
    this.#activity = 'idle';
  }

  /** Uses a loop: recursive awaits would keep every batch in memory until the last one ends. */
  async #applyBacklog(first: true | Promise<boolean>, committed: LogIndex): Promise<void> {
    let more = await first;
    while (more) {
      // Yield, so that a long backlog does not delay heartbeats.
      await new Promise<void>((resolve) => {
        this.#deps.clock.afterPendingInput(resolve);
      });
      more = await this.#applyNext(committed);
    }
    this.#activity = 'idle';
  }

  /** Applies one batch and returns whether more entries may remain. */
  #applyNext(committed: LogIndex): boolean | Promise<boolean> {
    if (this.#applied >= committed || this.#hasFailed()) return false;
    const to = LogIndex(Math.min(committed, this.#applied + APPLY_ENTRIES_MAX));
    const entries = this.#deps.entries(next(this.#applied), { to, bytesMax: READ_BYTES_MAX });
    if (entries instanceof Promise) return this.#applyRead(entries);
    const applying = runSteps(this.#applyEntries(entries));
    if (applying !== undefined) return applying.then(() => this.#applied < committed);
    return this.#applied < committed;
  }

  async #applyRead(reading: Promise<readonly LogEntry[] | undefined>): Promise<boolean> {
    let entries: readonly LogEntry[] | undefined;
    try {
      entries = await reading;
      if (entries === undefined) {
        const at = String(this.#applied + 1);
        throw new RaftError('EIO', `the committed entry at index ${at} is missing`);
      }
    } catch (error) {
      // A snapshot that is queued for loading has replaced this part of the log.
      if (this.#applied < this.#loadingTo) return false;
      this.#deps.onError({ type: 'log', error: asRaftError(error) });
      return false;
    }
    await runSteps(this.#applyEntries(entries));
    return true;
  }

  /** Applies entries in log order. Yields the result of each callback to `runSteps`. */
  *#applyEntries(entries: readonly LogEntry[]): Generator<CallbackResult, void> {
    let run: DataEntry[] = [];
    for (const entry of entries) {
      if (entry.kind === 'data') {
        run.push(entry);
        continue;
      }
      if (!(yield* this.#applyRun(run))) return;
      run = [];
      this.#applied = entry.id.index;
      this.#deps.pending.applied(entry.id);
      if (entry.kind === 'configuration') {
        yield this.#announceConfiguration(entry.configuration.configuration, entry.id.index);
      }
      this.#deps.onApplied(this.#applied);
      yield this.#track(this.#announceLeader());
    }
    if ((yield* this.#applyRun(run)) && run.length > 0) this.#deps.onApplied(this.#applied);
  }

  /** Passes consecutive data entries to onApply. Returns false if the node has failed. */
  *#applyRun(run: readonly DataEntry[]): Generator<CallbackResult, boolean> {
    if (this.#hasFailed()) return false;
    const last = run.at(-1);
    if (last === undefined) return true;
    const { pending, stateMachine } = this.#deps;
    const iterator = new EntryIterator(run, this.#contextAt);
    yield this.#track(stateMachine.onApply(iterator));
    if (iterator.valid())
      iterator.setErrorAndRollback(1, 'onApply returned without consuming all entries');
    const rollback = iterator.rollback();
    const end = rollback === undefined ? last.id.index : rollback.first - 1;
    for (const { id } of run) if (id.index <= end) pending.applied(id);
    this.#applied = LogIndex(Math.max(this.#applied, end));
    if (rollback === undefined) return !this.#hasFailed();
    const text = `the state machine failed at index ${rollback.first}: ${rollback.reason}`;
    const error = new RaftError('ESTATEMACHINE', text, { outcome: 'unknown' });
    for (const { id } of run) pending.failAt(id.index, error);
    this.#deps.onError({ type: 'stateMachine', error });
    return false;
  }

  #hasFailed(): boolean {
    return this.#error !== undefined;
  }

  #announceConfiguration(configuration: Configuration, index: LogIndex): CallbackResult {
    if (configuration.outgoing !== undefined || this.#hasFailed()) return undefined;
    return this.#track(this.#deps.stateMachine.onConfigurationCommitted?.(configuration, index));
  }

  #announceLeader(): CallbackResult {
    const start = this.#leaderStart;
    if (start === undefined || this.#applied < start.index || this.#hasFailed()) return undefined;
    this.#leaderStart = undefined;
    return this.#deps.stateMachine.onLeaderStart?.(start.term);
  }

  async #loadFrom(reader: SnapshotReader): Promise<void> {
    const { lastIncluded, configuration: record, configurationIndex } = reader.meta;
    const { index } = lastIncluded;
    // An earlier queued load has already opened and loaded this snapshot.
    if (this.#loaded === index) return;
    const { stateMachine, pending } = this.#deps;
    if (stateMachine.onSnapshotLoad === undefined) {
      throw new RaftError('ESTATEMACHINE', 'the state machine cannot load snapshots');
    }
    await this.#track(stateMachine.onSnapshotLoad(reader));
    this.#applied = index;
    this.#loaded = index;
    // The snapshot may cover tasks that this node proposed as leader; their results are lost.
    const lost = 'a snapshot replaced the state before the result of this task was known';
    pending.failUpTo(index, new RaftError('EPERM', lost, { outcome: 'unknown' }));
    await this.#announceConfiguration(record.configuration, configurationIndex);
    this.#deps.onApplied(index);
  }

  #stateMachineFailed(error: unknown): void {
    const cause = asRaftError(error);
    const text = `the state machine threw: ${cause.message}`;
    const failure = new RaftError('ESTATEMACHINE', text, { cause: error, outcome: 'unknown' });
    this.#deps.onError({ type: 'stateMachine', error: failure });
  }
}
