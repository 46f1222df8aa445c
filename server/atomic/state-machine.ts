import type { RaftError } from '../raft/index.ts';
import {
  silentLogger,
  systemClock,
  type ApplyIterator,
  type Clock,
  type Logger,
  type NodeError,
  type SnapshotReader,
  type SnapshotWriter,
  type StateMachine,
  type Term,
} from '../raft/index.ts';
import { Results } from './state/results.ts';
import { AtomicState } from './state/atomic-state.ts';
import { CheckpointLog } from './checkpoint-log.ts';
import { CommandError, decodeCommand, type Command } from './state/command.ts';
import { logBatch, logSingle } from './service/operation-log.ts';
import { PREFETCH_COUNTERS, prefetchEntries } from './state/prefetch.ts';
import type { Proposal } from './proposal.ts';
import { applySingle } from './service/single-operation.ts';
import {
  createOnDisk,
  readSnapshotFiles,
  writeSnapshotFile,
  type CreateFile,
} from './snapshot/files.ts';
import { COUNTER_BYTES } from './snapshot/format.ts';
import { freezeState } from './snapshot/save.ts';
import { TurnBudget } from './turn-budget.ts';

export type AtomicStateMachineOptions = {
  /** Number of counters to preallocate memory for. This is not a limit. */
  readonly mapCapacity?: number;
  /** Logs every applied operation. */
  readonly logAppliedTask?: boolean;
  readonly logger?: Logger;
  readonly clock?: Clock;
  /** Creates snapshot files. Defaults to the real file system. */
  readonly createFile?: CreateFile;
};

/** The replicated counters of one group on one member. */
export class AtomicStateMachine implements StateMachine<Proposal> {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #logAppliedTask: boolean;
  readonly #createFile: CreateFile;
  readonly #checkpoints = new CheckpointLog();
  #state: AtomicState;
  #leaderTerm: Term | undefined;
  #failure: RaftError | undefined;
  #appliedOperations = 0;
  #appliedIndex = 0;
  /** Index of the last entry that changed or could have changed the counters or sessions. */
  #lastWriteIndex = 0;

  constructor(options: AtomicStateMachineOptions = {}) {
    this.#state = new AtomicState(options.mapCapacity ?? 0);
    this.#logger = options.logger ?? silentLogger;
    this.#clock = options.clock ?? systemClock;
    this.#logAppliedTask = options.logAppliedTask ?? false;
    this.#createFile = options.createFile ?? createOnDisk;
  }

  /** The counters and sessions. Loading a snapshot replaces this object. */
  get state(): AtomicState {
    return this.#state;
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

  /**
   * Returns the hash of all counters and sessions, and the applied index that it corresponds to.
   */
  stateHash(): { readonly hash: bigint; readonly index: number } {
    return { hash: this.#state.hash(), index: this.#appliedIndex };
  }

  /** True if a write has been applied since the last verdict entry (see `SelfCheck`). */
  get changedSinceVerdict(): boolean {
    return this.#lastWriteIndex > this.#checkpoints.lastVerdictIndex;
  }

  onApply(iterator: ApplyIterator<Proposal>): void {
    for (let applied = 0; iterator.valid(); applied++) {
      if (applied % PREFETCH_COUNTERS === 0) prefetchEntries(iterator, this.#state.counters);
      const problem = this.#apply(iterator);
      if (problem !== undefined) {
        iterator.setErrorAndRollback(1, problem);
        return;
      }
      iterator.next();
    }
  }

  /**
   * Freezes the state before the first await, so entries can be applied while the file is written.
   */
  async onSnapshotSave(writer: SnapshotWriter): Promise<void> {
    const frozen = freezeState(this.#state);
    try {
      const budget = new TurnBudget(this.#clock, () => this.#appliedOperations);
      await writeSnapshotFile(writer, frozen, { budget, createFile: this.#createFile });
    } finally {
      frozen.counters.release();
    }
  }

  snapshotBytes(): number {
    return this.#state.counters.size * COUNTER_BYTES;
  }

  async onSnapshotLoad(reader: SnapshotReader): Promise<void> {
    this.#state = await readSnapshotFiles(reader, new TurnBudget(this.#clock));
    this.#appliedIndex = reader.meta.lastIncluded.index;
    this.#lastWriteIndex = this.#appliedIndex;
    this.#checkpoints.clear();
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

  /** Applies the current entry. If it cannot be applied, changes nothing and returns the reason. */
  #apply(iterator: ApplyIterator<Proposal>): string | undefined {
    const index = iterator.index();
    let command: Command;
    try {
      command = decodeCommand(iterator.data());
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      return `the entry at index ${index} cannot be applied: ${error.message}`;
    }
    const proposal = iterator.context();
    const problem = this.#execute(command, index, proposal);
    if (problem !== undefined) return problem;
    if (proposal !== undefined) proposal.applied = true;
    this.#appliedIndex = index;
    return undefined;
  }

  #execute(command: Command, index: number, proposal: Proposal | undefined): string | undefined {
    switch (command.type) {
      case 'batch':
        this.#applyBatch(command, index, proposal?.results);
        return undefined;
      case 'registerSession':
        this.#lastWriteIndex = index;
        this.#state.sessions.register(index, command.limits);
        return undefined;
      case 'checkpoint':
        this.#checkpoints.record(index, this.#state.hash());
        return undefined;
      case 'verdict':
        return this.#checkpoints.checkVerdict({ ...command, verdictIndex: index });
      case 'get':
      case 'exchange':
      case 'compareExchange': {
        if (command.type !== 'get') this.#lastWriteIndex = index;
        const result = applySingle(this.#state.counters, command);
        this.#appliedOperations++;
        if (this.#logAppliedTask) logSingle(this.#logger, { command, index, result });
        return undefined;
      }
    }
  }

  #applyBatch(
    { sections }: Extract<Command, { type: 'batch' }>,
    index: number,
    requested: Results | undefined,
  ): void {
    let operations = 0;
    for (const { count } of sections) operations += count;
    const results = requested ?? (this.#logAppliedTask ? new Results(operations) : undefined);
    this.#state.applyBatch(sections, index, results);
    this.#lastWriteIndex = index;
    this.#appliedOperations += operations;
    if (this.#logAppliedTask && results) logBatch(this.#logger, { sections, index, results });
  }
}
