// The Raft state machine of the counters. It decodes each committed entry (state/command.ts),
// applies it to the replicated state (state/atomic-state.ts), and saves and loads snapshots
// (snapshot/). service/service-core.ts proposes the entries. docs/reference/glossary.md defines the
// terms.
import { CANCELLED } from '../../common/counters/results.ts';
import type { Raise } from '../../common/backup/raise.ts';
import {
  RaftError,
  fail,
  silentLogger,
  systemClock,
  type ApplyIterator,
  type Clock,
  type Logger,
  type NodeError,
  type SnapshotFiles,
  type SnapshotReader,
  type SnapshotWriter,
  type StateMachine,
  type Term,
} from '../raft/index.ts';
import type { Sweep } from './state/keyspaces.ts';
import { Results } from './state/results.ts';
import { AtomicState } from './state/atomic-state.ts';
import { RecentOutputs } from './recent-outputs.ts';
import { executeEvaluated } from './state/batch-executor.ts';
import { CheckpointLog } from './checkpoint-log.ts';
import { EntryError, decodeCommand, type Command } from './state/command.ts';
import { logWrites } from './service/operation-log.ts';
import type { Proposal } from './proposal.ts';
import {
  createOnDisk,
  readSnapshotFiles,
  validateSnapshotFiles,
  writeSnapshotFile,
  type CreateFile,
} from './snapshot/files.ts';
import { FrozenReaders } from './snapshot/frozen-readers.ts';
import { snapshotBytes, verifyState, type FrozenState } from './snapshot/save.ts';
import { CorruptStateError } from './state/verifier.ts';
import type { Pausable } from './state/pausable.ts';
import { findUnmatched } from './state/raise.ts';
import { ApplyTurns } from './apply-turns.ts';
import { RecentUnlocks } from './recent-unlocks.ts';
import { TurnBudget } from './turn-budget.ts';

type CommandOf<Type extends Command['type']> = Extract<Command, { type: Type }>;

const CORRUPT_AT_REHASH = 'the state in memory is corrupt: the counters do not match their hash';

const CORRUPTION_REMEDY =
  'the server stops, and a restart rebuilds the state from its snapshot and log; if this ' +
  "recurs, test the machine's memory";

/** The reason why a member's state must no longer be served. */
export type StateCorruption = {
  /** The cause and the remedy. */
  readonly message: string;
  /**
   * Index of the checkpoint at which the state differed from the majority's. Undefined if the data
   * does not match its own hash; no snapshot contains such data.
   */
  readonly checkpoint?: number | undefined;
};

export type AtomicStateMachineOptions = {
  /** Number of counters to preallocate memory for. This is not a limit. */
  readonly mapCapacity?: number;
  readonly logAppliedTask?: boolean;
  readonly logger?: Logger;
  readonly clock?: Clock;
  /** The time after which `onApply` yields to the event loop. By default, only `FrozenReaders` makes it wait. */
  readonly applyTurnMs?: number;
  /** The size of each generation of `RecentUnlocks`. */
  readonly unlockBytesMax?: number;
  /** Creates snapshot files. Defaults to the real file system. */
  readonly createFile?: CreateFile;
  /** Runs a full garbage collection, so that a loaded snapshot reuses the old state's memory. */
  readonly collectGarbage?: () => void;
  /** Called at most once. It must stop the node, with `Node.fail`. */
  readonly onCorruption?: (corruption: StateCorruption) => void;
};

export class AtomicStateMachine implements StateMachine<Proposal> {
  readonly outputs = new RecentOutputs();
  readonly unlocks: RecentUnlocks;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #turns: ApplyTurns;
  readonly #logAppliedTask: boolean;
  readonly #createFile: CreateFile;
  readonly #checkpoints = new CheckpointLog();
  readonly #onCorruption: AtomicStateMachineOptions['onCorruption'];
  readonly #collectGarbage: AtomicStateMachineOptions['collectGarbage'];
  readonly #readers = new FrozenReaders();
  #state: AtomicState;
  /** Defined from the start of a snapshot's load until its success. */
  #loading: PromiseWithResolvers<undefined> | undefined;
  #isCorrupt = false;
  #isSaving = false;
  #leaderTerm: Term | undefined;
  #failure: RaftError | undefined;
  #appliedOperations = 0;
  #appliedIndex = 0;
  /** Index of the last entry that changed or could have changed the state. */
  #lastWriteIndex = 0;

  constructor(options: AtomicStateMachineOptions = {}) {
    this.#state = new AtomicState(options.mapCapacity ?? 0);
    this.unlocks = new RecentUnlocks(options.unlockBytesMax);
    this.#logger = options.logger ?? silentLogger;
    this.#clock = options.clock ?? systemClock;
    this.#turns = new ApplyTurns(
      this.#clock,
      options.applyTurnMs ?? Infinity,
      () => this.#readers.isFull,
    );
    this.#logAppliedTask = options.logAppliedTask ?? false;
    this.#createFile = options.createFile ?? createOnDisk;
    this.#collectGarbage = options.collectGarbage;
    this.#onCorruption = options.onCorruption;
  }

  /** The replicated state. Loading a snapshot replaces this object. */
  get state(): AtomicState {
    return this.#state;
  }

  /**
   * Wait for it before reading records for a caller. It is defined while an entry is partly applied,
   * and while a snapshot is loaded, during which `state` has its totals but no records.
   */
  get interruption(): Promise<void> | undefined {
    return this.#turns.interruption ?? this.#loading?.promise;
  }

  /** The term in which this node is leader and may propose, or undefined (braft leader_term). */
  get leaderTerm(): Term | undefined {
    return this.#leaderTerm;
  }

  /** The error that stopped the node, if any. */
  get failure(): RaftError | undefined {
    return this.#failure;
  }

  /** Operations applied since the start of the process. */
  get appliedOperations(): number {
    return this.#appliedOperations;
  }

  /** Index of the last applied entry or loaded snapshot. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get checkpoints(): CheckpointLog {
    return this.#checkpoints;
  }

  /** Returns the hash of the state and the applied index, which correspond unless interrupted. */
  stateHash(): { readonly hash: bigint; readonly index: number } {
    return { hash: this.#state.hash(), index: this.#appliedIndex };
  }

  /**
   * Returns `stateHash` once no entry is partly applied, or undefined if that entry is already waiting
   * for a slow save. It does not wait for a snapshot's load.
   */
  async settledStateHash(): Promise<ReturnType<AtomicStateMachine['stateHash']> | undefined> {
    while (this.#turns.interruption !== undefined) {
      if (this.isApplyBlocked()) return undefined;
      await this.#turns.interruption;
    }
    return this.stateHash();
  }

  /**
   * Returns the first raise (state/raise.ts) that matches no counter. It is meant for a read-only group.
   *
   * @throws RaftError EBUSY if the state changes during the search.
   */
  async findUnmatchedRaise(rules: readonly Raise[]): Promise<Raise | undefined> {
    const budget = new TurnBudget(this.#clock);
    const index = this.#appliedIndex;
    const search = findUnmatched(this.#state.keyspaces, rules);
    while (this.#appliedIndex === index && this.interruption === undefined) {
      const step = search.next();
      if (step.done === true) return step.value;
      if (budget.spent) await budget.pause();
    }
    throw new RaftError('EBUSY', 'the state changed while the raises were checked; try again');
  }

  /** True if a write has been applied since the last verdict entry (see `SelfCheck`). */
  get changedSinceVerdict(): boolean {
    return this.#lastWriteIndex > this.#checkpoints.lastVerdictIndex;
  }

  /** Returns a promise only if it yields to the event loop, between entries or within one. */
  onApply(iterator: ApplyIterator<Proposal>): Promise<void> | undefined {
    while (iterator.valid()) {
      const applying = this.#turns.run(this.#applyEntry(iterator));
      if (applying !== undefined) return applying.then(() => this.onApply(iterator));
    }
    return undefined;
  }

  /**
   * Freezes the state before the first await, so entries can be applied while the file is written.
   * Fails, and reports the corruption, if the data does not match the state hash.
   */
  async onSnapshotSave(writer: SnapshotWriter): Promise<void> {
    this.#isSaving = true;
    try {
      await this.#readFrozen((frozen, budget) =>
        writeSnapshotFile(writer, frozen, { budget, createFile: this.#createFile }),
      );
    } finally {
      this.#isSaving = false;
    }
  }

  /**
   * Recomputes the state hash from the data while entries are applied. Resolves to false, after
   * reporting the corruption, if the state is corrupt. It ends early if a snapshot is being saved or
   * loaded, which does the same check.
   */
  async verify(signal?: AbortSignal): Promise<boolean> {
    const isCancelled = (): boolean =>
      this.#isSaving || this.#loading !== undefined || signal?.aborted === true;
    try {
      await this.#readFrozen((frozen, budget) => verifyState(frozen, budget, isCancelled));
    } catch (error) {
      if (!(error instanceof CorruptStateError)) throw error;
    }
    return !this.#isCorrupt;
  }

  isApplyBlocked(): boolean {
    return this.#turns.isInLongPause;
  }

  snapshotBytes(): number {
    return snapshotBytes(this.#state);
  }

  validateSnapshot(snapshot: SnapshotFiles): Promise<void> {
    const budget = new TurnBudget(this.#clock, () => this.#appliedOperations);
    return validateSnapshotFiles(snapshot, budget);
  }

  /**
   * Frees the old records first, because two states may not fit in memory. They are no fallback: the
   * node has validated the snapshot before it replaced the log, and stops if this fails.
   */
  async onSnapshotLoad(reader: SnapshotReader): Promise<void> {
    const loading = (this.#loading ??= Promise.withResolvers());
    if (this.#readers.running.size > 0) await Promise.allSettled(this.#readers.running);
    this.#state.discardRecords();
    if (this.#appliedIndex > 0) this.#collectGarbage?.();
    this.#state = await readSnapshotFiles(reader, new TurnBudget(this.#clock));
    this.#appliedIndex = reader.meta.lastIncluded.index;
    this.#lastWriteIndex = this.#appliedIndex;
    this.#checkpoints.clear();
    this.unlocks.skipTo(reader.meta.lastIncluded);
    this.#loading = undefined;
    loading.resolve(undefined);
  }

  onLeaderStart(term: Term): void {
    this.#leaderTerm = term;
    this.#logger.info('Node becomes leader', { term });
  }

  onLeaderStop(reason: RaftError): void {
    this.#leaderTerm = undefined;
    this.#logger.info(`Node stepped down : ${reason.message}`);
  }

  onError({ type, error }: NodeError): void {
    this.#failure = error;
    this.#leaderTerm = undefined;
    this.#logger.error(`Met error in ${type}: ${error.message}`, { code: error.code });
  }

  onShutdown(): void {
    this.#leaderTerm = undefined;
  }

  async #readFrozen(
    read: (frozen: FrozenState, budget: TurnBudget) => Promise<void>,
  ): Promise<void> {
    const otherWork = (): number => (this.#readers.isUrgent ? 0 : this.#appliedOperations);
    try {
      await this.#readers.run(this.#state, (frozen) =>
        read(frozen, new TurnBudget(this.#clock, otherWork)),
      );
    } catch (error) {
      if (error instanceof CorruptStateError) {
        this.#reportCorruption(`the state in memory is corrupt: ${error.message}`);
      }
      throw error;
    }
  }

  /** Returns the message with its remedy. */
  #reportCorruption(cause: string, checkpoint?: number): string {
    const message = `${cause}; ${CORRUPTION_REMEDY}`;
    if (!this.#isCorrupt) this.#onCorruption?.({ message, checkpoint });
    this.#isCorrupt = true;
    return message;
  }

  /** Decodes the current entry. If it cannot be applied, stops the node and returns undefined. */
  #decode(iterator: ApplyIterator<Proposal>): Command | undefined {
    try {
      return decodeCommand(iterator.data());
    } catch (error) {
      if (!(error instanceof EntryError)) throw error;
      const problem = `the entry at index ${iterator.index()} cannot be applied: ${error.message}`;
      iterator.setErrorAndRollback(1, problem);
      return undefined;
    }
  }

  /** Applies the current entry and advances the iterator, or stops the node. */
  *#applyEntry(iterator: ApplyIterator<Proposal>): Pausable {
    const index = iterator.index();
    if (index <= this.#appliedIndex) fail(`cannot apply ${index} after ${this.#appliedIndex}`);
    const command = this.#decode(iterator);
    if (command === undefined) return;
    const proposal = iterator.context();
    const entry = { term: iterator.term(), index };
    this.#state.onUnlock = (keyspace, database, token) => {
      this.unlocks.record(keyspace, database, token, entry);
    };
    const problem = yield* this.#execute(command, index, proposal);
    if (problem !== undefined) {
      iterator.setErrorAndRollback(1, problem);
      return;
    }
    if (proposal !== undefined) proposal.applied = true;
    this.#appliedIndex = index;
    iterator.next();
  }

  /** Executes a command. Returns the reason if this member must stop. */
  *#execute(command: Command, index: number, proposal?: Proposal): Pausable<string | undefined> {
    const state = this.#state;
    const { timeMs } = state;
    switch (command.type) {
      case 'checkpoint':
        this.#checkpoints.record(index, state.hash());
        return undefined;
      case 'verdict':
        return this.#applyVerdict(command, index);
      case 'writes':
        yield* this.#applyWrites(command, index, proposal);
        break;
      case 'evaluated':
        yield* this.#applyEvaluated(command, index, proposal);
        break;
      case 'tick':
        state.applyStamp(command.stampMs);
        yield* this.#sweep(command.sweeps, proposal);
        break;
      case 'configure':
        if (yield* state.configure(command.seed, command.settings)) break;
        return this.#reportCorruption(CORRUPT_AT_REHASH);
      case 'registerSession':
        this.#register(command, index, proposal);
        break;
      case 'closeSession':
        state.keyspaces.view(command.keyspace).sessions.close(command.sessionId);
        break;
      case 'sequences':
        yield* this.#changeSequences(command, proposal);
        break;
      case 'deleteKeyspace':
        this.#deleteKeyspace(command.keyspace, proposal);
        break;
    }
    checkTime(index, timeMs, state.timeMs);
    this.#lastWriteIndex = index;
    return undefined;
  }

  #register(command: CommandOf<'registerSession'>, index: number, proposal?: Proposal): void {
    const result = this.#state.register(command.keyspace, command, index);
    if (proposal !== undefined) proposal.registration = result;
  }

  *#changeSequences({ change }: CommandOf<'sequences'>, proposal?: Proposal): Pausable {
    const result = yield* this.#state.applyChange(change, ({ counters, unmatched }) => {
      this.#logger.info('raised counters at the reopening', { counters });
      for (const { keyspace, prefix } of unmatched) {
        this.#logger.warn('nothing was raised for a prefix that no counter has', {
          keyspace,
          prefix,
        });
      }
    });
    if (change.type === 'close') {
      // They may contain numbers that a lost history has given to another caller.
      for (const { keyspace } of this.#state.sequences.rules) this.outputs.delete(keyspace);
    }
    if (proposal === undefined) return;
    if (typeof result === 'boolean') proposal.existed = result;
    else proposal.setResults = result;
  }

  #deleteKeyspace(name: string, proposal: Proposal | undefined): void {
    this.#readers.countDeletion(this.#state, name);
    const existed = this.#state.keyspaces.delete(name);
    this.outputs.delete(name);
    if (proposal !== undefined) proposal.existed = existed;
  }

  #applyVerdict(verdict: CommandOf<'verdict'>, verdictIndex: number): string | undefined {
    const difference = this.#checkpoints.checkVerdict({ ...verdict, verdictIndex });
    return difference === undefined ? undefined : this.#reportCorruption(difference, verdict.index);
  }

  *#sweep(sweeps: readonly Sweep[], proposal: Proposal | undefined): Pausable {
    const reclaimed: number[] = [];
    for (const sweep of sweeps) {
      yield;
      reclaimed.push(this.#state.keyspaces.sweep(sweep));
    }
    if (proposal !== undefined) proposal.reclaimed = reclaimed;
  }

  /** Stops at the first batch that is not executed, because the later ones have read its writes. */
  *#applyEvaluated(
    { stampMs, batches }: CommandOf<'evaluated'>,
    index: number,
    proposal: Proposal | undefined,
  ): Pausable {
    const results = proposal?.results ?? new Results(batches.length);
    this.#state.applyStamp(stampMs);
    if (this.#state.timeMs !== stampMs) {
      // The writes follow from the keys at their stamp, and some of those may have expired since.
      results.reject(0, batches.length, CANCELLED);
      return;
    }
    for (const [at, batch] of batches.entries()) {
      yield;
      const written = executeEvaluated(this.#state.keyspaces, { batch, index, results, at });
      if (written === undefined) return;
      if (proposal !== undefined) proposal.executed = at + 1;
      this.outputs.add(batch);
      this.#appliedOperations += batch.rows.count;
      if (this.#logAppliedTask)
        logWrites(this.#logger, { batches: [batch], index, results: written });
    }
  }

  *#applyWrites(
    { stampMs, batches }: CommandOf<'writes'>,
    index: number,
    proposal: Proposal | undefined,
  ): Pausable {
    const requested = proposal?.results;
    let operations = 0;
    for (const { rows } of batches) operations += rows.count;
    if (requested !== undefined && requested.statuses.length !== operations) {
      fail(`entry ${index} has ${operations} operations, but ${requested.statuses.length} results`);
    }
    const results = requested ?? (this.#logAppliedTask ? new Results(operations) : undefined);
    this.#state.applyStamp(stampMs);
    yield* this.#state.applyWrites(batches, index, results);
    this.#appliedOperations += operations;
    if (this.#logAppliedTask && results) logWrites(this.#logger, { batches, index, results });
  }
}

function checkTime(index: number, beforeMs: number, afterMs: number): void {
  if (afterMs < beforeMs) fail(`entry ${index} set the time ${beforeMs} to ${afterMs}`);
}
