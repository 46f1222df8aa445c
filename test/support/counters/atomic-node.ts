import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import {
  LogIndex,
  RaftError,
  Term,
  parsePeerId,
  systemClock,
  type ApplyIterator,
  type CommitPosition,
  type FormatStatus,
  type LogContinuity,
  type NodeApi,
  type PeerId,
  type Task,
} from '../../../server/raft/index.ts';
import { configurationOf } from '../../../server/raft/core/configuration.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import type { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';

/** Parses a peer id; throws if it is invalid. */
export function peer(text: string): PeerId {
  const parsed = parsePeerId(text);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.peer;
}

export const SELF = peer('127.0.0.1:22000');
export const OTHER = peer('127.0.0.1:22001');

/** An apply iterator over one entry. Records the reason if the state machine reports an error. */
export class OneEntry implements ApplyIterator<Proposal> {
  readonly #index: number;
  readonly #task: Task<Proposal>;
  #passed = false;
  failure: string | undefined;

  constructor(index: number, task: Task<Proposal>) {
    this.#index = index;
    this.#task = task;
  }

  valid(): boolean {
    return !this.#passed && this.failure === undefined;
  }

  next(): void {
    this.#passed = true;
  }

  index(): LogIndex {
    return LogIndex(this.#index);
  }

  term(): Term {
    return Term(1);
  }

  data(): Uint8Array {
    return this.#task.data;
  }

  context(): Proposal | undefined {
    return this.#task.context;
  }

  setErrorAndRollback(_entries: number, reason: string): void {
    this.failure = reason;
  }
}

/** Applies one entry and returns the error that the state machine reported, if any. */
export function applyData(
  machine: AtomicStateMachine,
  index: number,
  data: Uint8Array,
): string | undefined {
  const entry = new OneEntry(index, { data });
  void machine.onApply(entry);
  return entry.failure;
}

/** An in-memory node that commits tasks at once and also applies them to `followers`. */
export class FakeAtomicNode implements Pick<
  NodeApi<Proposal>,
  | 'apply'
  | 'readIndex'
  | 'leaderId'
  | 'isLeader'
  | 'peer'
  | 'listPeers'
  | 'origin'
  | 'formatStatus'
  | 'lastLogId'
  | 'commitPosition'
  | 'lacksPosition'
  | 'logContinuity'
> {
  readonly peer = SELF;
  readonly machine: AtomicStateMachine;
  readonly followers: AtomicStateMachine[] = [];
  /** All proposed tasks, in order. */
  readonly proposed: Task<Proposal>[] = [];
  readRounds = 0;
  leader: PeerId | undefined = SELF;
  voters: readonly PeerId[] = [SELF];
  currentOrigin: ReturnType<NodeApi<Proposal>['origin']> = {
    clusterId: '',
    lineage: 'a1',
    incarnation: 'disk-1',
  };
  formats: FormatStatus = {
    version: NEWEST_FORMAT,
    older: [],
    keeping: [],
    unknown: [],
    unbound: [],
    others: [OTHER],
  };
  /** If set, `apply` throws this instead of proposing. */
  applyError: unknown;
  readError: unknown;
  /** While true, tasks and reads stay pending until `release` is called. */
  held = false;
  #waiting: (() => void)[] = [];
  #index = 0;
  /** The last entry, if the state machine has yielded before its end. */
  #applying: Promise<void> | undefined;

  constructor(machine: AtomicStateMachine) {
    this.machine = machine;
    machine.onLeaderStart(Term(1));
  }

  /** Puts the state into this node's lineage and format, so that no opening precedes the first write. */
  skipOpening(): void {
    const { lineage } = this.currentOrigin;
    this.machine.state.restoreOpened({
      lineage,
      format: NEWEST_FORMAT,
      rules: [],
      removed: [],
    });
  }

  leaderId(): PeerId | undefined {
    return this.leader;
  }

  isLeader(): boolean {
    return this.leader === this.peer;
  }

  listPeers(): readonly PeerId[] {
    return this.voters;
  }

  origin(): ReturnType<NodeApi<Proposal>['origin']> {
    return this.currentOrigin;
  }

  lastLogId() {
    return { term: Term(1), index: LogIndex(this.#index) };
  }

  commitPosition(): CommitPosition {
    return { lineage: this.currentOrigin.lineage, term: 1, index: this.#index };
  }

  lacksPosition({ lineage, term, index }: CommitPosition): boolean {
    return lineage === this.currentOrigin.lineage && (term !== 1 || index > this.#index);
  }

  logContinuity(): LogContinuity {
    const index = LogIndex(this.#index);
    return {
      term: this.machine.leaderTerm ?? Term(1),
      leader: this.leader,
      lastIndex: index,
      commitIndex: index,
      breaks: 0,
      votersChangedIn: Term(0),
      election: { configuration: configurationOf(new Set(this.voters)), matched: [] },
    };
  }

  formatStatus(): FormatStatus {
    return this.formats;
  }

  async apply(task: Task<Proposal>): Promise<{ index: LogIndex; term: Term }> {
    await Promise.resolve();
    if (this.applyError !== undefined) throw this.applyError as Error;
    this.proposed.push(task);
    await this.#released();
    const index = ++this.#index;
    const entry = new OneEntry(index, task);
    for (const follower of this.followers) applyData(follower, index, task.data);
    const applying = this.#applying?.then(() => this.machine.onApply(entry));
    const last = (this.#applying = applying ?? this.machine.onApply(entry));
    if (last !== undefined) await last;
    if (this.#applying === last) this.#applying = undefined;
    if (entry.failure !== undefined) {
      throw new RaftError('ESTATEMACHINE', entry.failure, { outcome: 'unknown' });
    }
    return { index: LogIndex(index), term: Term(1) };
  }

  async readIndex(): Promise<LogIndex> {
    this.readRounds++;
    await this.#released();
    if (this.readError !== undefined) throw this.readError as Error;
    return LogIndex(this.#index);
  }

  release(): void {
    this.held = false;
    for (const go of this.#waiting.splice(0)) go();
  }

  /** Gives up leadership to `leader`, or to no known leader. */
  stepDown(leader: PeerId | undefined): void {
    this.leader = leader;
    this.machine.onLeaderStop(new RaftError('EPERM', 'stepped down'));
  }

  #released(): Promise<void> {
    if (!this.held) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
    });
  }
}

/** The system clock plus an offset, with which a test can make deadlines expire. */
export class OffsetClock {
  offsetMs = 0;
  now = () => (systemClock.now() + this.offsetMs) as ReturnType<typeof systemClock.now>;
  after = systemClock.after.bind(systemClock);
  afterPendingInput = systemClock.afterPendingInput.bind(systemClock);
}
